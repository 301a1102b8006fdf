// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/experiments/sweep"
)

// paperTarget is one line of edgebft reproduce --list.
type paperTarget struct {
	ID     string `json:"id"`
	Text   string `json:"text"`
	Source string `json:"source"`
	// Quick and Full are the estimated run times of the profiles "quick" and "full", in minutes on two cores.
	Quick float64 `json:"quick_minutes"`
	Full  float64 `json:"full_minutes"`

	quickDuration, fullDuration time.Duration
}

func paperTargets(ids []string) ([]paperTarget, error) {
	var out []paperTarget
	at := map[string]int{}
	for _, profile := range []string{quickProfile, fullProfile} {
		all, err := readPapers(profile)
		if err != nil {
			return nil, err
		}
		if all, err = selectPapers(all, ids); err != nil {
			return nil, err
		}
		for _, p := range all {
			add := func(id, text, source string, d time.Duration) {
				i, known := at[p.name+":"+id]
				if !known {
					i = len(out)
					at[p.name+":"+id] = i
					out = append(out, paperTarget{ID: p.name + ":" + id, Text: text, Source: source})
				}
				if profile == quickProfile {
					out[i].quickDuration, out[i].Quick = d, d.Minutes()
				} else {
					out[i].fullDuration, out[i].Full = d, d.Minutes()
				}
			}
			for _, t := range p.calculatedTargets {
				add(t.id, t.text, t.source, 0)
			}
			for _, t := range p.targets {
				add(t.ID, t.Text, t.Source, p.estimateTargetDuration(t))
			}
		}
	}
	return out, nil
}

func listPapers(w IO, ids []string) error {
	list, err := paperTargets(ids)
	if err != nil {
		return err
	}
	if w.JSON {
		return w.printJSON(list)
	}
	rows := make([][]string, len(list))
	for i, t := range list {
		rows[i] = []string{t.ID, t.Text, t.Source, formatMinutes(t.quickDuration), formatMinutes(t.fullDuration)}
	}
	return sweep.WriteTable(w.Out, []string{"id", "description", "source", "quick, minutes", "full, minutes"}, rows)
}

// checkPapers verifies that each claim and published number can be reproduced from its id. That requires a profile
// named "quick", cells in both the "quick" and the "full" profile, a source, a time estimate and a figure.
func checkPapers(w IO, ids []string) error {
	problems := []string{}
	checked := 0
	for _, profile := range []string{quickProfile, fullProfile} {
		all, err := readPapers(profile)
		if err != nil {
			return err
		}
		if all, err = selectPapers(all, ids); err != nil {
			return err
		}
		for _, p := range all {
			if profile == quickProfile && p.suite.Profile() == "" && len(p.targets) > 0 {
				problems = append(problems, fmt.Sprintf("%s has no profile %s", p.name, profile))
			}
			for _, t := range p.targets {
				found, n := p.checkReproducible(&t)
				checked += n
				for _, f := range found {
					problems = append(problems, fmt.Sprintf("%s:%s, profile %s: %s", p.name, t.ID, profile, f))
				}
			}
		}
	}
	if w.JSON {
		if err := w.printJSON(struct {
			Problems []string `json:"problems"`
		}{problems}); err != nil {
			return err
		}
	}
	if len(problems) > 0 {
		return exit.Errorf(exit.Usage, "%s", strings.Join(problems, "\n"))
	}
	if !w.JSON {
		fmt.Fprintf(w.Out, "%d claims and published numbers: each has a command, an estimate, a quick profile and a figure\n", checked/2)
	}
	return nil
}

// checkReproducible returns the reasons why a target cannot be reproduced. It also returns the target's number of
// published values and claims.
func (p *paperSuite) checkReproducible(t *suite.Target) (problems []string, n int) {
	if t.Source == "" {
		problems = append(problems, "no source")
	}
	if p.suite.QuickCPU <= 0 {
		problems = append(problems, "no estimate: the suite has no quick_cpu")
	}
	parts := t.Parts()
	for _, part := range parts {
		// A target without claims needs no figure from the suite, because its published numbers are shown in a generated
		// comparison figure.
		shown := len(t.Claims) == 0
		for _, m := range part.Matches {
			cells := slices.DeleteFunc(slices.Clone(p.cells), func(c *suite.Cell) bool { return !m.Selects(c) })
			if len(cells) == 0 {
				problems = append(problems, part.Name+": no cell belongs to it")
			}
			for _, f := range p.suite.Figures {
				shown = shown || slices.ContainsFunc(cells, f.Shows)
			}
		}
		if !shown {
			problems = append(problems, part.Name+": no figure shows it")
		}
	}
	return problems, len(parts)
}
