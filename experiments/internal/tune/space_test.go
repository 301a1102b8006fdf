// SPDX-License-Identifier: Apache-2.0

package tune

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
)

func TestEveryProtocolTunesOnlyPerformanceOptions(t *testing.T) {
	// Add an option here only if none of its values changes a guarantee.
	harmless := []string{
		"batch_max", "batch_delay", "pipeline", "propagate_delay", "checkpoint", "chain_batch", "zlight_batch", "fanout",
		"batches", "linger", "window",
	}
	registry := catalog.Protocols()
	for _, name := range registry.Names() {
		e, err := registry.Lookup(name)
		require.NoError(t, err)
		sp, err := newSpace(e, nil)
		require.NoError(t, err)
		require.Equal(t, e.Hosts&protocols.OnSimulator != 0, len(sp) > 0, name)
		for _, o := range sp {
			require.Contains(t, harmless, strings.TrimPrefix(o.Name, "pbft_"), name)
			for _, v := range o.Tune {
				parsed, err := scenario.ParseOption(o, formatOptionValue(o, v))
				require.NoError(t, err)
				require.Equal(t, v, parsed)
			}
		}
	}
}

func TestSpaceRejectsInvalidDeclarations(t *testing.T) {
	values := []int64{0, 1}
	for _, c := range []struct {
		option protocols.Option
		copies int
		want   string
	}{
		{protocols.Option{Name: "log", Tune: values}, 1, "changes a guarantee"},
		{protocols.Option{Name: "block", Tune: values}, 1, "changes a guarantee"},
		{protocols.Option{Name: "requests", Tune: values}, 1, "changes a guarantee"},
		{protocols.Option{Name: "x", Tune: values, Weakens: true}, 1, "changes a guarantee"},
		{protocols.Option{Name: "x", Tune: values, Hops: 2}, 1, "is a timeout"},
		{protocols.Option{Name: "view_timeout", Tune: values}, 1, "is a timeout"},
		{protocols.Option{Name: "x", Tune: values}, 1, "the valid range is 0 to 0"},
		{protocols.Option{Name: "x", Tune: make([]int64, 9)}, 1, "9 values; the limit is 8"},
		{protocols.Option{Name: "x", Tune: values, Max: 1}, 6, "6 tunable options; the limit is 5"},
	} {
		_, err := newSpace(&protocols.Entry{Options: slices.Repeat([]protocols.Option{c.option}, c.copies)}, nil)
		require.ErrorContains(t, err, c.want)
	}
}

func TestSpaceAddsDefaultAndOmitsFixedOptions(t *testing.T) {
	sp, err := newSpace(&protocols.Entry{Options: []protocols.Option{
		{Name: "a", Default: 2, Min: 1, Max: 9, Tune: []int64{4, 1}}, {Name: "b", Max: 9, Tune: []int64{1}},
	}}, map[string]string{"b": "0"})
	require.NoError(t, err)
	require.Equal(t, []setting{{}, {-1}, {1}}, sp.all())
	require.Equal(t, map[string]string{"a": "4"}, sp.options(setting{1}))
	require.True(t, sp.isAtListEnd(setting{1}, 0))
	require.False(t, sp.isAtListEnd(setting{-1}, 0), "no value is below Min")
}
