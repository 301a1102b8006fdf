// SPDX-License-Identifier: Apache-2.0

package federation

import (
	"errors"

	"github.com/edgebft/edgebft/internal/base/merkle"
)

// MaxSupply is the maximum total amount of money in one ledger.
const MaxSupply = 1 << 62

// View gives read-only access to the state of a ledger. Callers must not change the results, or keep them while the
// state changes.
type View interface {
	Chain() uint32
	GenesisSupply() uint64
	// Peers returns the keys of all peers in ascending order. That includes peers that this ledger registered under one
	// of its former chain ids.
	Peers() []Pair
	// Peer returns the entry for a peer ledger, and Row returns a stored outgoing packet. Both return nil if the key does
	// not exist.
	Peer(Pair) *Peer
	Row(RowKey) *Row
	// Prove returns the Merkle proof for an encoded key in the state's federation table ([Table]). It needs exclusive
	// access to the state.
	Prove(key []byte) merkle.Proof
}

// Ledger gives this package write access to a ledger's state. If a function of this package returns an error, it has
// not changed the Ledger.
type Ledger interface {
	View
	// WritablePeer returns a peer's entry for modification, and creates the entry if necessary.
	WritablePeer(Pair) *Peer
	PutRow(RowKey, Row)
	DeleteRow(RowKey)
	// AccountOf returns the account with the given public key, or 0 if there is none.
	AccountOf(key [32]byte) uint64
	// Credit adds amount to an account's balance. It returns false if the account does not exist.
	Credit(account, amount uint64) bool
	// OnHandedOver is called once for each payment sent by an account of this ledger. The call happens when the peer
	// acknowledges the payment, or when the peer is frozen.
	OnHandedOver(account uint64)
}

// Errors with which this package rejects an operation or a call. The returned errors may wrap them.
var (
	ErrMalformed   = errors.New("malformed relayed operation")
	ErrUnknownPeer = errors.New("this ledger has not opened that peer")
	ErrFrozen      = errors.New("the peer is frozen")
	ErrPeerExists  = errors.New("the chain id was opened before, or this ledger already has a hub or sites")
	ErrBacklog     = errors.New("too many packets to the peer are unacknowledged")
	ErrTerms       = errors.New("the terms are invalid, or differ between the hub and the site")
	ErrStale       = errors.New("the operation advances nothing")
	ErrProof       = errors.New("invalid proof")
)

// IsHub reports whether the ledger has ever registered a site as its peer.
func IsHub(v View) bool {
	peers := v.Peers()
	return len(peers) > 0 && v.Peer(peers[0]).IsSite(peers[0])
}

// HubOf returns the key under which a site stores the [Peer] entry for its hub. If the site has joined several hubs
// over time, HubOf prefers the hub that is not frozen.
func HubOf(v View) (hub Pair, ok bool) {
	if IsHub(v) {
		return hub, false
	}
	for _, k := range v.Peers() {
		if k.Local == v.Chain() && (!ok || v.Peer(hub).Frozen) {
			hub, ok = k, true
		}
	}
	return hub, ok
}

// Supply returns the total money of a ledger. A site mints the money that it receives and burns the money that it
// sends. A hub's supply is constant, because a hub only moves money to and from its sites' backings.
func Supply(v View) uint64 {
	supply := v.GenesisSupply()
	if !IsHub(v) {
		for _, k := range v.Peers() {
			p := v.Peer(k)
			supply += p.In.Amount - p.Out.Amount
		}
	}
	return supply
}

// Held returns the part of Supply that is in no account: the collateral held for sites, and the unclaimed money.
func Held(v View) (total uint64) {
	for _, k := range v.Peers() {
		p := v.Peer(k)
		total += p.Backing(k) + p.Unclaimed
	}
	return total
}

// activePeer returns the peer entry stored under k, or an error if the peer is unknown or frozen.
func activePeer(v View, k Pair) (*Peer, error) {
	switch p := v.Peer(k); {
	case p == nil || k.Local != v.Chain():
		return nil, ErrUnknownPeer
	case p.Frozen:
		return nil, ErrFrozen
	default:
		return p, nil
	}
}
