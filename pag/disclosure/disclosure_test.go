// SPDX-License-Identifier: Apache-2.0

package disclosure

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// disclosurePercent returns the estimates in per cent.
func disclosurePercent(t *testing.T, n Neighbourhood, perMille int) (out [NumModels]float64) {
	const interactions = 20_000 // a standard deviation of at most 0.35 points
	found, err := Estimate(n, perMille, interactions, rand.New(rand.NewPCG(7, uint64(perMille))))
	require.NoError(t, err)
	for m, f := range found {
		out[m] = 100 * float64(f) / interactions
	}
	return out
}

// The estimates match values that a separate program computed.
func TestEstimateMatchesReferenceValues(t *testing.T) {
	three, five := Neighbourhood{Successors: 3, Monitors: 3}, Neighbourhood{Successors: 5, Monitors: 5}
	varying := Neighbourhood{Successors: 3, Monitors: 3, Nodes: 1000}
	for _, c := range []struct {
		around   Neighbourhood
		perMille int
		want     [NumModels]float64
	}{
		{three, 10, [NumModels]float64{2.0, 2.2, 2.1, 2.0}},
		{three, 50, [NumModels]float64{9.8, 12.8, 12.0, 9.8}},
		{three, 100, [NumModels]float64{19.0, 28.6, 26.1, 19.4}},
		{three, 200, [NumModels]float64{36.0, 57.9, 53.8, 37.4}},
		{three, 300, [NumModels]float64{51.0, 78.5, 75.2, 54.1}},
		{five, 10, [NumModels]float64{Faithful: 2.4, Proof: 2.0}},
		{five, 50, [NumModels]float64{Faithful: 16.5, Proof: 9.8}},
		{five, 100, [NumModels]float64{Faithful: 37.6, Proof: 18.9}},
		{five, 200, [NumModels]float64{Faithful: 72.0, Proof: 36}},
		{five, 300, [NumModels]float64{Faithful: 89.7, Proof: 51.3}},
		{varying, 50, [NumModels]float64{Faithful: 16.8, Independent: 12.3, Proof: 10.6}},
		{varying, 100, [NumModels]float64{Faithful: 33.6, Independent: 26.7, Proof: 20.4}},
		{varying, 200, [NumModels]float64{Faithful: 61.2, Independent: 54.7, Proof: 38.6}},
		{varying, 300, [NumModels]float64{Faithful: 79.5, Independent: 75.7, Proof: 54.8}},
	} {
		got := disclosurePercent(t, c.around, c.perMille)
		t.Logf("%+v %d: %.1f want %.1f", c.around, c.perMille, got, c.want)
		for m, want := range c.want {
			if want != 0 {
				require.InDelta(t, want, got[m], 1.5, "%v, %+v, %d per mille", Model(m), c.around, c.perMille)
			}
		}
	}
}

// The smallest coalitions from the paper and from the list of known weaknesses disclose as expected. B has three
// predecessors, and the target is the first.
func TestMinimalCoalitions(t *testing.T) {
	for _, c := range []struct {
		name              string
		members, monitors uint64
		successor         bool
		want              [NumModels]bool
	}{
		{"two other predecessors", 0b110, 0, false, [NumModels]bool{}},
		{"one monitor", 0, 0b010, false, [NumModels]bool{}},
		{"a successor", 0, 0, true, [NumModels]bool{}},
		{"two monitors", 0, 0b110, false, [NumModels]bool{Faithful: true}},
		{"a monitor and a successor", 0, 0b001, true, [NumModels]bool{Faithful: true, Independent: true}},
		{"a predecessor and its own monitor", 0b010, 0b010, false, [NumModels]bool{Faithful: true, Independent: true}},
		{"a predecessor and the monitor of a third predecessor", 0b010, 0b100, false, [NumModels]bool{Faithful: true}},
		{"a predecessor and the monitor of the target", 0b010, 0b001, false, [NumModels]bool{}},
		{
			"two other predecessors and a successor", 0b110, 0, true,
			[NumModels]bool{Faithful: true, Independent: true, Proof: true},
		},
	} {
		x := coalition{
			predecessorCount: 3, otherPredecessorMask: c.members, monitorMask: c.monitors,
			designatedMonitorMask: c.monitors,
			hasSuccessor:          c.successor,
		}
		for m := range NumModels {
			require.Equal(t, c.want[m], x.discloses(m), "%s, %v", c.name, m)
		}
	}
}

func TestEstimateRejectsInvalidParameters(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for _, n := range []Neighbourhood{
		{},
		{Successors: 3},
		{Successors: 3, Monitors: 65},
		{Successors: 65, Monitors: 3},
		{Successors: 3, Monitors: 3, Nodes: 4},
	} {
		_, err := Estimate(n, 10, 1, r)
		require.ErrorContains(t, err, "must be 1 to 64")
	}
	_, err := Estimate(Neighbourhood{Successors: 3, Monitors: 3}, 1001, 1, r)
	require.ErrorContains(t, err, "1001")
}
