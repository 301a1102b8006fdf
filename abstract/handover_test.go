// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

func TestHandoverIgnoresInvalidAborts(t *testing.T) {
	valid := hereAfter(t, 2, 0).Init[0]
	for name, spoil := range map[string]func(*Abort){
		"other signer":      func(m *Abort) { m.Replica = 2 },
		"instance 0":        func(m *Abort) { m.Instance, m.Next = 0, 1 },
		"other successor":   func(m *Abort) { m.Next = 3 },
		"malformed history": func(m *Abort) { m.History = History{} },
	} {
		r, invalid := startStubbed(t, stubSetup{adaptive: true}), valid
		spoil(&invalid)
		for range 2 { // a valid retransmission would be answered
			require.Empty(t, r.deliver(0, &invalid).Sends, name)
		}
		require.False(t, r.Stopped(), name)
		r.deliver(0, &valid)
		require.True(t, r.Stopped(), name)
	}
}

func TestHandoverKeepsLatestAbortOfEachPeer(t *testing.T) {
	r := startStubbed(t, stubSetup{adaptive: true})
	r.deliver(0, &hereAfter(t, 3, 0).Init[0])
	r.deliver(0, &hereAfter(t, 2, 0).Init[0])
	require.False(t, r.Stopped())
	require.True(t, r.enter(2).Stopped())
}

func TestRetransmittedAbortIsAnsweredWithProof(t *testing.T) {
	r := startStubbed(t, stubSetup{adaptive: true}).enter(2)
	require.False(t, hasSent(r.deliver(0, &r.Proof()[0]), TagHere))
	require.True(t, hasSent(r.deliver(0, &r.Proof()[0]), TagHere))
}

func TestHandoverBacksOffOnlyUntilItHasQuorum(t *testing.T) {
	r := startStubbed(t, stubSetup{adaptive: true}).enter(2)
	r.Stop(Panicked)
	require.Len(t, scripted.Sent[*Abort](r.advance(10*time.Second)), 5)
	for _, m := range hereAfter(t, 3, 0).Init {
		r.deliver(m.Replica, &m)
	}
	require.Empty(t, r.inner.commands, "replica 0 has the first turn")
	r.advance(time.Second)
	require.Equal(t, []uint64{commandBegin}, r.inner.commands)
}

func TestPingIsAnsweredOnlyForMembers(t *testing.T) {
	r := startStubbed(t, stubSetup{adaptive: true})
	require.True(t, hasSent(r.deliver(3, &ping{}), tagPing))
	require.Empty(t, r.deliver(4, &ping{}).Sends)
}

func TestConditionalPanicStopsInstanceOnlyIfPeerIsSilent(t *testing.T) {
	for _, active := range []protocols.Group{{0, 2}, {0, 2, 3}} {
		r := startStubbed(t, stubSetup{}).enter(3).enter(4)
		for _, peer := range active {
			r.deliver(peer, &ping{})
		}
		r.deliver(firstClient, &Panic{Instance: 4})
		require.Equal(t, len(active) < 3, r.Stopped())
	}
}
