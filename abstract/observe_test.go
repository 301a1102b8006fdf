// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// In each case a client commits in instance 2, but the replica has skipped that request by a state transfer. A commit
// in instance 4 reveals the history, and only then can the first commit be checked.
func TestCommitHiddenByStateTransferIsCheckedLater(t *testing.T) {
	client := protocols.FirstClient
	for _, tc := range []struct {
		name              string
		acceptedTimestamp uint64
		aborted           []Entry // the history of the replica's ABORT for instance 2
		want              []string
	}{
		{"consistent", 1, []Entry{{Client: client, Timestamp: 1}}, nil},
		{"history lacks the request", 2, []Entry{{Client: client, Timestamp: 1}}, []string{CommitOrder}},
		{"ABORT lacks the commit", 1, nil, []string{AbortOrder}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			o := newHistoryChecker(&protocols.Config{N: 4, F: 1}, []Kind{{}, {Final: true}},
				func(protocols.NodeID) bool { return true })
			observe := func(node protocols.NodeID, ev protocols.Event) { o.Observe(0, node, &ev) }
			observe(client, protocols.Event{Kind: protocols.EventInvoked, Timestamp: 1})
			observe(client, protocols.Event{Kind: protocols.EventInvoked, Timestamp: 2})

			observe(0, protocols.Event{Kind: protocols.EventProtocol, Note: NoteBegins, View: 2})
			observe(0, protocols.Event{Kind: protocols.EventTransfer, Seq: 1})
			observe(client, protocols.Event{Kind: protocols.EventAccepted, View: 2, Index: 1, Timestamp: tc.acceptedTimestamp})
			o.Sent(0, 0, "", nil, &Abort{Instance: 2, History: History{Stable: []Mark{{}}, Entries: tc.aborted}})
			require.Equal(t, 1, o.uncheckedCommits)
			require.Empty(t, o.violations)

			observe(1, protocols.Event{Kind: protocols.EventProtocol, Note: NoteBegins, View: 4})
			observe(1, protocols.Event{Kind: protocols.EventExecuted, Client: client, Timestamp: 1})
			observe(1, protocols.Event{Kind: protocols.EventExecuted, Client: client, Timestamp: 2})
			observe(client, protocols.Event{Kind: protocols.EventAccepted, View: 4, Index: 2, Timestamp: 2})
			require.Zero(t, o.uncheckedCommits)
			var violated []string
			for _, v := range o.violations {
				violated = append(violated, v.Invariant)
			}
			require.Equal(t, tc.want, violated)
		})
	}
}
