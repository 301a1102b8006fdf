// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"crypto/sha256"
	"math"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/workloads/market"
)

// addHourOfReadings adds two readings per second, each up to 40 ms early or late. The parameter missing holds the
// indexes of the readings to omit.
func addHourOfReadings(t *tally, begin uint64, missing map[int]bool) {
	for i := range 7202 { // the epoch begins and ends between two readings
		if !missing[i] {
			t.addReading(begin + uint64(500*i) + uint64(i*7919%81))
		}
	}
}

// An uptime of 99 % allows 72 missing readings per hour, consecutive or not, regardless of network jitter.
func TestUptimeCountsMissingSlotsDespiteJitter(t *testing.T) {
	for _, places := range []func(i int) int{func(i int) int { return 90 * (i + 1) }, func(i int) int { return 3000 + i }} {
		for n, want := range map[int]uint64{0: 3_600_000, 72: 3_564_000, 73: 3_563_500} {
			missing := make(map[int]bool)
			for i := range n {
				missing[places(i)] = true
			}
			y, err := openTally("", market.ID{1}, 500)
			require.NoError(t, err)
			const begin = 10_000
			addHourOfReadings(y, begin-250, missing)
			y.addWatched(begin-1000, begin+3_700_000)
			up, watched := y.uptime(begin, begin+3_600_000)
			require.Equal(t, uint64(3_600_000), watched)
			require.Equal(t, want, up, "%d missing", n)
			require.LessOrEqual(t, len(y.Up), n+1)
		}
	}
}

// The measurements survive a restart, and the auditor's own downtime does not count against the provider.
func TestTallySurvivesARestart(t *testing.T) {
	path := filepath.Join(t.TempDir(), "counts")
	y, err := openTally(path, market.ID{1}, 500)
	require.NoError(t, err)
	for at := uint64(0); at < 4000; at += 500 {
		y.addReading(at)
	}
	y.addWatched(0, 4000)
	text, err := y.encode()
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, text, 0o644))
	y, err = openTally(path, market.ID{1}, 500)
	require.NoError(t, err)
	for at := uint64(6000); at < 8000; at += 500 {
		y.addReading(at)
	}
	y.addWatched(6000, 7000)
	y.addWatched(7000, 10_000) // no readings arrive in the last 2 s
	up, watched := y.uptime(0, 10_000)
	require.Equal(t, []uint64{6000, 8000}, []uint64{up, watched})
	y.prune(5000)
	up, watched = y.uptime(0, 10_000)
	require.Equal(t, []uint64{2000, 4000}, []uint64{up, watched})
	_, err = openTally(path, market.ID{2}, 500)
	require.ErrorContains(t, err, "a separate file")
}

// A connection may be dead before the auditor detects it. That period does not count against the provider, but earlier
// missing readings do.
func TestDeadConnectionsAreNotHeldAgainstProviders(t *testing.T) {
	w := &auditor{tally: &tally{slotMS: 500}}
	for at := uint64(0); at < 100_000; at += 500 {
		w.tally.addReading(at)
	}
	w.tally.addWatched(0, 110_000)
	w.tally.addWatched(110_000, 140_000)
	w.listeningSince = 140_000
	w.discardRecentSilence()
	up, watched := w.tally.uptime(0, 200_000)
	require.Equal(t, []uint64{100_000, 100_000}, []uint64{up, watched})
	w.tally.addWatched(150_000, 300_000) // reconnected, but no readings arrive
	w.listeningSince = 300_000
	w.discardRecentSilence()
	up, watched = w.tally.uptime(0, 300_000)
	require.Equal(t, []uint64{100_000, 190_000}, []uint64{up, watched})
}

// An anchor's root follows RFC 6962, so that third-party tools can verify it.
func TestAnchorsAreMerkleTrees(t *testing.T) {
	var tree func(leaves [][]byte) market.Hash
	tree = func(leaves [][]byte) market.Hash {
		if len(leaves) == 1 {
			return sha256.Sum256(append([]byte{0}, leaves[0]...))
		}
		k := 1
		for 2*k < len(leaves) {
			k *= 2
		}
		left, right := tree(leaves[:k]), tree(leaves[k:])
		return sha256.Sum256(append(append([]byte{1}, left[:]...), right[:]...))
	}
	var r readingAccumulator
	var leaves [][]byte
	for i := range 40 {
		v := float64(i) + 0.5
		r.add(v)
		leaves = append(leaves, []byte(formatReading(v)))
		require.Equal(t, tree(leaves), r.root(), "%d readings", i+1)
	}
	a := r.buildAnchor(market.ID{0, 0, 1, 2, 3}, 7, 1000)
	require.Equal(t, market.AnchorReadings{Site: 0x102, Slot: 7, SlotMS: 1000, Count: 40, Root: r.root(), Sum: 800, Min: 1, Max: 40}, *a)
}

// A provider without a configured stake still limits the stake that a client can require.
func TestStakeHasALimit(t *testing.T) {
	for _, c := range []struct{ price, stake, most uint64 }{{10, 0, 100}, {10, 5, 5}, {10, 1000, 1000}, {math.MaxUint64 / 2, 0, math.MaxUint64}} {
		require.Equal(t, c.most, (&Provider{Price: c.price, Stake: c.stake}).maxServiceStake())
	}
}
