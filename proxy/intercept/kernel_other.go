//go:build !linux

package intercept

import (
	"errors"
	"syscall"
)

var errSystem = errors.New("connections are intercepted on Linux only")

// Apply puts the table into force, which only Linux can.
func (c *Config) Apply() error { return errSystem }

// Remove takes the table back, which only Linux has.
func Remove() error { return errSystem }

// MarkToApplication marks a socket for the table, which only Linux has.
func MarkToApplication(string, string, syscall.RawConn) error { return errSystem }
