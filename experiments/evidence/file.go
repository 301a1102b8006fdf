// SPDX-License-Identifier: Apache-2.0

package evidence

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// Extension is the file name extension of verdict files.
const Extension = ".verdict"

// magic is the first line of a verdict file. The number is the format version.
const magic = "edgebft evidence 1\n"

// Name returns the file name for a verdict.
func Name(v *pag.Verdict) string {
	return fmt.Sprintf("%d-%v-%d%s", v.Accused, v.Kind, v.Round, Extension)
}

// File is one file in an evidence directory.
type File struct {
	Name string
	Data []byte
}

// Files returns the files that a third party needs to verify the verdicts: the group file and one file per verdict. It
// returns nil if verdicts is empty.
func Files(c *pag.Config, cluster uint64, path string, epochs []*pag.Epoch, verdicts []*pag.Verdict, key func(protocols.NodeID) (auth.Public, bool)) ([]File, error) {
	if len(verdicts) == 0 {
		return nil, nil
	}
	g, err := NewGroup(c, cluster, path, epochs, key)
	if err != nil {
		return nil, err
	}
	text, err := g.Text()
	if err != nil {
		return nil, err
	}
	out := []File{{GroupFile, text}}
	for _, v := range verdicts {
		data, err := Encode(v)
		if err != nil {
			return nil, err
		}
		out = append(out, File{Name(v), data})
	}
	return out, nil
}

// Encode returns the content of a verdict file.
func Encode(v *pag.Verdict) ([]byte, error) { return v.MarshalMsg([]byte(magic)) }

// Decode parses a verdict file. It does not verify the proof.
func Decode(data []byte) (*pag.Verdict, error) {
	body, ok := bytes.CutPrefix(data, []byte(magic))
	if !ok {
		first, _, _ := bytes.Cut(data[:min(len(data), 40)], []byte("\n"))
		return nil, fmt.Errorf("the file begins with %q; evidence files begin with %q", first, magic[:len(magic)-1])
	}
	v := new(pag.Verdict)
	rest, err := v.UnmarshalMsg(body)
	switch {
	case err != nil:
		return nil, fmt.Errorf("cannot decode the verdict: %w", err)
	case len(rest) > 0:
		return nil, fmt.Errorf("%d bytes follow the verdict", len(rest))
	}
	if again, err := v.MarshalMsg(nil); err != nil || !bytes.Equal(again, body) {
		return nil, errors.New("the verdict is not canonically encoded")
	}
	return v, nil
}
