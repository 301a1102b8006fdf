// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/edgebft/edgebft/experiments/scenario"
)

// Refused is a cell that a mode cannot run, whatever its seed.
type Refused struct {
	// Cell is its label, without the seed.
	Cell string
	Why  error
}

// Possible is In for a suite that was written for another mode: the cells that only this mode refuses are excluded,
// and returned with the reasons. If that would be all of them the suite stays as it is, so that Expand says why.
func (s *Suite) Possible(mode string, c *scenario.Catalog) (*Suite, []Refused, error) {
	moved, err := s.In(mode)
	if err != nil || moved.Name == s.Name {
		return moved, nil, err
	}
	var refused []Refused
	exclude := slices.Clone(moved.Exclude)
	e := expander{s: moved, catalog: c, seen: map[string]*Cell{}, refused: func(cell Cell, why error) {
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
	if moved.paired { // the entry of the mode may have brought cells of its own
		if own, err = moved.simulated(); err == nil {
			own, err = own.In(scenario.Sim)
		}
		if err != nil {
			return nil, nil, err
		}
	}
	if _, err := own.Expand(c); err != nil { // it is wrong in its own mode, too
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
	out.profile, out.paired = s.profile, moved.paired
	return out, refused, nil
}
