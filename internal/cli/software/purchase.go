// SPDX-License-Identifier: Apache-2.0

package software

import (
	"context"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// partyAccount returns the account of a private key, and checks that the account has the expected account number. The
// parameter role is "maker" or "owner", and appears in the error. partyAccount fails if the device is revoked.
func (d *Device) partyAccount(ctx context.Context, key [32]byte, role string, number uint64) (*client.Account, error) {
	if d.Revoked {
		return nil, usageErrorf("device %x is revoked, so its features cannot be sold", d.ID)
	}
	a, err := d.portal.Account(ctx, key)
	if err == nil && a.Number != number {
		err = usageErrorf("the %s of device %x is account %d, not %d: use the %[1]s's key", role, d.ID, number,
			a.Number)
	}
	return a, err
}

// Buy accepts the offer and returns the price paid, which is 0 if the feature was already granted for the offered
// period.
func (o *Offer) Buy(ctx context.Context, portal *client.Client, ownerKey [32]byte, maxPrice uint64) (uint64, error) {
	d, err := DeviceByID(ctx, portal, market.ID(o.Device))
	if err != nil {
		return 0, err
	}
	// Read the owner's nonce before the feature's state. An earlier attempt to buy is then either visible in that state,
	// or has the same nonce as this attempt, so the owner never pays twice.
	next, err := o.nextTransaction(ctx, d, ownerKey)
	if err != nil {
		return 0, err
	}
	f, err := d.Feature(ctx, o.Feature)
	if err != nil || f.Now < o.Until && o.Until <= f.Granted {
		return 0, err
	}
	if reason := o.invalidReason(next, f); reason != "" {
		return 0, usageErrorf("%s: ask the maker for a new offer", reason)
	}
	op, err := o.completeTransaction(ctx, d, ownerKey, next.Nonce)
	if err != nil {
		return 0, err
	}
	if o.Price > maxPrice {
		return 0, usageErrorf("the offer unlocks feature %d of device %x %s and costs %d tokens: to accept, set --max %[4]d",
			o.Feature, o.Device, formatRemainingTime(f.Now, o.Until), o.Price)
	}
	if err := o.checkFunds(ctx, d); err != nil {
		return 0, err
	}
	if _, err := portal.Post(ctx, op); err != nil {
		return 0, err
	}
	return o.Price, nil
}

// nextTransaction builds a provisional purchase transaction, without sending it. The transaction has the owner's next
// nonce and the current fee, which is within the fee limit.
func (o *Offer) nextTransaction(ctx context.Context, d *Device, ownerKey [32]byte) (*market.Tx, error) {
	owner, err := d.partyAccount(ctx, ownerKey, "owner", d.Owner)
	if err != nil {
		return nil, err
	}
	draft, err := owner.Sign(ctx, o.payload())
	if err != nil {
		return nil, err
	}
	x, _, err := market.DecodeTx(draft)
	return x, err
}

// invalidReason returns why the owner cannot accept the offer with their next transaction, or "" if the offer is valid.
func (o *Offer) invalidReason(next *market.Tx, f Feature) string {
	switch {
	case o.Chain != next.Chain:
		return "the offer is for another marketplace"
	case o.Owner != next.Sender:
		return "the offer is for another owner"
	case f.Now >= min(o.ValidUntil, o.Until):
		return "the offer has expired"
	case o.Extends != f.Granted:
		return "the feature was extended after the offer was made"
	case o.Fee != next.Fee:
		return "the offer's transaction fee differs from the current fee"
	case next.Nonce-o.FirstNonce >= uint64(len(o.Signatures)):
		return "your account has sent too many transactions since the offer was made"
	}
	return ""
}

// completeTransaction returns the purchase transaction, signed by both the owner and the maker.
func (o *Offer) completeTransaction(ctx context.Context, d *Device, ownerKey [32]byte, nonce uint64) ([]byte, error) {
	maker, err := d.fetchAccount(ctx, d.Maker)
	if err != nil {
		return nil, err
	}
	placeholder := market.Signer{Role: market.RoleCounterparty, Account: d.Maker}
	op, err := o.encodeTransaction(nonce, market.Signer{Role: market.RoleSender, Account: o.Owner, Seed: ownerKey}, placeholder)
	if err != nil {
		return nil, err
	}
	copy(lastSignature(op), o.Signatures[nonce-o.FirstNonce])
	x, _, err := market.DecodeTx(op)
	if err == nil && !auth.RealApp().Verify(maker.Key, x.Message(), lastSignature(op)) {
		err = usageErrorf("the offer is altered or not signed by the maker's current key: ask the maker for a new offer")
	}
	return op, err
}

// checkFunds checks the owner's balance, to avoid paying the fee for a transaction that would fail.
func (o *Offer) checkFunds(ctx context.Context, d *Device) error {
	owner, err := d.fetchAccount(ctx, o.Owner)
	if err == nil && (owner.Balance < o.Price || owner.Balance-o.Price < uint64(o.Fee)) {
		err = usageErrorf("account %d has %d tokens, but needs %d and a fee of %d", o.Owner, owner.Balance, o.Price,
			o.Fee)
	}
	return err
}
