// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// queriesFromCheckpoint returns the expensive queries that an attacker can derive from a CHECKPOINT: a request for the
// checkpoint's state, and a request for the instance's proof.
func queriesFromCheckpoint(m protocols.WireMessage, _ int) []protocols.Question {
	return []protocols.Question{{Message: &smr.FetchState{Slot: m.(*Checkpoint).Mark.Position}}, {Message: &Where{}}}
}

// queriesFromAbort returns the expensive query that an attacker can derive from an ABORT: a FETCH for the last requests
// of its history.
func queriesFromAbort(m protocols.WireMessage, _ int) []protocols.Question {
	entries := m.(*Abort).History.Entries
	return []protocols.Question{{Message: &Fetch{Entries: entries[len(entries)-min(len(entries), maxFetchRequests):]}}}
}
