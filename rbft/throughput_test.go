// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestThroughputComparisonAllowsForNoiseAndOneBatch(t *testing.T) {
	for name, c := range map[string]struct {
		master, backup, batch int
		length                time.Duration
		votes                 bool
	}{
		"too few samples": {0, minThroughputSamples - 1, 1, time.Second, false},
		"enough samples":  {0, minThroughputSamples, 1, time.Second, true},
		// With 200 samples, the allowance for noise is 30 %.
		"at the limit":               {130, 200, 10, time.Second, false},
		"at the limit, short period": {130, 200, 10, ms, false},
		"below the limit":            {129, 200, 10, time.Second, true},
		"larger batches":             {129, 200, 20, time.Second, false},
		"single batch":               {0, 200, 200, time.Second, false},
	} {
		l := startLane(t, newMonitor)
		for instance, count := range []int{c.master, c.backup} {
			for batch := range slices.Chunk(distinctIdents(count), c.batch) {
				l.post(&orderedPost{instance: instance, idents: batch})
			}
		}
		l.Now = l.Now.Add(c.length)
		l.node.endPeriod(l.Now)
		require.Equal(t, c.votes, len(l.Sends) > 0, name)
		require.Equal(t, l.Now, l.node.period.start, "%s: the period is not extended", name)
	}
}

func TestMasterIsSuspectedIfABackupStaysTooFarAheadForTwoPeriods(t *testing.T) {
	for lead, votes := range map[int]bool{5: false, 6: true} {
		l := startLane(t, newMonitor)
		l.node.limits.maxBackupLead = 5
		l.post(&orderedPost{1, 1, distinctIdents(lead)})
		l.Advance(l.node, l.node.limits.period)
		require.Empty(t, l.Sends)
		l.Advance(l.node, l.node.limits.period)
		require.Equal(t, votes, len(l.Sends) > 0, "lead %d", lead)
	}
}
