// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/internal/base/strict"
)

// Resolved reports whether Resolve has succeeded.
func (s *Scenario) Resolved() bool { return s.resolved }

// Canonical returns the canonical JSON of a resolved scenario: sorted keys, integers in base units (ns, bytes,
// millionths of a request per second, parts per million), and no floats. Files are identified by the hash of their
// content, and embedded topologies and profiles by name and hash, so changing their content changes the cell id.
func (s *Scenario) Canonical() ([]byte, error) {
	if !s.resolved {
		return nil, errors.New("scenario: it must be resolved before it has a canonical form")
	}
	c := *s
	c.Topology, c.Costs = s.modelIdentity()
	if len(s.Compose) > 0 {
		c.Protocol = ""
	}
	if f := s.Workload.TraceFile; f != nil {
		c.Workload.Trace = "sha256:" + f.SHA256
	}
	return strict.Canonical(c)
}

// Hash is the full configuration hash: SHA-256 of the canonical form and the model version, in hex. It
// panics on a scenario that was not resolved, which is a programming error.
func (s *Scenario) Hash() string { return s.HashAt(s.ModelVersion()) }

// HashAt is like [Scenario.Hash], but uses the given model version. It serves to check the hash of a recorded cell.
func (s *Scenario) HashAt(modelVersion int) string {
	b, err := s.Canonical()
	if err != nil {
		panic(err)
	}
	if modelVersion > 1 {
		b = fmt.Appendf(b, "\nmodel %d", modelVersion)
	}
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}

// ID returns the cell id, which identifies the run and its stored result: the first 12 hex digits of Hash.
func (s *Scenario) ID() string { return s.Hash()[:12] }

// MarshalJSON encodes the scenario with units. Parsing the output gives a scenario with the same cell id.
func (s *Scenario) MarshalJSON() ([]byte, error) { return json.Marshal(s.Text()) }

// Text returns the scenario for encoding as JSON or YAML. The values carry units, and the keys are in the order of a
// scenario file.
func (s *Scenario) Text() strict.Ordered {
	o := strict.Text(*s, *Default())
	out := o[:0]
	transportDerived := !s.resolved && s.Transport == "stream" && !s.doc.HasKey("transport")
	for _, e := range o {
		if transportDerived && e.Key == "transport" {
			continue
		}
		if e.Key == "f" && s.F < 0 || e.Key == "window" && !s.resolved || e.Key == "protocol" && len(s.Compose) > 0 {
			continue
		}
		out = append(out, e)
	}
	if !s.resolved {
		if s.derivesTimeout() {
			omitKey(out, "workload", "timeout")
		}
		if s.derivesFailoverTimeout() {
			omitKey(out, "gateways", "patience")
		}
		s.omitImpliedDefaults(out)
		w := s.Window.text()
		if s.isWindowFromTrace() {
			w = slices.DeleteFunc(w, func(e strict.Entry) bool { return e.Key == "measure" })
		}
		out = append(out, strict.Entry{Key: "window", Value: w})
	}
	return out
}

// omitKey removes a key from a section of a scenario's text.
func omitKey(text strict.Ordered, section, key string) {
	for i, e := range text {
		if inner, ok := e.Value.(strict.Ordered); ok && e.Key == section {
			text[i].Value = slices.DeleteFunc(inner, func(e strict.Entry) bool { return e.Key == key })
		}
	}
}

// text returns the window's keys, omitting values that are not yet resolved.
func (w Window) text() strict.Ordered {
	o := strict.Ordered{}
	if w.Warmup >= 0 {
		o = append(o, strict.Entry{Key: "warmup", Value: w.Warmup.String()})
	}
	o = append(o, strict.Entry{Key: "measure", Value: w.Measure.String()})
	if w.Cooldown >= 0 {
		o = append(o, strict.Entry{Key: "cooldown", Value: w.Cooldown.String()})
	}
	if w.Precision > 0 {
		o = append(o, strict.Entry{Key: "precision", Value: w.Precision.String()})
	}
	if w.Metric != "" {
		o = append(o, strict.Entry{Key: "metric", Value: w.Metric})
	}
	return o
}

// Clone returns an unresolved copy with the overrides applied. The scenario must
// have been read from a document.
func (s *Scenario) Clone(overrides ...string) (*Scenario, error) {
	if s.doc == nil {
		return nil, errors.New("scenario: only a scenario that was read from a document can be cloned")
	}
	return FromDocument(s.doc, overrides...)
}

// Axis is one coordinate of a cell in the matrix of a suite: the path in the
// scenario and the value as written.
type Axis struct {
	Path  string `json:"path" key:"path"`
	Value string `json:"value" key:"value"`
}
