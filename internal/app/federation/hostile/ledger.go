// SPDX-License-Identifier: Apache-2.0

// Package hostile attacks a simulated federation: as a relayer that submits operations directly to the validators, as
// a portal of the hub, and as a hub or site whose validators are all Byzantine. The attackers read all ledgers, also
// during outages, and act between the steps of a simulation.
//
// A [Forger] derives its attacks from the structure of the relayed operations, so it covers a new field without any
// change. [Relayer], [Portal] and [Site] run specific attacks that a schedule can name.
package hostile

import (
	"math/rand/v2"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/forge"
	"github.com/edgebft/edgebft/internal/app/federation/relayer"
	"github.com/edgebft/edgebft/protocols"
)

// Ledger is an attacker's access to one ledger.
type Ledger struct {
	// View is the ledger's state after all finalized operations.
	federation.View
	// Source returns a portal's certified copy of the ledger, or nil.
	Source func() *relayer.Source
	// Keys has the keys of all validators. Each attack documents which of these keys it uses.
	Keys   forge.Keys
	Public forge.PublicKeys
	// Verify verifies a signature as the ledger's validators do.
	Verify protocols.Verify
	// Account and Key identify an account on this ledger that colludes with the attacker.
	Account uint64
	Key     [32]byte
	// Rejected lists the payments that the ledger has ordered but rejected.
	Rejected []Rejected

	inventedValidators []federation.Validators // of the reconfigurations that the Byzantine ledger has invented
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

// validatorsKnownTo returns the authentic or invented validators of l that a peer's entry for l names.
func (l *Ledger) validatorsKnownTo(entry *federation.Peer, s *relayer.Source) (federation.Validators, bool) {
	if v := s.Validators(min(entry.Epoch, uint64(len(s.Links)))); v.Digest() == entry.Validators {
		return v, true
	}
	for _, v := range l.inventedValidators {
		if v.Record.Epoch == entry.Epoch && v.Digest() == entry.Validators {
			return v, true
		}
	}
	return federation.Validators{}, false
}

// newPayment returns a payment between the attacker's colluding accounts on two ledgers.
func newPayment(from, to *Ledger, amount uint64) federation.Packet {
	return federation.Packet{
		Kind: federation.Payment, From: from.Chain(), Account: from.Account, To: to.Chain(), Key: to.Key, Amount: amount,
	}
}

func pickRandom[T any](r *rand.Rand, list []T) T { return list[r.IntN(len(list))] }

func oneOf[T any](r *rand.Rand, list ...T) T { return pickRandom(r, list) }
