// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"sync"

	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// cofactoredRulesVersion is the first version of the rules that verifies signatures by ZIP-215.
const cofactoredRulesVersion = 5

// Signed reports whether g is a valid signature of a transaction. The role and the signer named in g determine the key.
func (l *Ledger) Signed(x *market.Tx, p market.Payload, g *market.Signature) bool {
	l.mu.RLock()
	key, ok := l.view.KeyOf(p, g.Role, g.Signer)
	cofactored := l.view.Param(market.RulesVersion) >= cofactoredRulesVersion
	l.mu.RUnlock()
	return ok && l.verify(protocols.SigCheck{Key: key, Message: x.Message(), Signature: g.Sig[:], Cofactored: cofactored})
}

// verify checks a signature and caches a positive result. The cache matters because a transaction sent through this
// portal is checked twice, before submission and at execution. One verification costs more than all other processing of
// the transaction.
func (l *Ledger) verify(c protocols.SigCheck) bool {
	id := signatureID(&c)
	if l.validSignatures.has(id) {
		return true
	}
	if !c.Valid(l.scheme) {
		return false
	}
	l.validSignatures.add(id)
	if !c.Cofactored { // ZIP-215 accepts every signature that crypto/ed25519 accepts
		c.Cofactored = true
		l.validSignatures.add(signatureID(&c))
	}
	return true
}

// Verify checks a signature and caches a positive result, so that executing the signed operation does not repeat the
// check. Verify does not lock the state.
func (l *Ledger) Verify(c protocols.SigCheck) bool { return l.verify(c) }

// VerifyAhead verifies the operations' signatures in one batch, and caches the valid ones. It skips signatures that are
// already cached.
func (l *Ledger) VerifyAhead(ops [][]byte) {
	scheme, ok := l.scheme.(protocols.BatchScheme)
	if !ok || len(ops) == 0 || len(ops) == 1 && !bundle.Is(ops[0]) {
		return
	}
	var checks []protocols.SigCheck
	l.mu.Lock()
	for _, op := range ops {
		checks = l.view.Checks(checks, op)
	}
	l.mu.Unlock()
	checks = slices.DeleteFunc(checks, func(c protocols.SigCheck) bool { return l.validSignatures.has(signatureID(&c)) })
	invalid := scheme.VerifyAll(checks)
	for i := range checks {
		if _, found := slices.BinarySearch(invalid, i); !found {
			l.validSignatures.add(signatureID(&checks[i]))
		}
	}
}

// signatureID identifies a signature check by its verification rule, key, signature and message.
func signatureID(c *protocols.SigCheck) [sha256.Size]byte {
	b := make([]byte, 1, 256)
	if c.Cofactored {
		b[0] = 1
	}
	b = binary.BigEndian.AppendUint32(append(b, c.Key[:]...), uint32(len(c.Signature)))
	return sha256.Sum256(append(append(b, c.Signature...), c.Message...))
}

// signatureCache holds the IDs of the last signaturesKept valid signatures.
type signatureCache struct {
	mu          sync.Mutex
	validIDs    map[[sha256.Size]byte]struct{}
	ring        [][sha256.Size]byte
	oldestIndex int
}

// signaturesKept exceeds the number of signatures in flight at a portal. An entry takes 64 bytes.
const signaturesKept = 1 << 15

func (g *signatureCache) has(id [sha256.Size]byte) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	_, ok := g.validIDs[id]
	return ok
}

func (g *signatureCache) add(id [sha256.Size]byte) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if _, ok := g.validIDs[id]; ok {
		return
	}
	if g.validIDs == nil {
		g.validIDs = make(map[[sha256.Size]byte]struct{})
	}
	if len(g.ring) < signaturesKept {
		g.ring = append(g.ring, id)
	} else {
		delete(g.validIDs, g.ring[g.oldestIndex])
		g.ring[g.oldestIndex] = id
		g.oldestIndex = (g.oldestIndex + 1) % signaturesKept
	}
	g.validIDs[id] = struct{}{}
}

// LastEvent returns the position of the last event. A reader that starts there receives only new events.
func (l *Ledger) LastEvent() Place {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.events.lastPlace()
}

// SignedBy reports whether an account signed a message other than a transaction.
func (l *Ledger) SignedBy(account uint64, message, signature []byte) bool {
	l.mu.RLock()
	a, ok := l.view.Account(account)
	l.mu.RUnlock()
	return ok && l.verify(protocols.SigCheck{Key: a.Key, Message: message, Signature: signature})
}
