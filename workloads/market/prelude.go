// SPDX-License-Identifier: Apache-2.0

package market

import (
	"fmt"

	"github.com/edgebft/edgebft/protocols"
)

// Prelude executes the transactions that precede a simulation; see NewTemplateAfter. The callback apply advances ledger
// time to the given time in ms, and executes op without verifying its signatures. If the ledger rejects op, the
// callback returns an error, and the Prelude must return that error.
type Prelude func(apply func(now uint64, op []byte) (result []byte, err error)) error

// applyPreludeTx executes a transaction of a Prelude. The version stays 0, so the transaction cannot be rolled back.
func (s *State) applyPreludeTx(now uint64, op []byte) ([]byte, error) {
	if now > s.Now() {
		s.clock.mut(0).Now = now
		s.runDueActions()
	}
	s.resultBody, s.createdID, s.journalStep = s.resultBody[:0], ID{}, firstJournalStep(0)
	if code := s.execute(op, func(protocols.SigCheck) bool { return true }); code != OK {
		return nil, fmt.Errorf("genesis: the ledger rejected %v at %d ms of the prelude: %v", s.tx.Type, now, code)
	}
	s.releaseAll()
	return append([]byte{0, byte(OK)}, s.resultBody...), nil
}
