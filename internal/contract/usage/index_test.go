// SPDX-License-Identifier: Apache-2.0

package usage

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Replicas reach a state by different paths, and must still prune the same objects.
func TestIndexDependsOnlyOnItsChargesAndTheTime(t *testing.T) {
	r, x := rand.New(rand.NewPCG(1, 2)), NewIndex()
	var charges []*Charge
	for step := range uint64(2000) {
		if i := r.IntN(60); i < len(charges) {
			x.Remove(charges[i])
			charges = slices.Delete(charges, i, i+1)
		} else {
			c := &Charge{Account: r.Uint64N(12), Ended: r.Uint64N(40), Number: step, Bytes: r.Uint32N(4), Class: Class(r.IntN(4))}
			x.Add(c)
			charges = append(charges, c)
		}
		now, age := r.Uint64N(50), r.Uint64N(30)
		x.SetTime(now)
		rebuilt := NewIndex()
		rebuilt.SetTime(now)
		for _, c := range slices.Backward(charges) {
			rebuilt.Add(c)
		}
		answers := func(x *Index) []any {
			return []any{x.Report(), x.TotalOf(3), x.Victim(age), x.VictimOf(3, age), x.VictimAbove(5, age), x.Expired(age)}
		}
		require.Equal(t, answers(rebuilt), answers(x), "step %d", step)
	}
}

func TestVictimIsOldEnoughAndOfTheLargestAccount(t *testing.T) {
	x := NewIndex()
	x.SetTime(1000)
	for account := range uint64(2 * maxCandidates) { // the larger an account, the younger its history
		x.Add(&Charge{Account: account, Ended: 10 * account, Bytes: uint32(100 + account), Class: History})
	}
	for minRetention, want := range map[uint64]uint64{850: 15, 851: 14, 920: 8, 921: 0, 1000: 0} {
		require.Equal(t, want, x.Victim(minRetention).Account, "minimum retention %d", minRetention)
	}
	require.Nil(t, x.Victim(1001))
	require.Equal(t, 850*time.Millisecond, x.Report().Reach)
}

func TestReportIsNearlyFull(t *testing.T) {
	for r, want := range map[Report]bool{
		{Used: 1 << 40}:                      false,
		{Budget: 100, Used: 90, History: 11}: false,
		{Budget: 100, Used: 90, History: 10}: true,
		{Budget: 100, Used: 97, History: 90}: true,
	} {
		require.Equal(t, want, r.IsNearlyFull(), "%+v", r)
	}
}
