// SPDX-License-Identifier: Apache-2.0

package market

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func (k *kit) mustTickAt(readings ...uint64) {
	for _, at := range readings {
		require.Equal(k.t, OK, k.tickWith(at, at, at))
	}
}

func TestRewindShortensTheLatestPausesAndAddsNoTime(t *testing.T) {
	for name, row := range map[string]struct {
		readings  []uint64
		now, lead uint64
		pauses    []Pause
	}{
		"a wrong date":       {[]uint64{1000, 30 * dayMS, 2500, 3500}, 4000, 500, nil},
		"after an outage":    {[]uint64{hourMS, 30 * dayMS, hourMS + 4000}, 4000, 0, []Pause{{2000, hourMS - 2000}, {4000, 2000}}},
		"two steps ahead":    {[]uint64{hourMS, dayMS, 2 * dayMS, hourMS}, 6000, 0, []Pause{{2000, hourMS - 6000}}},
		"behind ledger time": {[]uint64{2000, 4000, 6000, 8000, 1000, 2000}, 9000, 7000, nil},
		"corrected again":    {[]uint64{2000, 4000, 6000, 8000, 1000, 15_000}, 10_000, 0, []Pause{{10_000, 5000}}},
	} {
		k := newPauseKit(t, rewindRulesVersion)
		var allPauses uint64
		for _, at := range row.readings {
			k.mustTickAt(at)
			last := k.s.LastTick()
			require.Equal(t, at, last.Reading, name)
			require.GreaterOrEqual(t, last.Paused, allPauses, name)
			allPauses = last.Paused
		}
		c := k.s.Clock()
		require.Equal(t, []uint64{row.now, row.lead}, []uint64{c.Now, k.s.LastTick().Lead}, name)
		require.Equal(t, row.pauses, c.pauses(), name)
		require.Equal(t, k.s.LastTick().Reading+row.lead, c.Wall(c.Now), name)
		k.checkReplay()
	}
}

func TestRewindNeedsAWholeQuorumFarBehind(t *testing.T) {
	const low, bound = 9000, dayMS - minRewindMS
	for name, row := range map[string]struct {
		readings []uint64
		three    bool
		want     Code
		reading  uint64
	}{
		"a quorum":                {[]uint64{low, low, low}, false, OK, low},
		"too few":                 {[]uint64{low, low}, false, ErrClockQuorum, dayMS},
		"one clock disagrees":     {[]uint64{low, low, dayMS + 1000}, false, ErrClockNotAhead, dayMS},
		"too close":               {[]uint64{bound, bound, bound}, false, ErrClockNotAhead, dayMS},
		"a Byzantine low clock":   {[]uint64{1, low, low}, false, OK, low},
		"a Byzantine high clock":  {[]uint64{low, low, bound - 1}, false, OK, low},
		"f+1 of 2f+1":             {[]uint64{low, bound - 1}, true, OK, low},
		"f of 2f+1, with another": {[]uint64{low, dayMS + 1000}, true, ErrClockNotAhead, dayMS},
	} {
		k := newPauseKit(t, rewindRulesVersion)
		if row.three {
			k = newPauseKit(t, rewindRulesVersion, withThreeValidators)
		}
		k.mustTickAt(dayMS)
		require.Equal(t, row.want, k.tickWith(row.readings...), name)
		require.Equal(t, []uint64{2000, row.reading}, []uint64{k.s.Now(), k.s.LastTick().Reading}, name)
	}
}

func TestRaisingTheRulesRepairsAFrozenLedger(t *testing.T) {
	k := newPauseKit(t, rewindRulesVersion-1)
	k.mustTickAt(400 * dayMS)
	require.Equal(t, ErrClockNotAhead, k.tickWith(9000, 9000, 9000))
	require.Zero(t, k.s.LastTick().RewindBelow)

	c := committeeOf(1, 1, 0, 1, 2, 3)
	c.Rules = rewindRulesVersion
	k.s.SetCommittee(c)
	k.mustTickAt(9000, 10_000)
	require.EqualValues(t, 3000, k.s.Now())
}

// The correction of clocks that were behind would otherwise count as ledger time.
func TestLedgerThatNeverPausesHasNoRewinds(t *testing.T) {
	k := newPauseKit(t, rewindRulesVersion, withParam(MaxTickMS, 0))
	k.mustTickAt(dayMS)
	require.Equal(t, ErrClockNotAhead, k.tickWith(9000, 9000, 9000))
}

func TestReadingFromTheFutureDoesNotBlockItsDevice(t *testing.T) {
	k := newPauseKit(t, rewindRulesVersion)
	k.mustSend("alice", &GatewaySet{Device: k.d0, Gateway: accountNamed("gateway")})
	k.mustTickAt(dayMS)
	k.mustSend("gateway", &ReadingAppend{Device: k.d0, Seq: 1, Time: dayMS})
	k.mustTickAt(9000)
	k.mustReject(ErrTimestamp, "gateway", &ReadingAppend{Device: k.d0, Seq: 2, Time: dayMS + 1})
	k.mustSend("gateway", &ReadingAppend{Device: k.d0, Seq: 2, Time: 9000})
	k.mustReject(ErrTimestamp, "gateway", &ReadingAppend{Device: k.d0, Seq: 3, Time: 9000})
}
