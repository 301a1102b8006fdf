// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
)

// answerToProbe returns the replica's BUSY for a request of firstClient.
func (r *stubbedReplica) answerToProbe(timestamp uint64) *probe.Busy {
	m := &probe.Probe{Timestamp: timestamp, Waited: int64(time.Second)}
	sent := scripted.Sent[*probe.Busy](r.deliver(firstClient, m))
	require.Len(r.t, sent, 1)
	return sent[0]
}

func TestProbeFindsUnexecutedRequests(t *testing.T) {
	for place, instance := range map[string]uint64{"open batch": 2, "pipeline": 4} {
		for timestamp, held := range map[uint64]bool{1: true, 2: false} {
			r := startStubbed(t, stubSetup{signatures: 1}).enter(instance)
			r.request(firstClient, 1)
			require.Equal(t, held, r.answerToProbe(timestamp).Held, place)
		}
	}
}

func TestProbeAsksForRetransmissionUnlessRequestOrReplyIsQueued(t *testing.T) {
	full := func() *stubbedReplica {
		return startStubbed(t, stubSetup{options: map[string]int64{"checkpoint": 1, "history_max": 2}}).enter(2).run(2)
	}
	require.False(t, full().answerToProbe(2).Held)
	r := full()
	r.request(firstClient, 2)
	require.True(t, r.answerToProbe(2).Held, "a retransmission is deferred")
	r = full()
	r.link.delay = time.Millisecond
	require.True(t, r.answerToProbe(2).Held, "the reply may be queued")
}

func TestBackupRedirectsOnlyProbingClientsThatMayHaveMissedItsStart(t *testing.T) {
	redirects := func(r *stubbedReplica) bool {
		return hasSent(r.deliver(firstClient, &probe.Probe{Timestamp: 2}), TagHere)
	}
	require.True(t, redirects(startStubbed(t, stubSetup{}).enter(3)))
	require.False(t, redirects(startStubbed(t, stubSetup{}).enter(3).run(1)), "served in this instance")
	require.False(t, redirects(startStubbed(t, stubSetup{kinds: []int{2}})), "first instance")
}

func TestBackupReportsStallForExecutedRequest(t *testing.T) {
	for timestamp, stalled := range map[uint64]bool{1: true, 2: false} {
		require.Equal(t, stalled, startStubbed(t, stubSetup{}).enter(3).run(1).answerToProbe(timestamp).Stalled)
	}
}
