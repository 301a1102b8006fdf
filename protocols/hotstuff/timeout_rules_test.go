// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

// expire fires the timer of the current view.
func (f *fixture) expire() {
	f.o.Submit(&requests(0)[0])
	f.host.Advance(f.replica, f.o.currentTimeout())
}

// The replica is in view 3, and turns end with even views.
func TestReplicaStoresOnlyValidNewTimeouts(t *testing.T) {
	f := newFixture(t, threeChain, 3, nil)
	f.deliverChain(3)
	for _, c := range []struct {
		name   string
		m      *Timeout
		stored bool
	}{
		{"past turn", f.timeout(0, 2, 0), false},
		{"not the last view of a turn", f.timeout(0, 3, 0), false},
		{"signature of another replica", f.timeout(1, 4, 0), false},
		{"valid", f.timeout(0, 6, 1), true},
		{"earlier than the stored one", f.timeout(0, 4, 1), false},
		{"repeated with a lower QC", f.timeout(0, 6, 0), false},
		{"repeated with a higher QC", f.timeout(0, 6, 2), true},
	} {
		want := f.o.timeouts[0].Timeout
		if f.deliver(0, c.m); c.stored {
			want = *c.m
		}
		require.Equal(t, want, f.o.timeouts[0].Timeout, c.name)
	}
}

func TestReplicaJoinsAWeakQuorumOfTimeouts(t *testing.T) {
	f := newFixture(t, twoChain, 3, nil)
	f.deliver(0, f.timeout(0, 1, 0))
	require.Empty(t, scripted.Sent[*Timeout](f.host))
	f.deliver(1, f.timeout(1, 1, 0))
	require.Len(t, scripted.Sent[*Timeout](f.host), 1)
}

func TestTCNeedsAQuorumOfTimeouts(t *testing.T) {
	f := newFixture(t, twoChain, 3, nil)
	f.expire()
	f.deliver(0, f.timeout(0, 1, 0))
	f.deliver(1, f.timeout(1, 1, 9)) // names a QC that the replica lacks
	require.Zero(t, f.o.tc)
	f.deliver(2, f.timeout(2, 1, 0))
	require.Equal(t, f.tc(1, 0, 0, 2, 3), f.o.tc)
}

func TestSyncNeedsAValidTC(t *testing.T) {
	f := newFixture(t, threeChain, 3, nil)
	for _, c := range []struct {
		name string
		tc   TC
		view uint64
	}{
		{"no signers", f.tc(2, 0), 1},
		{"one signer short", f.tc(2, 0, 0, 1), 1},
		{"signatures for another view", TC{4, f.tc(2, 0, 0, 1, 2).Timeouts}, 1},
		{"not the last view of a turn", f.tc(1, 0, 0, 1, 2), 1},
		{"names a missing QC", f.tc(2, 1, 0, 1, 2), 1},
		{"valid", f.tc(2, 0, 0, 1, 2), 3},
	} {
		f.deliver(0, &Sync{TC: c.tc})
		require.Equal(t, c.view, f.o.view, c.name)
	}
}

func TestTimeoutSurvivesRestart(t *testing.T) {
	for _, timedOut := range []bool{false, true} {
		f := newFixture(t, twoChain, 3, nil)
		if timedOut {
			f.expire()
		}
		f.start(f.host.Crash())
		require.Equal(t, !timedOut, f.deliverAndCheckVote(f.proposal(1, nil, nil)))
	}
}

func TestReplicaResumesIfAtMostFOthersTimedOut(t *testing.T) {
	for others := range protocols.NodeID(3) {
		f := newFixture(t, threeChain, 3, nil)
		b := f.deliverChain(1)
		f.expire()
		for id := range others {
			f.deliver(id, f.timeout(id, 4, 0)) // these TIMEOUTs are for a later leader turn, so they form no TC
		}
		require.Equal(t, others <= 1, f.deliverAndCheckVote(f.proposal(2, b[1], b[1])), "%d others", others)
	}
}
