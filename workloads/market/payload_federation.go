// SPDX-License-Identifier: Apache-2.0

package market

// SiteOpen connects a ledger (the site) to the central ledger of a federation (the hub). The administrators of both
// ledgers send the same payload, each to their own ledger, and sign it like a ParamSet. At the hub, the sender pays the
// amount in the field Backing.
type SiteOpen struct {
	// Hub and Site are chain ids. The two fields after each ID hold a membership epoch of that ledger, and the digest of
	// that epoch's validators.
	Hub            uint32
	HubEpoch       uint64
	HubValidators  Hash
	Site           uint32
	SiteEpoch      uint64
	SiteValidators Hash
	// Backing is the site's entire money supply.
	Backing uint64
	// Window is the number of unacknowledged packets at which a ledger refuses further payments, from 1 to 65,536.
	Window uint32
}

// Type implements Payload.
func (*SiteOpen) Type() Type { return TypeSiteOpen }

func (p *SiteOpen) encodeOrDecode(c *codec) {
	c.u32(&p.Hub)
	c.u64(&p.HubEpoch)
	c.hash(&p.HubValidators)
	c.u32(&p.Site)
	c.u64(&p.SiteEpoch)
	c.hash(&p.SiteValidators)
	c.u64(&p.Backing)
	c.u32(&p.Window)
}

// RemoteTransfer sends money to an account on another ledger of the federation. The recipient is identified by its
// public key. A payment that cannot be credited is returned.
type RemoteTransfer struct {
	Chain  uint32
	Key    Key
	Amount uint64
}

// Type implements Payload.
func (*RemoteTransfer) Type() Type { return TypeRemoteTransfer }

func (p *RemoteTransfer) encodeOrDecode(c *codec) {
	c.u32(&p.Chain)
	c.key(&p.Key)
	c.u64(&p.Amount)
}

// PeerFreeze permanently stops all payments between this ledger and a peer, which is its hub or one of its sites. The
// money that backed a frozen site becomes unclaimed; see UnclaimedPay. The transaction is signed like a ParamSet.
type PeerFreeze struct{ Peer uint32 }

// Type implements Payload.
func (*PeerFreeze) Type() Type { return TypePeerFreeze }

func (p *PeerFreeze) encodeOrDecode(c *codec) { c.u32(&p.Peer) }

// UnclaimedPay pays unclaimed money of a peer to an account of this ledger. It is signed like a ParamSet.
type UnclaimedPay struct {
	Peer   uint32
	To     uint64
	Amount uint64
}

// Type implements Payload.
func (*UnclaimedPay) Type() Type { return TypeUnclaimedPay }

func (p *UnclaimedPay) encodeOrDecode(c *codec) {
	c.u32(&p.Peer)
	c.u64(&p.To)
	c.u64(&p.Amount)
}
