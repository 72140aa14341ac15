package intercept

import (
	"errors"
	"fmt"
	"net/netip"
	"syscall"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// Apply puts the table into force, in place of one that is there. After an error the old one stays.
func (c *Config) Apply() error {
	if err := c.validate(); err != nil {
		return err
	}
	return replace(c.chains())
}

// Remove takes the table back. It is no error if there is none.
func Remove() error { return replace(nil) }

var (
	kinds = map[string]nftables.ChainType{"nat": nftables.ChainTypeNAT, "filter": nftables.ChainTypeFilter}
	hooks = map[string]*nftables.ChainHook{"output": nftables.ChainHookOutput, "prerouting": nftables.ChainHookPrerouting}
)

// batchBytes hold a batch of some thousand rules, and the kernel's answers, one for each.
const batchBytes = 8 << 20

// replace makes one batch, of which the kernel does all or nothing.
func replace(chains []chain) error {
	kernel, err := nftables.New(nftables.WithSockOptions(func(socket *netlink.Conn) error {
		return errors.Join(socket.SetReadBuffer(batchBytes), socket.SetWriteBuffer(batchBytes))
	}))
	if err != nil {
		return explain(err)
	}
	own := &nftables.Table{Family: nftables.TableFamilyINet, Name: table}
	kernel.AddTable(own) // so that it can be deleted
	kernel.DelTable(own)
	if chains != nil {
		kernel.AddTable(own)
	}
	for _, c := range chains {
		to := &nftables.Chain{Name: c.name, Table: own}
		if c.hook != "" {
			to.Type, to.Hooknum, to.Priority = kinds[c.kind], hooks[c.hook], nftables.ChainPriorityRef(nftables.ChainPriority(c.priority))
		}
		kernel.AddChain(to)
	}
	for _, c := range chains {
		for _, r := range c.rules {
			kernel.AddRule(&nftables.Rule{Table: own, Chain: &nftables.Chain{Name: c.name, Table: own}, Exprs: r.expressions()})
		}
	}
	return explain(kernel.Flush())
}

// explain says what is missing.
func explain(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, unix.EPERM):
		return fmt.Errorf("nftables: %w: the capability NET_ADMIN is needed in this network namespace", err)
	case errors.Is(err, unix.EPROTONOSUPPORT), errors.Is(err, unix.EOPNOTSUPP), errors.Is(err, unix.ENOENT), errors.Is(err, unix.EAFNOSUPPORT):
		return fmt.Errorf("nftables: %w: the kernel lacks a module; on the machine try 'modprobe -a nf_tables nft_chain_nat nft_redir nft_ct nft_fib_inet'", err)
	case errors.Is(err, unix.EMSGSIZE), errors.Is(err, unix.ENOBUFS):
		return fmt.Errorf("nftables: %w: these are too many rules for one batch; name ranges in place of single ports and addresses", err)
	}
	return fmt.Errorf("nftables: %w", err)
}

func (r rule) expressions() (out []expr.Any) {
	for _, m := range r.when {
		out = append(out, m.expressions()...)
	}
	return append(out, r.do.expressions()...)
}

func (a action) expressions() []expr.Any {
	switch {
	case a.jump != "":
		return []expr.Any{&expr.Verdict{Kind: expr.VerdictJump, Chain: a.jump}}
	case a.redirect != 0:
		return []expr.Any{&expr.Immediate{Register: 1, Data: binaryutil.BigEndian.PutUint16(a.redirect)}, &expr.Redir{RegisterProtoMin: 1}}
	case a.zone != 0:
		return []expr.Any{
			&expr.Immediate{Register: 1, Data: binaryutil.NativeEndian.PutUint16(a.zone)}, &expr.Ct{Key: expr.CtKeyZONE, Register: 1, SourceRegister: true},
			&expr.Verdict{Kind: expr.VerdictAccept},
		}
	}
	return []expr.Any{&expr.Verdict{Kind: expr.VerdictAccept}}
}

// loads are fields that one expression reads.
var loads = map[field]expr.Any{
	socketUser: &expr.Meta{Key: expr.MetaKeySKUID, Register: 1}, socketGroup: &expr.Meta{Key: expr.MetaKeySKGID, Register: 1},
	packetMark: &expr.Meta{Key: expr.MetaKeyMARK, Register: 1}, packetPriority: &expr.Meta{Key: expr.MetaKeyPRIORITY, Register: 1},
	interfaceOut: &expr.Meta{Key: expr.MetaKeyOIFNAME, Register: 1}, interfaceIn: &expr.Meta{Key: expr.MetaKeyIIFNAME, Register: 1},
	destinationType: &expr.Fib{Register: 1, FlagDADDR: true, ResultADDRTYPE: true},
}

func (m match) expressions() []expr.Any {
	operation := expr.CmpOpEq
	if m.not {
		operation = expr.CmpOpNeq
	}
	switch m.field {
	case interfaceIn, interfaceOut:
		name := make([]byte, unix.IFNAMSIZ)
		copy(name, m.name)
		return []expr.Any{loads[m.field], &expr.Cmp{Op: operation, Register: 1, Data: name}}
	case destination:
		return inPrefix(m.prefix, operation)
	case tcpTo:
		return port(unix.IPPROTO_TCP, 2, m.ports)
	case udpTo:
		return port(unix.IPPROTO_UDP, 2, m.ports)
	case udpFrom:
		return port(unix.IPPROTO_UDP, 0, m.ports)
	}
	return []expr.Any{loads[m.field], &expr.Cmp{Op: operation, Register: 1, Data: binaryutil.NativeEndian.PutUint32(m.number)}}
}

// port compares the port at an offset of the transport header.
func port(protocol byte, offset uint32, p Ports) []expr.Any {
	out := []expr.Any{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1}, &expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{protocol}},
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseTransportHeader, Offset: offset, Len: 2},
	}
	first, last := binaryutil.BigEndian.PutUint16(p.First), binaryutil.BigEndian.PutUint16(p.Last)
	if p.First == p.Last {
		return append(out, &expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: first})
	}
	return append(out, &expr.Cmp{Op: expr.CmpOpGte, Register: 1, Data: first}, &expr.Cmp{Op: expr.CmpOpLte, Register: 1, Data: last})
}

// inPrefix compares the destination address, of the prefix's family only.
func inPrefix(p netip.Prefix, operation expr.CmpOp) []expr.Any {
	family, offset, bytes := byte(unix.NFPROTO_IPV4), uint32(16), uint32(4)
	if p.Addr().Is6() {
		family, offset, bytes = unix.NFPROTO_IPV6, 24, 16
	}
	mask := make([]byte, bytes)
	for i := range p.Bits() {
		mask[i/8] |= 0x80 >> (i % 8)
	}
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyNFPROTO, Register: 1}, &expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{family}},
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: bytes},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: bytes, Mask: mask, Xor: make([]byte, bytes)},
		&expr.Cmp{Op: operation, Register: 1, Data: p.Masked().Addr().AsSlice()},
	}
}

// MarkToApplication gives a socket the priority [ToApplication]; it is the Control of a dialer.
func MarkToApplication(_, _ string, socket syscall.RawConn) error {
	var refused error
	err := socket.Control(func(fd uintptr) {
		refused = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_PRIORITY, ToApplication)
	})
	return errors.Join(err, refused)
}
