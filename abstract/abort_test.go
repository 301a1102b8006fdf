// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestClientOfStoppedCurrentInstanceGetsOnlyAbort(t *testing.T) {
	r := startStubbed(t, stubSetup{})
	h := r.deliver(firstClient, &Panic{Instance: 1, Timestamp: 1})
	require.True(t, hasSent(h, TagAbort))
	require.False(t, hasSent(h, TagHere))
	require.False(t, hasSent(r.advance(time.Second), TagHere))
}

func TestBusyReplicaSendsProofOnlyToClientsOfPrecedingInstance(t *testing.T) {
	for instance, getsProof := range map[uint64]bool{3: false, 4: true} {
		r := startStubbed(t, stubSetup{}).enter(5)
		r.admission.add(firstClient + 1)
		h := r.deliver(firstClient, &Panic{Instance: instance, Timestamp: 1, Again: true})
		require.Equal(t, getsProof, hasSent(h, TagHere), "instance %d", instance)
	}
}

func TestAbortsOfBackupDoNotStopLaterInstance(t *testing.T) {
	for current, stops := range map[uint64]bool{3: true, 4: false} {
		r := startStubbed(t, stubSetup{}).enter(current)
		for _, m := range hereAfter(t, 4, 0).Init {
			r.deliver(m.Replica, &m)
		}
		require.Equal(t, current, r.Number())
		require.Equal(t, stops, r.Stopped(), "instance %d", current)
	}
}

func TestReasonNameAcceptsUnknownReasons(t *testing.T) {
	require.Equal(t, "low load", ReasonName(LowLoad))
	require.Equal(t, "?", ReasonName(255))
}
