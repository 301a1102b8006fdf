// SPDX-License-Identifier: Apache-2.0

package market

import (
	"fmt"

	"github.com/edgebft/edgebft/protocols"
)

// Prelude executes the transactions that precede a simulation; see NewTemplateAfter. apply advances ledger time to now,
// in ms, and executes op by the ledger's rules, but trusts its signatures. It returns an error if the ledger rejects op,
// which the Prelude must return.
type Prelude func(apply func(now uint64, op []byte) (result []byte, err error)) error

// applyEarly executes a transaction of a Prelude. The version stays 0, so it cannot be rolled back.
func (s *State) applyEarly(now uint64, op []byte) ([]byte, error) {
	if now > s.Now() {
		s.clock.mut(0).Now = now
		s.drain()
	}
	s.body, s.createdID, s.step = s.body[:0], ID{}, firstStep(0)
	if code := s.execute(op, func(protocols.SigCheck) bool { return true }); code != OK {
		return nil, fmt.Errorf("genesis: the ledger rejected %v at %d ms of the prelude: %v", s.tx.Type, now, code)
	}
	s.releaseAll()
	return append([]byte{0, byte(OK)}, s.body...), nil
}
