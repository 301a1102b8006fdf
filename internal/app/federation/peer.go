// SPDX-License-Identifier: Apache-2.0

package federation

// Table identifies the table of the ledger state in which peers and packets are stored.
const Table = 0x20

// Pair is the key of a [Peer] entry. Local is the chain id of the ledger that stores the entry, and Remote is the
// peer's chain id.
type Pair struct{ Local, Remote uint32 }

// Reverse swaps the two chain ids. The result is the key under which the peer stores its entry for this ledger.
func (k Pair) Reverse() Pair { return Pair{k.Remote, k.Local} }

// Append appends the key's encoding.
func (k Pair) Append(dst []byte) []byte {
	return be.AppendUint32(be.AppendUint32(dst, k.Local), k.Remote)
}

// Identity names a ledger and its validators in one epoch.
type Identity struct {
	Chain      uint32
	Epoch      uint64
	Validators Hash // see Validators.Digest
}

func (i *Identity) append(dst []byte) []byte {
	return append(be.AppendUint64(be.AppendUint32(dst, i.Chain), i.Epoch), i.Validators[:]...)
}

func (r *reader) readIdentity() Identity { return Identity{r.u32(), r.u64(), r.hash()} }

// MaxWindow is the maximum of Terms.Window, and also the value that is normally used.
const MaxWindow = 1 << 16

// Terms are what the administrators of a hub and of a site agree on.
type Terms struct {
	Hub, Site Identity
	// Backing is the amount that the hub locks as collateral for the site. It equals the site's total money when the
	// site joins.
	Backing uint64
	// Window is the number of unacknowledged packets at which a stream refuses payments.
	Window uint32
}

// Peer is the entry (row) that a ledger's state holds for its hub, or for one of its sites.
type Peer struct {
	Terms Terms
	// Epoch and Validators identify the peer's latest known validators.
	Epoch      uint64
	Validators Hash
	// The field Out summarises the packets sent to the peer. The field In summarises the packets accepted from the peer.
	Out, In Stream
	// Acked is the number of packets that the peer has provably accepted. Each later packet is still stored as a [Row].
	Acked uint64
	// Unclaimed is money for the administrators to pay out: returned payments that could not be refunded, and the
	// collateral (backing) of a frozen site.
	Unclaimed uint64
	Frozen    bool
}

// PeerSize is the encoded size of a Peer.
const PeerSize = 253

// IsSite reports whether the peer is a site. If so, the local ledger is its hub.
func (p *Peer) IsSite(k Pair) bool { return p.Terms.Site.Chain == k.Remote }

// Backing returns the money that the hub holds as collateral for the site p. It returns 0 if p is frozen, or if p is a
// hub.
func (p *Peer) Backing(k Pair) uint64 {
	if p.Frozen || !p.IsSite(k) {
		return 0
	}
	return p.Terms.Backing + p.Out.Amount - p.In.Amount
}

// Backlog returns the number of unacknowledged packets.
func (p *Peer) Backlog() uint64 { return p.Out.Count - p.Acked }

// Append appends the row's encoding.
func (p *Peer) Append(dst []byte) []byte {
	t := &p.Terms
	dst = be.AppendUint32(be.AppendUint64(t.Site.append(t.Hub.append(dst)), t.Backing), t.Window)
	dst = append(be.AppendUint64(dst, p.Epoch), p.Validators[:]...)
	dst = p.In.append(p.Out.append(dst))
	return appendBool(be.AppendUint64(be.AppendUint64(dst, p.Acked), p.Unclaimed), p.Frozen)
}

// Decode is the inverse of Append, and reports whether b is valid.
func (p *Peer) Decode(b []byte) bool {
	r := reader{rest: b}
	terms := Terms{r.readIdentity(), r.readIdentity(), r.u64(), r.u32()}
	*p = Peer{terms, r.u64(), r.hash(), r.readStream(), r.readStream(), r.u64(), r.u64(), r.readBool()}
	return r.isFullyDecoded()
}
