// SPDX-License-Identifier: Apache-2.0

package tune

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/protocols"
)

// Limits of a protocol's declaration.
const (
	maxOptions = 5
	maxValues  = 8
)

// guarantees are the options that change a guarantee although they may lack the flag Weakens.
var guarantees = []string{"log", "block", "certificates", "requests", "detect", "fairness", protocols.DeltaOption}

// space holds the options that a search varies. Each Tune list is ascending and includes the default.
type space []protocols.Option

// setting is a point of a space: for each option, the signed number of list positions from its default. The zero
// setting is the default.
type setting [maxOptions]int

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

func checkTunable(o protocols.Option) error {
	switch {
	case o.Weakens || o.Memory || slices.Contains(guarantees, o.Name):
		return fmt.Errorf("option %s changes a guarantee; remove its list", o.Name)
	case o.Hops+o.ClientHops > 0 || strings.Contains(o.Name, "timeout"):
		return fmt.Errorf("option %s is a timeout, and the longest always wins without faults; remove its list, and "+
			"derive it from the topology with Hops", o.Name)
	case len(o.Tune) > maxValues:
		return fmt.Errorf("option %s has %d values; the limit is %d", o.Name, len(o.Tune), maxValues)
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

// draw returns up to n distinct settings, the default first.
func (sp space) draw(n int, seed int64) []setting {
	all := sp.all()
	rest := all[1:]
	rand.New(rand.NewPCG(uint64(seed), 0)).Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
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
			out[o.Name] = format(o, sp.value(s, i))
		}
	}
	return out
}

// format prints a value in ASCII.
func format(o protocols.Option, v int64) string { return strings.Replace(o.Format(v), "µs", "us", 1) }

// atEnd reports whether a setting moves option i to an end of its list beyond which there are valid values.
func (sp space) atEnd(s setting, i int) bool {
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
