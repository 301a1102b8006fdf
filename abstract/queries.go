// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// checkpointQuestions asks for the state at a checkpoint, and for the proof that began the instance.
func checkpointQuestions(m protocols.WireMessage, _ int) []protocols.Question {
	return []protocols.Question{{Message: &smr.FetchState{Slot: m.(*Checkpoint).Mark.Position}}, {Message: &Where{}}}
}

// abortQuestions asks for the requests of an abort history.
func abortQuestions(m protocols.WireMessage, _ int) []protocols.Question {
	entries := m.(*Abort).History.Entries
	return []protocols.Question{{Message: &Fetch{Entries: entries[len(entries)-min(len(entries), fetchMax):]}}}
}
