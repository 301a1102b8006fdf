// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// queueClients adds n clients to the admission queue.
func (r *stubbedReplica) queueClients(n protocols.NodeID) *stubbedReplica {
	for i := range n {
		r.admission.add(firstClient + i)
	}
	return r
}

func TestAdmissionGroupsDoubleUpToTheirLimit(t *testing.T) {
	for name, c := range map[string]struct {
		instance   uint64
		checkpoint int64
		groups     []int
	}{
		"minimum size":        {2, 2, []int{32, 64, 128, 256, 512, 1024, 984}},
		"checkpoint interval": {2, 512, []int{512, 1024, 1024, 440}},
		"quota of a Backup":   {3, 2, []int{stubQuota, 200, 400, 800, 1024, 476}},
	} {
		r := startStubbed(t, stubSetup{options: map[string]int64{"checkpoint": c.checkpoint}})
		r.queueClients(3000).enter(c.instance).host.Advance(r, time.Minute)
		require.Equal(t, c.groups, receiverCounts(r.host, TagHere), name)
	}
}

func TestLeaderlessInstanceStopsIfMoreThanOneGroupWaits(t *testing.T) {
	require.False(t, startStubbed(t, stubSetup{}).queueClients(maxAdmissionGroup).enter(4).Stopped())
	require.True(t, startStubbed(t, stubSetup{}).queueClients(maxAdmissionGroup+1).enter(4).Stopped())
}

func TestBackupAdmitsNextGroupWhenIdleOrOverdue(t *testing.T) {
	for name, requestsPerTick := range map[string][]int{
		"no requests":           {0},
		"a quarter of the peak": {8, 3, 2},
		"steady load":           slices.Repeat([]int{1}, maxAdmissionTicks),
	} {
		r := startStubbed(t, stubSetup{}).queueClients(2 * stubQuota).enter(3)
		for tick, n := range requestsPerTick {
			admitted := hasSent(r.run(n).advance(2*r.opt.resendInterval), TagHere)
			require.Equal(t, tick == len(requestsPerTick)-1, admitted, "%s, tick %d", name, tick)
		}
	}
}

func TestFullAdmissionQueueRedirectsWithoutStandBy(t *testing.T) {
	r := startStubbed(t, stubSetup{adaptive: true}).queueClients(maxTrackedClients - 1)
	for i, want := range []protocols.Tag{tagStandBy, TagHere} {
		h := r.deliver(firstClient+maxTrackedClients+protocols.NodeID(i), &Panic{Instance: 1, Timestamp: 1})
		require.Len(t, h.Sends, 1)
		require.Equal(t, want, h.Sends[0].Message.Tag())
	}
}
