// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/vouch"
	"github.com/edgebft/edgebft/protocols"
)

func TestNotaryAnswersChallengesOnlyFromReaders(t *testing.T) {
	for _, from := range []protocols.NodeID{readerID, clientID, 1} {
		n := newScriptedNotary(t, 1, 0, 1)
		require.True(t, n.deliver(from, new(vouch.Challenge)))
		require.Equal(t, from == readerID, len(takeSent[*vouch.Vouch](n.host)) == 1, "from %d", from)
	}
}

type preparingOrderer struct {
	Orderer
	prepared uint64
}

func (o preparingOrderer) LastPrepared() uint64 { return o.prepared }

func TestChallengeWaitsForTheExecutionOfDeliveredAndPreparedSlots(t *testing.T) {
	for prepared, want := range []uint64{1, 1, 2, 3} {
		forwarded := &vouch.Forwarded{Reader: readerID, Slot: uint64(prepared)}
		for _, m := range []protocols.Message{new(vouch.Challenge), forwarded} {
			x := newTestReplica(0, ReplicaOptions{Block: 1})
			x.orderer = preparingOrderer{x.stub, uint64(prepared)}
			x.delayExecution()
			x.commit(request(0, 1))
			x.Receive(&protocols.Envelope{From: readerID}, m, protocols.Verdicts{})
			x.commit(request(0, 2))
			x.commit(request(0, 3))
			for range 3 {
				x.finishChecks()
			}
			sent := takeSent[*vouch.Vouch](x.host)
			require.Len(t, sent, 1, "%T, slot %d", m, prepared)
			require.Equal(t, want, sent[0].Position, "%T, slot %d", m, prepared)
		}
	}
}
