// SPDX-License-Identifier: Apache-2.0

package market

// maxRating is the top of the scale that reputation, quality scores and uptime share.
const maxRating = 10_000

// Account holds a participant's key, roles and funds. It is a row of table 01.
type Account struct {
	Key       Key
	Balance   uint64
	Nonce     uint64
	Roles     uint16
	Org       uint32
	FreeStake uint64
	// Score is the credibility score of a voter. Rep is the reputation of an owner or provider, 0 to 10,000.
	Score uint32
	Rep   uint16
	// Open is the number of auctions, bids, channels, services and offers that the account opened and that have not
	// ended.
	Open uint32
	// Unbonds is the number of used entries in Unbonding. The entries are in the order of withdrawal.
	Unbonds   uint8
	Unbonding [maxUnbondingEntries]Unbonding
	// Last is the receipt of the account's latest transaction that consumed a nonce. It is nil until the account sends
	// such a transaction under version 2 of the rules or later. A stored receipt is never modified.
	Last *Receipt
	// Keys is nil unless the key was changed or is about to be. It is never changed once stored.
	Keys *KeyChange
}

// KeyChange records an account's original key and its pending key change.
type KeyChange struct {
	// First is the account's original key, or zero if the key was never changed.
	First Key
	// Next becomes the account's key at the ledger time At, in ms, unless the account sends an objection (RekeyObject).
	// At is 0 if no change is pending.
	Next Key
	At   uint64
}

const maxUnbondingEntries = 4

// Unbonding is withdrawn stake, which returns to the balance when its unbonding period ends.
type Unbonding struct {
	Amount uint64
	Until  uint64
}

// Receipt records the outcome of a transaction.
type Receipt struct {
	Tx   Hash // the transaction's id
	Code Code
	// Made is the id of the object that the transaction created, or zero. A new account's handle is stored in the last
	// 8 bytes. For the auctions of a batch, compute the ids with AuctionID.
	Made ID
}

func (r *Receipt) encodeOrDecode(c *codec) {
	c.hash(&r.Tx)
	code := uint16(r.Code)
	c.u16(&code)
	setIfDecoding(c, &r.Code, Code(code))
	c.id(&r.Made)
}

// Has reports whether the account has all the role bits.
func (a *Account) Has(roles uint16) bool { return a.Roles&roles == roles }

func (a *Account) encodeOrDecode(c *codec) {
	c.key(&a.Key)
	c.u64(&a.Balance)
	c.u64(&a.Nonce)
	c.u16(&a.Roles)
	c.u32(&a.Org)
	c.u64(&a.FreeStake)
	c.u32(&a.Score)
	c.u16(&a.Rep)
	c.u32(&a.Open)
	more := enumWithExtensionFlag(c, &a.Unbonds, 0, maxUnbondingEntries, a.Last != nil || a.Keys != nil)
	for i := range min(a.Unbonds, maxUnbondingEntries) {
		c.u64(&a.Unbonding[i].Amount)
		c.u64(&a.Unbonding[i].Until)
	}
	if !c.isEncoding {
		a.Last, a.Keys = nil, nil
	}
	if more {
		a.encodeOrDecodeV2(c)
	}
}

// encodeOrDecodeV2 encodes the fields added by version 2 of the rules: a presence bitmask, then the fields that are
// set.
func (a *Account) encodeOrDecodeV2(c *codec) {
	const receipt, first, next = 1, 2, 4
	var has uint8
	if a.Last != nil {
		has |= receipt
	}
	if a.Keys != nil && a.Keys.First != (Key{}) {
		has |= first
	}
	if a.Keys != nil && a.Keys.At != 0 {
		has |= next
	}
	enum8(c, &has, 1, receipt|first|next)
	if !c.isEncoding && has&receipt != 0 {
		a.Last = new(Receipt)
	}
	if !c.isEncoding && has&(first|next) != 0 {
		a.Keys = new(KeyChange)
	}
	if has&receipt != 0 {
		a.Last.encodeOrDecode(c)
	}
	if has&first != 0 {
		c.key(&a.Keys.First)
		if a.Keys.First == (Key{}) {
			c.fail()
		}
	}
	if has&next != 0 {
		c.key(&a.Keys.Next)
		c.u64(&a.Keys.At)
		if a.Keys.At == 0 {
			c.fail()
		}
	}
}

// Result reconstructs the transaction's result, without the leading code. t is the transaction's type. The per-device
// codes of an AuctionBatchOpen are not kept in a receipt.
func (v Receipt) Result(t Type) []byte {
	switch {
	case v.Made == ID{}:
		return nil
	case t == TypeAccountOpen:
		return v.Made[8:]
	}
	return v.Made[:]
}
