// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"bytes"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"go.yaml.in/yaml/v3"
)

// Resolved returns the suite with its profile applied and every default of the
// base written out. It is a suite file that expands to the same cells.
func (s *Suite) Resolved() ([]byte, error) {
	doc := s.doc.Clone()
	if s.Base.v != nil {
		raw, err := s.baseDocument()
		if err != nil {
			return nil, err
		}
		base, err := scenario.FromDocument(raw)
		if err != nil {
			return nil, err
		}
		if err := encodeAtKey(doc, "base", base.Text()); err != nil {
			return nil, err
		}
	}
	if err := encodeAtKey(doc, "auto", strict.Text(s.Auto, nil)); err != nil {
		return nil, err
	}
	doc.Delete("profiles")
	doc.Delete("modes")
	var buf bytes.Buffer
	if s.profile != "" {
		buf.WriteString("# profile " + s.profile + " applied\n")
	}
	enc := yaml.NewEncoder(&buf)
	enc.SetIndent(2)
	if err := enc.Encode(doc.Root); err != nil {
		return nil, err
	}
	return buf.Bytes(), enc.Close()
}

func encodeAtKey(doc *strict.Document, key string, v any) error {
	var n yaml.Node
	if err := n.Encode(v); err != nil {
		return err
	}
	return doc.SetNode(key, &n, "")
}
