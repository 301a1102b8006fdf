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

// hears gives a tally the readings of an hour, twice a second, up to 40 ms early or late, without those at some places.
func hears(t *tally, begin uint64, missing map[int]bool) {
	for i := range 7202 { // the epoch begins and ends between two readings
		if !missing[i] {
			t.heard(begin + uint64(500*i) + uint64(i*7919%81))
		}
	}
}

// Of an hour of readings 72 may be missing at 99 %, one after the other or not, whatever the line does to their times.
func TestHalfSecondsAreCounted(t *testing.T) {
	for _, places := range []func(i int) int{func(i int) int { return 90 * (i + 1) }, func(i int) int { return 3000 + i }} {
		for n, want := range map[int]uint64{0: 3_600_000, 72: 3_564_000, 73: 3_563_500} {
			missing := make(map[int]bool)
			for i := range n {
				missing[places(i)] = true
			}
			y, err := openTally("", market.ID{1}, 500)
			require.NoError(t, err)
			const begin = 10_000
			hears(y, begin-250, missing)
			y.watched(begin-1000, begin+3_700_000)
			up, watched := y.uptime(begin, begin+3_600_000)
			require.Equal(t, uint64(3_600_000), watched)
			require.Equal(t, want, up, "%d missing", n)
			require.LessOrEqual(t, len(y.Up), n+1)
		}
	}
}

// What was counted stays, and the time without the auditor is not held against anybody.
func TestCountsAreKept(t *testing.T) {
	path := filepath.Join(t.TempDir(), "counts")
	y, err := openTally(path, market.ID{1}, 500)
	require.NoError(t, err)
	for at := uint64(0); at < 4000; at += 500 {
		y.heard(at)
	}
	y.watched(0, 4000)
	text, err := y.encode()
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, text, 0o644))
	y, err = openTally(path, market.ID{1}, 500)
	require.NoError(t, err)
	for at := uint64(6000); at < 8000; at += 500 {
		y.heard(at)
	}
	y.watched(6000, 7000)
	y.watched(7000, 10_000) // nothing came at the end
	up, watched := y.uptime(0, 10_000)
	require.Equal(t, []uint64{6000, 8000}, []uint64{up, watched})
	y.forget(5000)
	up, watched = y.uptime(0, 10_000)
	require.Equal(t, []uint64{2000, 4000}, []uint64{up, watched})
	_, err = openTally(path, market.ID{2}, 500)
	require.ErrorContains(t, err, "a separate file")
}

// A connection may have been dead before the auditor notices. A provider does not pay for that time, but for what was missing before.
func TestDeadConnectionsAreNotHeldAgainstProviders(t *testing.T) {
	w := &auditor{tally: &tally{slot: 500}}
	for at := uint64(0); at < 100_000; at += 500 {
		w.tally.heard(at)
	}
	w.tally.watched(0, 110_000)
	w.tally.watched(110_000, 140_000)
	w.since = 140_000
	w.deaf()
	up, watched := w.tally.uptime(0, 200_000)
	require.Equal(t, []uint64{100_000, 100_000}, []uint64{up, watched})
	w.tally.watched(150_000, 300_000) // connected again, and nothing comes
	w.since = 300_000
	w.deaf()
	up, watched = w.tally.uptime(0, 300_000)
	require.Equal(t, []uint64{100_000, 190_000}, []uint64{up, watched})
}

// The root of an anchor is that of RFC 6962, for which others have programs.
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
	var r readings
	var leaves [][]byte
	for i := range 40 {
		v := float64(i) + 0.5
		r.add(v)
		leaves = append(leaves, []byte(number(v)))
		require.Equal(t, tree(leaves), r.root(), "%d readings", i+1)
	}
	a := r.anchor(market.ID{0, 0, 1, 2, 3}, 7, 1000)
	require.Equal(t, market.AnchorReadings{Site: 0x102, Slot: 7, SlotMS: 1000, Count: 40, Root: r.root(), Sum: 800, Min: 1, Max: 40}, *a)
}

// Who names no stake does not lock whatever a client asks for.
func TestStakeHasALimit(t *testing.T) {
	for _, c := range []struct{ price, stake, most uint64 }{{10, 0, 100}, {10, 5, 5}, {10, 1000, 1000}, {math.MaxUint64 / 2, 0, math.MaxUint64}} {
		require.Equal(t, c.most, (&Provider{Price: c.price, Stake: c.stake}).maxServiceStake())
	}
}
