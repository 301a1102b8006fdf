// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestRecoveriesNeedStateAndEpoch(t *testing.T) {
	member := protocols.Event{Kind: protocols.EventProtocol, Note: protocols.NoteMember, Seq: 1}
	transfer := protocols.Event{Kind: protocols.EventTransfer, Index: 5}
	for want, events := range map[string][]protocols.Event{
		"":                         {member, transfer},
		"without any state":        {member, {Kind: protocols.EventTransfer}},
		"already voted in epoch 1": {{Kind: protocols.EventProtocol, Note: protocols.NoteMember}, transfer},
	} {
		o := &recoveryChecker{isCorrect: func(protocols.NodeID) bool { return true }, executionIsFinal: true, replicas: make([]recoveryState, 1)}
		o.Observe(0, 0, &member)
		o.Observe(0, 0, &protocols.Event{Kind: protocols.EventExecuted, Index: 5})
		o.Sent(0, 0, "e1/o", nil, nil)
		o.Restarted(0)
		for _, ev := range append(events, protocols.Event{Kind: protocols.EventProtocol, Note: protocols.NoteRecovered}) {
			o.Observe(1, 0, &ev)
		}
		require.Equal(t, want == "", len(o.Finish(2)) == 0, want)
		require.Contains(t, fmt.Sprint(o.Finish(2)), want)
	}
}
