// SPDX-License-Identifier: Apache-2.0

package tune

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/protocols"
)

// Limits on the number of tunable options that a protocol may declare, and on the number of values per option.
const (
	maxOptions         = 5
	maxValuesPerOption = 8
)

// guaranteeChangingOptions lists options that affect a protocol's guarantees, even if their declaration does not set
// Option.Weakens.
var guaranteeChangingOptions = []string{"log", "block", "certificates", "requests", "detect", "fairness", protocols.DeltaOption}

// space holds the options that a search varies. Each Tune list is ascending and includes the default.
type space []protocols.Option

// setting is a point of a space: for each option, the signed number of list positions from its default. The zero
// setting is the default. The one element beyond maxOptions is for the option "edge".
type setting [maxOptions + 1]int

// newSpace returns the tunable options of a protocol, except those that the scenario sets.
func newSpace(e *protocols.Entry, fixed map[string]string) (space, error) {
	var sp space
	declared := 0
	for _, o := range e.Options {
		if len(o.Tune) == 0 {
			continue
		}
		if err := checkTunable(o); err != nil {
			return nil, fmt.Errorf("protocol %s has an invalid Tune list: %w", e.Name, err)
		}
		declared++
		if _, ok := fixed[o.Name]; !ok {
			o.Tune = slices.Compact(slices.Sorted(slices.Values(append([]int64{o.Default}, o.Tune...))))
			sp = append(sp, o)
		}
	}
	if declared > maxOptions {
		return nil, fmt.Errorf("protocol %s has %d tunable options; the limit is %d, so remove some Tune lists",
			e.Name, declared, maxOptions)
	}
	return sp, nil
}

// withEdge adds the option "edge" to the search space if the topology has a shared channel, unless the scenario already
// sets that option.
func (sp space) withEdge(s *scenario.Scenario) (space, error) {
	if _, fixed := s.Options.Set[edge.Name]; fixed || !scenario.HasEdge(s.Entry()) {
		return sp, nil
	}
	t, err := assembly.LoadTopology(s.Topology, s.EffectiveTopology())
	if err != nil || len(t.Channels) == 0 {
		return sp, err
	}
	return append(sp, protocols.Option{Name: edge.Name, Kind: protocols.OptionBool, Tune: []int64{0, 1}}), nil
}

func checkTunable(o protocols.Option) error {
	switch {
	case o.Weakens || o.Memory || slices.Contains(guaranteeChangingOptions, o.Name):
		return fmt.Errorf("option %s changes a guarantee; remove its list", o.Name)
	case o.Hops+o.ClientHops > 0 || strings.Contains(o.Name, "timeout"):
		return fmt.Errorf("option %s is a timeout, and the longest always wins without faults; remove its list, and "+
			"derive it from the topology with Hops", o.Name)
	case len(o.Tune) > maxValuesPerOption:
		return fmt.Errorf("option %s has %d values; the limit is %d", o.Name, len(o.Tune), maxValuesPerOption)
	}
	for _, v := range o.Tune {
		if _, err := protocols.ResolveOptions([]protocols.Option{o}, map[string]int64{o.Name: v}); err != nil {
			return err
		}
	}
	return nil
}

// all returns every setting, the default first.
func (sp space) all() []setting {
	all := []setting{{}}
	for i, o := range sp {
		for _, s := range all {
			for k := range o.Tune {
				if s[i] = k - slices.Index(o.Tune, o.Default); s[i] != 0 {
					all = append(all, s)
				}
			}
		}
	}
	return all
}

// draw returns up to n distinct settings: the default, the setting that changes only the option "edge" (if the space
// has that option), and random settings.
func (sp space) draw(n int, seed int64) []setting {
	all := sp.all()
	rest := all[1:]
	rand.New(rand.NewPCG(uint64(seed), 0)).Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
	if last := len(sp) - 1; last >= 0 && sp[last].Name == edge.Name {
		var alone setting
		alone[last] = 1
		i := slices.Index(rest, alone)
		rest[0], rest[i] = rest[i], rest[0]
	}
	return all[:min(n, len(all))]
}

// value returns the value of option i in a setting.
func (sp space) value(s setting, i int) int64 {
	return sp[i].Tune[slices.Index(sp[i].Tune, sp[i].Default)+s[i]]
}

// options returns the options of a setting that differ from the defaults, as a scenario writes them.
func (sp space) options(s setting) map[string]string {
	out := map[string]string{}
	for i, o := range sp {
		if s[i] != 0 {
			out[o.Name] = formatOptionValue(o, sp.value(s, i))
		}
	}
	return out
}

// formatOptionValue formats an option's value, using only ASCII.
func formatOptionValue(o protocols.Option, v int64) string {
	return strings.Replace(o.Format(v), "µs", "us", 1)
}

// isAtListEnd reports whether a setting moves option i to the first or last value of its Tune list, although the option
// allows values beyond that end.
func (sp space) isAtListEnd(s setting, i int) bool {
	o, v := sp[i], sp.value(s, i)
	ordered := o.Kind != protocols.OptionBool && o.Kind != protocols.OptionChoice
	return ordered && s[i] != 0 && (v == o.Tune[0] && v > o.Min || v == o.Tune[len(o.Tune)-1] && v < o.Max)
}

// distance is the number of steps between a setting and the default.
func (s setting) distance() (steps int) {
	for _, d := range s {
		steps += max(d, -d)
	}
	return steps
}
