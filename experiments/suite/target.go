// SPDX-License-Identifier: Apache-2.0

package suite

import "maps"

// ClaimsID is the target that checks all claims of a suite.
const ClaimsID = "claims"

// Target is a part of a suite that can be reproduced separately: a published figure or table, or the claims. Its ID is
// unique within the suite.
type Target struct {
	ID, Text, Source string
	Published        []Published
	Claims           []Claim
}

// Targets returns the suite's targets in file order, with the claims last.
func (s *Suite) Targets() []Target {
	var out []Target
	at := map[string]int{}
	for _, p := range s.Published {
		if p.ID == "" {
			continue
		}
		i, known := at[p.ID]
		if !known {
			i = len(out)
			at[p.ID] = i
			out = append(out, Target{ID: p.ID, Text: p.Text, Source: p.Source})
		}
		out[i].Published = append(out[i].Published, p)
	}
	if len(s.Claims) > 0 {
		out = append(out, Target{ID: ClaimsID, Text: "what the suite claims", Source: "this project", Claims: s.Claims})
	}
	return out
}

// Part describes the cells that are needed for one published number or one claim: at least one cell for each Match.
type Part struct {
	Name    string
	Matches []Match
}

// Parts returns one Part for each published number and claim of the target.
func (t *Target) Parts() []Part {
	var out []Part
	for _, p := range t.Published {
		for _, n := range p.Values {
			part := Part{p.Text + ", " + n.Name, []Match{p.Of(n.Name)}}
			if len(p.To) > 0 {
				part.Matches = append(part.Matches, p.To)
			}
			out = append(out, part)
		}
	}
	for _, c := range t.Claims {
		part := Part{"claim " + c.ID, []Match{c.Check.Where}}
		if c.Check.Ratio != "" {
			part.Matches = []Match{c.Check.Of, c.Check.To}
		}
		out = append(out, part)
	}
	return out
}

// Needs reports whether the target needs a cell.
func (t *Target) Needs(c *Cell) bool {
	for _, p := range t.Parts() {
		for _, m := range p.Matches {
			if m.Selects(c) {
				return true
			}
		}
	}
	return false
}

// Of returns the Match that selects the cells to compare with the named published number.
func (p *Published) Of(name string) Match {
	if p.By == MetricKey {
		return p.Where
	}
	m := maps.Clone(p.Where)
	if m == nil {
		m = Match{}
	}
	m[p.By] = name
	return m
}

// Shows reports whether a figure includes a cell.
func (f *Figure) Shows(c *Cell) bool { return f.Where.Selects(c) }
