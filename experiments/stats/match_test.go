// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
)

// groupWithKeys returns a group that has only scenario keys, given as in "f=1 n=4".
func groupWithKeys(text string) *Group {
	keys := map[string]any{}
	g := &Group{}
	for _, kv := range strings.Fields(text) {
		k, v, _ := strings.Cut(kv, "=")
		if k == "run" {
			g.Run = v
			continue
		}
		keys[k] = v
		g.Axes = append(g.Axes, scenario.Axis{Path: k, Value: v})
	}
	s, err := json.Marshal(keys)
	if err != nil {
		panic(err)
	}
	g.Records = []*store.Record{{Manifest: &store.Manifest{Run: g.Run, Scenario: s}}}
	return g
}

func TestMatch(t *testing.T) {
	for _, c := range []struct {
		name         string
		a, b         []string
		pairs        []string // "index of a-index of b label"
		apart        string
		onlyA, onlyB int
	}{
		{name: "the same", a: []string{"f=1", "f=2"}, b: []string{"f=2", "f=1"}, pairs: []string{"0-1 f=1", "1-0 f=2"}},
		{name: "another protocol", a: []string{"protocol=x f=1", "protocol=x f=2"}, b: []string{"protocol=y f=1", "protocol=y f=2"}, pairs: []string{"0-0 f=1", "1-1 f=2"}, apart: "protocol"},
		{name: "another protocol with different n", a: []string{"protocol=x f=1 n=4", "protocol=x f=2 n=7"}, b: []string{"protocol=y f=1 n=3", "protocol=y f=2 n=5"}, pairs: []string{"0-0 f=1", "1-1 f=2"}, apart: "n protocol"},
		{name: "overlapping values of n", a: []string{"p=x f=1 n=4", "p=x f=2 n=7", "p=x f=3 n=10"}, b: []string{"p=y f=1 n=3", "p=y f=2 n=5", "p=y f=3 n=7"}, pairs: []string{"0-0 f=1", "1-1 f=2", "2-2 f=3"}, apart: "n p"},
		{name: "loads are not mixed up", a: []string{"rate=1", "rate=2"}, b: []string{"rate=2", "rate=3"}, pairs: []string{"1-0 rate=2"}, onlyA: 1, onlyB: 1},
		{name: "disjoint loads are not paired", a: []string{"rate=1", "rate=2"}, b: []string{"rate=3", "rate=4"}, onlyA: 2, onlyB: 2},
		{name: "a key that only one side has", a: []string{"f=1"}, b: []string{"f=1 batch=64"}, pairs: []string{"0-0 f=1"}, apart: "batch"},
		{name: "single cells", a: []string{"run=x f=1 rate=1"}, b: []string{"run=y f=2 rate=2"}, pairs: []string{"0-0 all"}, apart: "f rate run"},
		{name: "nothing", a: []string{"f=1"}, onlyA: 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			side := func(texts []string) (out []*Group, index map[*Group]int) {
				index = map[*Group]int{}
				for i, text := range texts {
					out = append(out, groupWithKeys(text))
					index[out[i]] = i
				}
				return out, index
			}
			a, ia := side(c.a)
			b, ib := side(c.b)
			m := Match(a, b)
			var pairs, apart []string
			for _, p := range m.Pairs {
				pairs = append(pairs, fmt.Sprintf("%d-%d %s", ia[p.A], ib[p.B], p.Label(m.Apart)))
			}
			for _, d := range m.Apart {
				apart = append(apart, d.Key)
			}
			require.Equal(t, c.pairs, pairs)
			require.Equal(t, c.apart, strings.Join(apart, " "))
			require.Len(t, m.OnlyA, c.onlyA)
			require.Len(t, m.OnlyB, c.onlyB)
		})
	}
}

// Very small samples never differ significantly, even if the approximation for ties gives a low p-value.
func TestTooFewRuns(t *testing.T) {
	for _, c := range []struct {
		a, b   int
		tooFew bool
	}{{1, 1, true}, {3, 3, true}, {2, 6, true}, {3, 4, true}, {3, 5, false}, {4, 4, false}, {0, 9, true}} {
		a, b := make([]float64, c.a), make([]float64, c.b)
		for i := range b {
			b[i] = 1
		}
		got := Compare(a, b)
		require.Equal(t, c.tooFew, got.TooFew, "%+v", c)
		require.Equal(t, !c.tooFew, got.Differs, "%+v", c)
	}
	require.InDelta(t, 2.0/70, minPValue(4, 4), 1e-12)
}
