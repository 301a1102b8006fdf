// SPDX-License-Identifier: Apache-2.0

package market

import (
	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/protocols"
)

// bundleRulesVersion is the first version of the rules that executes bundles: operations that hold several
// transactions.
const bundleRulesVersion = 7

// AcceptsBundles reports whether the ledger's rules execute bundles. Earlier rules answer a bundle with ErrEncoding.
func (s *State) AcceptsBundles() bool {
	return s.restoreErr == nil && s.rulesVersion() >= bundleRulesVersion
}

// DecodeBundle returns the transactions of a bundle, for programs that read blocks. ok is false for a malformed bundle
// and for any other operation.
func DecodeBundle(op []byte) (transactions [][]byte, ok bool) { return bundle.Decode(op) }

// unbundle is like [DecodeBundle], but returns false if the ledger's rules do not support bundles.
func (s *State) unbundle(op []byte) (transactions [][]byte, ok bool) {
	if !bundle.Is(op) || !s.AcceptsBundles() {
		return nil, false
	}
	return bundle.Decode(op)
}

// Position returns the sequence number of the last transaction, counted from 1. Unlike Version, it counts each
// transaction of a bundle. ParamSet.EffectiveAt and the records' Opened fields are positions.
func (s *State) Position() uint64 {
	if extra := s.bundledTxCount.get(0); extra != nil {
		return s.version + *extra
	}
	return s.version
}

// applyBundle executes each transaction as if it were an operation of its own.
func (s *State) applyBundle(transactions [][]byte, verify protocols.Verify, onResult func(tx, result []byte)) []byte {
	var results []byte
	for i, tx := range transactions {
		if i > 0 {
			s.startBackgroundHashing()
			s.journalStep = firstJournalStep(s.version) + stepsPerTransaction*uint64(i)
			s.bundledTxCount.put(0, s.Position()-s.version+1)
		}
		result := s.applyTransaction(tx, verify)
		onResult(tx, result)
		results = bundle.AppendResult(results, result)
	}
	return results
}

// Entries of the undo journal are ordered by a step number. A transaction has one step for its nonce and fee, and one
// for its body. Every operation reserves enough step numbers for a full bundle, so the step at which a rollback ends
// can be computed from the version alone.
const (
	stepsPerTransaction = 2
	stepsPerOperation   = stepsPerTransaction * bundle.MaxTransactions
	// maxVersion keeps steps and positions far from overflow.
	maxVersion = 1 << 50
)

// firstJournalStep and lastJournalStep delimit the undo-journal steps of the operation that produces the given version.
func firstJournalStep(version uint64) uint64 { return version * stepsPerOperation }
func lastJournalStep(version uint64) uint64  { return firstJournalStep(version+1) - 1 }
