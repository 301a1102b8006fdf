// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// checkpointQuestions returns the queries that a peer can derive from a CHECKPOINT: for its state and for the
// instance's proof.
func checkpointQuestions(m protocols.WireMessage, _ int) []protocols.Question {
	return []protocols.Question{{Message: &smr.FetchState{Slot: m.(*Checkpoint).Mark.Position}}, {Message: &Where{}}}
}

// abortQuestions returns the query that a peer can derive from an ABORT: a FETCH for its last requests.
func abortQuestions(m protocols.WireMessage, _ int) []protocols.Question {
	entries := m.(*Abort).History.Entries
	return []protocols.Question{{Message: &Fetch{Entries: entries[len(entries)-min(len(entries), maxFetchRequests):]}}}
}
