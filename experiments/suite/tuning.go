// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/consensus/edge"
)

// Tuning configures the tuning of protocol options. Before the command "edgebft sweep" runs the cells, it searches for
// any settings that are missing from Settings. Expand only applies the existing Settings.
type Tuning struct {
	Objective   string       `key:"objective" doc:"metric to optimise; goodput for a closed load and latency_p99 for an open load if left out"`
	Constraints []Constraint `key:"constraints" doc:"bounds that take precedence over the objective"`
	By          []string     `key:"by" doc:"axes or fields whose values are tuned separately, in addition to protocol"`
	Where       Match        `key:"where" doc:"cells to tune on; for one setting they may differ only in seed and load"`
	Set         Overrides    `key:"set" doc:"overrides of those cells in the tuning runs, for example a shorter window"`
	Seed        int64        `key:"seed" min:"0" max:"1000000000" doc:"determines the settings that are drawn and the seeds of their runs"`
	Settings    []Setting    `key:"settings" doc:"settings that need no search; a sweep records its own in suite.resolved.yaml"`
}

// Constraint bounds a metric of the tuning runs.
type Constraint struct {
	Metric string        `key:"metric" doc:"metric that is bounded"`
	Min    *strict.Bound `key:"min" doc:"minimum value, with its unit"`
	Max    *strict.Bound `key:"max" doc:"maximum value, with its unit"`
}

// Setting holds tuned options for some cells. If a cell sets an option explicitly, the explicit value takes precedence.
type Setting struct {
	Where   Match             `key:"where" doc:"cells that get the options; the first matching setting applies"`
	Options map[string]string `key:"options" doc:"values of tunable options; none keeps the defaults"`
	Note    string            `key:"note" doc:"result of the search, for the report"`
}

// WithSettings returns the suite with more entries in Tune.Settings. Tune must not be nil.
func (s *Suite) WithSettings(settings []Setting) (*Suite, error) {
	doc := s.doc.Clone()
	var list []strict.Ordered
	for _, x := range slices.Concat(s.Tune.Settings, settings) {
		list = append(list, strict.Text(x, nil))
	}
	if err := encodeAtKey(doc, "tune.settings", list); err != nil {
		return nil, err
	}
	out, err := FromDocument(doc, "")
	if err == nil {
		out.profile, out.hasTwin, out.unrestrictedSuite = s.profile, s.hasTwin, s.unrestrictedSuite
	}
	return out, err
}

// checkTuning validates the suite's "tune" section. The parameter "keys" lists the valid entries of tune.by, and the
// callback checkMatch validates a Match.
func (s *Suite) checkTuning(keys []string, checkMatch func(string, Match) error) error {
	t := s.Tune
	if t == nil {
		return nil
	}
	if len(s.Cells) > 0 {
		return s.doc.Errorf("tune", "a list of cells cannot be tuned; tune the suite that it was expanded from")
	}
	for _, key := range t.By {
		if !slices.Contains(keys, key) {
			return s.doc.Errorf("tune.by", "%q is neither an axis nor a field%s", key, strict.Suggest(key, keys))
		}
	}
	for i, c := range t.Constraints {
		if c.Metric == "" || c.Min == nil && c.Max == nil {
			return s.doc.Errorf(fmt.Sprintf("tune.constraints[%d]", i), "a constraint needs a metric, and min or max")
		}
	}
	for i, x := range t.Settings {
		if err := checkMatch(fmt.Sprintf("tune.settings[%d].where", i), x.Where); err != nil {
			return err
		}
	}
	return checkMatch("tune.where", t.Where)
}

// tunedScenario returns the resolved scenario of a cell with the cell's tuned Setting applied.
func (e *expander) tunedScenario(cell *Cell) (*scenario.Scenario, error) {
	sc, t := cell.Scenario, e.suite.Tune
	if t == nil {
		return sc, nil
	}
	i := slices.IndexFunc(t.Settings, func(x Setting) bool { return x.Where.Selects(cell) })
	if i < 0 {
		return sc, nil
	}
	var tunable, set []string
	for _, o := range sc.Entry().Options {
		if len(o.Tune) > 0 || o.Name == edge.Name {
			tunable = append(tunable, o.Name)
		}
	}
	at, options := fmt.Sprintf("tune.settings[%d].options", i), t.Settings[i].Options
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if !slices.Contains(tunable, name) {
			return nil, e.suite.doc.Errorf(at, "%q is not a tunable option of %s%s", name, sc.Protocol,
				strict.Suggest(name, tunable))
		}
		if _, fixed := sc.Options.Set[name]; !fixed {
			set = append(set, "options."+name+"="+options[name])
		}
	}
	sc, err := sc.Clone(set...)
	if err == nil {
		err = sc.Resolve(e.catalog)
	}
	if err != nil {
		return nil, e.suite.doc.Errorf(at, "%s", strings.TrimPrefix(err.Error(), "--set "))
	}
	return sc, nil
}
