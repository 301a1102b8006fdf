// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// shadeDisturbances shades the time intervals of the first run's faults and of all groups' attacks. The parameter
// "unit" is the unit of the time axis, in seconds.
func (b *builder) shadeDisturbances(panels []Panel, unit float64, groups ...*stats.Group) {
	if len(groups) == 0 || groups[0].Records[0].Result == nil {
		return
	}
	r := groups[0].Records[0].Result
	var shades []Shade
	for _, f := range r.Faults {
		shades = append(shades, Shade{From: f.FromS.Float(), To: f.ToS.Float(), Label: f.Label})
	}
	for _, s := range append(shades, b.attackShades(groups)...) {
		if s.From, s.To = s.From/unit, s.To/unit; len(r.Anarchy) > 0 {
			s.Name = "fault"
		}
		for i := range panels {
			panels[i].Shades = append(panels[i].Shades, s)
		}
	}
}

// attackShades returns a Shade for each time interval with attacks. It also adds a caption note that lists the series
// that were not attacked.
func (b *builder) attackShades(groups []*stats.Group) (shades []Shade) {
	var spared []string
	for _, g := range groups {
		if len(g.Scenario.Adversaries) == 0 {
			spared = append(spared, g.Label())
		}
		for _, a := range g.Scenario.Adversaries {
			s := Shade{From: optionSeconds(a, "after"), To: g.Scenario.Window.Total().Seconds(), Label: "attack " + a.Attack}
			if until := optionSeconds(a, "until"); until > 0 {
				s.To = min(s.To, until)
			}
			switch i := slices.IndexFunc(shades, func(o Shade) bool { return o.From == s.From && o.To == s.To }); {
			case s.From >= s.To:
			case i < 0:
				shades = append(shades, s)
			case shades[i].Label != s.Label:
				shades[i].Label = "attacks"
			}
		}
	}
	if len(shades) > 0 && len(spared) > 0 {
		b.notes = append(b.notes, "Not attacked: "+strings.Join(spared, ", ")+".")
	}
	return shades
}

// optionSeconds returns the attack's duration option of the given name in seconds, or 0 if the attack has no such
// option.
func optionSeconds(a scenario.Adversary, name string) float64 {
	var d strict.Duration
	if d.ParseScalar(a.Options.Set[name]) != nil {
		return 0
	}
	return d.Std().Seconds()
}
