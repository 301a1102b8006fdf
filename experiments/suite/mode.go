// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"slices"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/format/strict"
)

// In returns the suite in another mode. It has another name, so that its results have a
// directory of their own: figures of one suite do not mix modes. The entry of Modes for that mode is applied.
func (s *Suite) In(mode string) (*Suite, error) {
	present := s.Mode
	if present == "" {
		present = scenario.Sim
	}
	if len(s.Cells) > 0 {
		return nil, s.doc.Errorf("cells", "the cells of a list have modes of their own; --mode belongs to suites with base and matrix")
	}
	doc := s.doc.Clone()
	doc.Delete("modes")
	if doc.Has("base.mode") {
		v, err := doc.At("base.mode").Text()
		if err != nil {
			return nil, err
		}
		present = v
		doc.Delete("base.mode")
	}
	entry := slices.IndexFunc(s.Modes.byName, func(m profile) bool { return m.name == mode && mode != present })
	if entry >= 0 {
		for _, kv := range s.Modes.byName[entry].set {
			if err := applyToSuite(doc, kv); err != nil {
				return nil, err
			}
		}
	}
	if err := doc.Set("mode", mode, "--mode"); err != nil {
		return nil, err
	}
	if mode != present {
		dropKnown(doc)
		if err := doc.Set("suite", s.Name+"-"+mode, "--mode"); err != nil {
			return nil, err
		}
	}
	out, err := FromDocument(doc, "")
	if err == nil {
		out.profile, out.paired = s.profile, entry >= 0 && mode != scenario.Sim
	}
	return out, err
}

// Twin returns the simulated twin of a suite that In moved to real processes with an entry of Modes: the same cells in
// the simulator, without claims, under the name TwinName. For any other suite it returns nil.
func (s *Suite) Twin(c *scenario.Catalog) (*Suite, error) {
	if !s.paired {
		return nil, nil
	}
	bare, err := s.simulated()
	if err != nil {
		return nil, err
	}
	twin, _, err := bare.Possible(scenario.Sim, c)
	return twin, err
}

// simulated returns the suite without the keys that only apply to its real processes.
func (s *Suite) simulated() (*Suite, error) {
	doc := s.doc.Clone()
	if s.whole != nil {
		if doc.Delete("exclude"); s.whole.doc.Has("exclude") {
			if err := doc.SetNode("exclude", s.whole.doc.At("exclude").Node, ""); err != nil {
				return nil, err
			}
		}
	}
	for _, key := range []string{"claims", "thresholds", "published", "base.fsync"} {
		doc.Delete(key)
	}
	out, err := FromDocument(doc, "")
	if err == nil {
		out.profile = s.profile
	}
	return out, err
}

// TwinName is the name of the suite's Twin, and of the directory with its results.
func (s *Suite) TwinName() string { return s.Name + "-" + scenario.Sim }

// base returns the raw scenario that the axes vary, with the mode of the suite.
func (s *Suite) base() (*strict.Document, error) {
	base := strict.Of(s.Base.v)
	if s.Mode == "" || base.Has("mode") {
		return base, nil
	}
	return base, base.SetNode("mode", s.doc.At("mode").Node, "")
}
