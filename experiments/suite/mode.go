// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"slices"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// In returns the suite converted to another mode, with that mode's entry of Modes applied. The result has a different
// name and thus its own result directory, so that figures never mix modes.
func (s *Suite) In(mode string) (*Suite, error) {
	current := s.Mode
	if current == "" {
		current = scenario.Sim
	}
	if len(s.Cells) > 0 {
		return nil, s.doc.Errorf("cells", "each cell of a list has its own mode; --mode applies only to suites with base and matrix")
	}
	doc := s.doc.Clone()
	doc.Delete("modes")
	if doc.Has("base.mode") {
		v, err := doc.At("base.mode").Text()
		if err != nil {
			return nil, err
		}
		current = v
		doc.Delete("base.mode")
	}
	entry := slices.IndexFunc(s.Modes.byName, func(m profile) bool { return m.name == mode && mode != current })
	if entry >= 0 {
		for _, kv := range s.Modes.byName[entry].overrides {
			if err := applyProfileOverride(doc, kv); err != nil {
				return nil, err
			}
		}
	}
	if err := doc.Set("mode", mode, "--mode"); err != nil {
		return nil, err
	}
	if mode != current {
		dropKnownFailures(doc)
		if err := doc.Set("suite", s.Name+"-"+mode, "--mode"); err != nil {
			return nil, err
		}
	}
	out, err := FromDocument(doc, "")
	if err == nil {
		out.profile, out.hasTwin = s.profile, entry >= 0 && mode != scenario.Sim
	}
	return out, err
}

// Twin returns the simulated counterpart of a suite: the same cells in the simulator, without claims, under the name
// TwinName. It returns nil unless [Suite.In] converted the suite to real processes using an entry of Modes.
func (s *Suite) Twin(c *scenario.Catalog) (*Suite, error) {
	if !s.hasTwin {
		return nil, nil
	}
	bare, err := s.copyForSimulation()
	if err != nil {
		return nil, err
	}
	twin, _, err := bare.Possible(scenario.Sim, c)
	return twin, err
}

// copyForSimulation returns a copy of the suite without the parts that apply only to real processes: claims,
// thresholds, published numbers, fsync, and the exclusions that OnMachines added.
func (s *Suite) copyForSimulation() (*Suite, error) {
	doc := s.doc.Clone()
	if s.unrestrictedSuite != nil {
		if doc.Delete("exclude"); s.unrestrictedSuite.doc.Has("exclude") {
			if err := doc.SetNode("exclude", s.unrestrictedSuite.doc.At("exclude").Node, ""); err != nil {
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

// baseDocument returns the raw scenario that the axes vary, with the mode of the suite.
func (s *Suite) baseDocument() (*strict.Document, error) {
	base := strict.Of(s.Base.v)
	if s.Mode == "" || base.Has("mode") {
		return base, nil
	}
	return base, base.SetNode("mode", s.doc.At("mode").Node, "")
}
