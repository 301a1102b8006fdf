// SPDX-License-Identifier: Apache-2.0

package federation

// Open registers a new peer of ledger l. The terms t name a hub and a site: l must be one of them, and the other
// becomes the peer. If l is the hub, the caller must debit t.Backing from an account.
func Open(l Ledger, t Terms) error {
	atHub, peer := t.Hub.Chain == l.Chain(), t.Hub
	if atHub {
		peer = t.Site
	}
	if atHub == (t.Site.Chain == l.Chain()) || t.Window == 0 || t.Window > MaxWindow {
		return ErrTerms
	}
	k := Pair{l.Chain(), peer.Chain}
	hub, hasHub := HubOf(l)
	if l.Peer(k) != nil || len(l.Peers()) > 0 && IsHub(l) != atHub || hasHub && !l.Peer(hub).Frozen {
		return ErrPeerExists
	}
	if !atHub && t.Backing != Supply(l) {
		return ErrTerms
	}
	*l.WritablePeer(k) = Peer{Terms: t, Epoch: peer.Epoch, Validators: peer.Validators}
	return nil
}

// Freeze permanently ends all traffic with a peer.
func Freeze(l Ledger, peer uint32) error {
	k := Pair{l.Chain(), peer}
	_, err := activePeer(l, k)
	if err == nil {
		freeze(l, k)
	}
	return err
}

// FreezeFormerPeers permanently ends all traffic with the peers that a ledger registered before it was restored from a
// backup.
func FreezeFormerPeers(l Ledger) {
	chain := l.Chain()
	for _, k := range l.Peers() {
		if k.Local != chain && !l.Peer(k).Frozen {
			freeze(l, k)
		}
	}
}

// freeze ends all traffic with a peer. It keeps the unacknowledged packets, because the peer may still accept them, and
// because administrators need them to decide on payouts.
func freeze(l Ledger, k Pair) {
	p := l.WritablePeer(k)
	p.Unclaimed += p.Backing(k)
	p.Frozen = true
	for n := p.Acked + 1; n <= p.Out.Count; n++ {
		notifyHandedOver(l, RowKey{k, n})
	}
}

// Unclaimed returns the sum of [Peer.Unclaimed] for one peer, over all chain ids that this ledger has had.
func Unclaimed(v View, peer uint32) (total uint64) {
	for _, k := range v.Peers() {
		if k.Remote == peer {
			total += v.Peer(k).Unclaimed
		}
	}
	return total
}

// Withdraw subtracts amount from a peer's unclaimed money; the caller must credit it to an account. Withdraw returns
// false and changes nothing if the unclaimed money is insufficient.
func Withdraw(l Ledger, peer uint32, amount uint64) bool {
	if amount > Unclaimed(l, peer) {
		return false
	}
	for _, k := range l.Peers() {
		if k.Remote == peer {
			p := l.WritablePeer(k)
			part := min(amount, p.Unclaimed)
			p.Unclaimed, amount = p.Unclaimed-part, amount-part
		}
	}
	return true
}
