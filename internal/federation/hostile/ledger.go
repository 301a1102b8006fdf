// SPDX-License-Identifier: Apache-2.0

// Package hostile attacks a simulated federation: as a relayer that submits operations directly to the validators, as
// a portal of the hub, and as a site whose validators are all Byzantine. The attackers read all ledgers, also during
// outages, and act between the steps of a simulation.
package hostile

import (
	"math/rand/v2"

	"github.com/edgebft/edgebft/internal/federation"
	"github.com/edgebft/edgebft/internal/federation/forge"
	"github.com/edgebft/edgebft/internal/federation/relay"
)

// Ledger is an attacker's access to one ledger.
type Ledger struct {
	// View is the ledger's state after all finalized operations.
	federation.View
	// Source returns a portal's certified copy of the ledger, or nil.
	Source func() *relay.Source
	// Keys has the keys of all validators. Each attack documents which of these keys it uses.
	Keys forge.Keys
	// Account and Key identify an account on this ledger that colludes with the attacker.
	Account uint64
	Key     [32]byte
	// Rejected lists the payments that the ledger has ordered but rejected.
	Rejected []Rejected
}

// Rejected holds a rejected payment, and the position of its operation in the ledger.
type Rejected struct {
	federation.Packet
	Applied uint64
}

// peerKey returns the key under which l stores its entry for a peer.
func (l *Ledger) peerKey(peer *Ledger) federation.Pair {
	return federation.Pair{Local: l.Chain(), Remote: peer.Chain()}
}

// newPayment returns a payment between the attacker's colluding accounts on two ledgers.
func newPayment(from, to *Ledger, amount uint64) federation.Packet {
	return federation.Packet{
		Kind: federation.Payment, From: from.Chain(), Account: from.Account, To: to.Chain(), Key: to.Key, Amount: amount,
	}
}

func pickRandom[T any](r *rand.Rand, list []T) T { return list[r.IntN(len(list))] }
