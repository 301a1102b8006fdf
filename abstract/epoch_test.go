// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// reconfigurable returns a setup in which every non-empty operation is a reconfiguration.
func reconfigurable() stubSetup {
	return stubSetup{adaptive: true, changes: &smr.Changes{
		Judge: func(op []byte) (answer, next []byte) { return op, op },
		Ended: func(smr.End) {},
		Late:  func(protocols.NodeID) {},
	}}
}

func TestReconfigurationTakesEffectOnlyAfterInitHistory(t *testing.T) {
	bodies := []protocols.Request{{Client: firstClient, Timestamp: 1, Op: []byte("next epoch")}}
	for initLength, ends := range map[uint64]bool{0: true, 1: false} {
		joining := startStubbed(t, reconfigurable()).enter(3)
		summary, h := joining.summary(), joining.history.export(0)
		h.Entries = []Entry{entryOf(&bodies[0], joining.env.Auth())}
		joining.joinBackup(&syncPoint{Instance: 3, Begun: initLength, History: h}, bodies)
		require.Equal(t, ends, joining.Executor().Ended(), "joined, init length %d", initLength)

		setup := reconfigurable()
		summary.History, summary.Bodies, summary.Begun = h, bodies, initLength
		setup.boot = bootWith(summary)
		require.Equal(t, ends, startStubbed(t, setup).Executor().Ended(), "restarted, init length %d", initLength)
	}
}

func TestEndedEpochAnswersOnlyPanicsOfEarlierInstances(t *testing.T) {
	r := startStubbed(t, reconfigurable()).enter(3).run(1)
	r.Stop(Complete)
	r.enter(6).order(firstClient+1, 1, []byte("next epoch"))
	require.True(t, r.Stopped())
	require.Empty(t, r.deliver(firstClient, &Panic{Instance: 6, Timestamp: 1}).Sends)
	require.NotEmpty(t, r.deliver(firstClient, &Panic{Instance: 5, Timestamp: 1}).Sends)
}
