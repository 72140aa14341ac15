package policy

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"

	"connectrpc.com/connect"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/internal/cli"
	"github.com/periplus-mesh/periplus/internal/policy"
)

// maxBytes of policies go into a request; the API takes 1 MiB with all that is around them.
const maxBytes = 1_000_000

// request is the text of some documents, which may be of several files. Each is alone and complete in it, so the answer
// speaks of places in the text; request finds those in the files.
type request struct {
	file      string
	text      []byte
	documents []*policy.Document
	begins    []int // line of the text in which each document begins
	lines     int   // of the text
}

// requests puts documents into as few requests as take them. If it needs several, rules with subsets go before the routes
// that use them.
func requests(documents []*policy.Document) (out []*request, err error) {
	size := len(documents) // of the lines between them
	for _, d := range documents {
		if size += len(d.Source); len(d.Source) > maxBytes {
			return nil, cli.Exit(cli.ExitData, d.Fault("", fmt.Sprintf("has %d bytes, at most %d", len(d.Source), maxBytes), "divide it"))
		}
	}
	if len(documents) > policy.MaxDocuments || size > maxBytes {
		documents = slices.Clone(documents)
		slices.SortStableFunc(documents, func(a, b *policy.Document) int { return cmp.Compare(rank(a), rank(b)) })
	}
	var last *request
	for _, d := range documents {
		if last == nil || len(last.documents) == policy.MaxDocuments || len(last.text)+len(separator)+len(d.Source) > maxBytes {
			last = new(request)
			out = append(out, last)
		}
		last.add(d)
	}
	return out, nil
}

// oneRequest is for what cannot be done part by part.
func oneRequest(documents []*policy.Document, what string) (*request, error) {
	all, err := requests(documents)
	if err != nil {
		return nil, err
	}
	if len(all) > 1 {
		return nil, cli.Exit(cli.ExitData, fmt.Errorf("%d policies are too many or too long for one %s: give fewer files", len(documents), what))
	}
	return all[0], nil
}

func rank(d *policy.Document) int {
	if d.Kind == "DestinationRule" {
		return 0
	}
	return 1
}

const separator = "---\n"

func (r *request) add(d *policy.Document) {
	file, _ := d.Place("")
	if len(r.documents) > 0 {
		r.text = append(r.text, separator...)
		r.lines++
		if r.file != file {
			file = "policies"
		}
	}
	r.file = file
	r.begins = append(r.begins, r.lines+1)
	r.lines += bytes.Count(d.Source, []byte("\n"))
	r.documents = append(r.documents, d)
	r.text = append(r.text, d.Source...)
}

// inFiles gives an error of the controller the places in the files.
func (r *request) inFiles(err error) error {
	var remote *connect.Error
	if !errors.As(err, &remote) {
		return err
	}
	place := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(r.file) + `:(\d+): (.+?): `)
	text := place.ReplaceAllStringFunc(remote.Message(), func(found string) string {
		parts := place.FindStringSubmatch(found)
		line, _ := strconv.Atoi(parts[1])
		document := r.documents[max(0, sort.SearchInts(r.begins, line+1)-1)]
		file, line := document.Place(parts[2])
		return fmt.Sprintf("%s:%d: %s: ", file, line, parts[2])
	})
	if text == remote.Message() {
		return err
	}
	return connect.NewError(remote.Code(), errors.New(text))
}

// locate gives a finding the place in the files, if it is about one of the documents.
func (r *request) locate(f *pb.Finding) {
	for _, d := range r.documents {
		if d.Kind == f.GetKind() && d.Namespace == f.GetNamespace() && d.Name == f.GetName() {
			file, line := d.Place(f.GetField())
			f.File, f.Line = file, uint32(line)
		}
	}
}

// warn prints findings, a line each, in a form that stays: Warning: PLACE: FIELD: MESSAGE [CODE].
func (r *request) warn(w io.Writer, findings []*pb.Finding) {
	for _, f := range findings {
		r.locate(f)
		fmt.Fprintln(w, cli.Printable(fmt.Sprintf("Warning: %s: %s: %s [%s]", place(f), f.GetField(), f.GetMessage(), f.GetCode())))
	}
}

// place is where a finding is: a line of a file, or a policy in force.
func place(f *pb.Finding) string {
	if f.GetFile() != "" {
		return fmt.Sprintf("%s:%d", f.GetFile(), f.GetLine())
	}
	return fmt.Sprintf("%s %s/%s", strings.ToLower(f.GetKind()), f.GetNamespace(), f.GetName())
}
