// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/edgebft/edgebft/experiments/scenario"
)

// Refused is a configuration that cannot run in some mode, regardless of the seed.
type Refused struct {
	// Cell is the configuration's label, without the seed.
	Cell string
	Why  error
}

// Possible is like [Suite.In], but excludes the cells that are valid in the original mode and cannot run in the new
// mode. It returns these cells with the reasons. If no cell could run, it excludes none, so that Expand reports the
// error.
func (s *Suite) Possible(mode string, c *scenario.Catalog) (*Suite, []Refused, error) {
	moved, err := s.In(mode)
	if err != nil || moved.Name == s.Name {
		return moved, nil, err
	}
	var refused []Refused
	exclude := slices.Clone(moved.Exclude)
	e := expander{suite: moved, catalog: c, cellsByID: map[string]*Cell{}, onResolveError: func(cell Cell, why error) {
		cell.Axes = slices.DeleteFunc(slices.Clone(cell.Axes), func(a scenario.Axis) bool { return a.Path == "seed" })
		m := Match{"run": cell.Run}
		for _, a := range cell.Axes {
			m[a.Path] = a.Value
		}
		if !slices.ContainsFunc(exclude, func(x Match) bool { return maps.Equal(x, m) }) {
			exclude, refused = append(exclude, m), append(refused, Refused{cell.Label(), why})
		}
	}}
	if _, err := e.expand(); err != nil || len(refused) == 0 {
		return moved, nil, nil
	}
	own := s
	if moved.hasTwin { // the new mode may have added cells that s lacks, so validate the converted suite as a simulation
		if own, err = moved.copyForSimulation(); err == nil {
			own, err = own.In(scenario.Sim)
		}
		if err != nil {
			return nil, nil, err
		}
	}
	if _, err := own.Expand(c); err != nil { // the suite is also invalid in its original mode
		return nil, nil, err
	}
	text, err := json.Marshal(exclude)
	if err != nil {
		return nil, nil, err
	}
	doc := moved.doc.Clone()
	if err := doc.Set("exclude", string(text), "--mode"); err != nil {
		return nil, nil, err
	}
	out, err := FromDocument(doc, "")
	if err != nil {
		return nil, nil, err
	}
	out.profile, out.hasTwin = s.profile, moved.hasTwin
	return out, refused, nil
}
