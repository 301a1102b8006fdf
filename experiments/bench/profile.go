// SPDX-License-Identifier: Apache-2.0

package bench

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/google/pprof/profile"

	"github.com/edgebft/edgebft/experiments/sweep"
)

// Hot is a function in a CPU profile.
type Hot struct {
	Function string `json:"function"`
	// Self is the percentage of samples in the function itself. Total also includes the samples in the function's
	// callees.
	Self  float64 `json:"self_percent"`
	Total float64 `json:"total_percent"`
}

// maxHotFunctions is the number of functions printed per profile. minProfileWindow is the minimum duration of a
// profile, because the profiler takes at most 100 samples per second.
const (
	maxHotFunctions  = 12
	minProfileWindow = 5 * time.Second
)

// hottestFunctions returns the functions with the highest self time in a CPU profile.
func hottestFunctions(data []byte) ([]Hot, error) {
	p, err := profile.ParseData(data)
	if err != nil {
		return nil, fmt.Errorf("CPU profile: %w", err)
	}
	self, total := map[string]int64{}, map[string]int64{}
	all := int64(0)
	for _, s := range p.Sample {
		v := s.Value[len(s.Value)-1] // the last value is CPU time; the first is the sample count
		all += v
		seen := map[string]bool{}
		for i, at := range s.Location {
			for j, line := range at.Line { // inlined calls add lines, innermost first
				if line.Function == nil {
					continue
				}
				name := line.Function.Name
				if i == 0 && j == 0 {
					self[name] += v
				}
				if !seen[name] { // count a recursive function once
					seen[name] = true
					total[name] += v
				}
			}
		}
	}
	percent := func(v int64) float64 { return 100 * float64(v) / float64(all) }
	out := []Hot{}
	for name, v := range self {
		out = append(out, Hot{name, percent(v), percent(total[name])})
	}
	slices.SortFunc(out, func(a, b Hot) int {
		return cmp.Or(cmp.Compare(b.Self, a.Self), cmp.Compare(b.Total, a.Total), cmp.Compare(a.Function, b.Function))
	})
	return out[:min(len(out), maxHotFunctions)], nil
}

// writeProfiles prints the CPU profiles of all benchmarks.
func (r *Report) writeProfiles(w io.Writer) error {
	for i := range r.Contests {
		c := &r.Contests[i]
		if c.Error != "" {
			continue
		}
		for _, h := range c.sides() {
			if h.Profile == nil {
				continue
			}
			var rows [][]string
			for _, f := range h.Profile {
				rows = append(rows, []string{fmt.Sprintf("%.1f %%", f.Self), fmt.Sprintf("%.1f %%", f.Total), f.Function})
			}
			if _, err := fmt.Fprintf(w, "\n%s, %s: where the CPU time goes\n", c.Name, h.Name); err != nil {
				return err
			}
			if err := sweep.WriteTable(w, []string{"self", "cumulative", "function"}, rows); err != nil {
				return err
			}
		}
	}
	return nil
}
