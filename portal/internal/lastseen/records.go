// SPDX-License-Identifier: Apache-2.0

package lastseen

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"time"

	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/devicerelay"
	"github.com/edgebft/edgebft/portal/internal/direct"
)

// Self holds the device's own ledger records.
type Self struct {
	Chain          uint32
	Device         direct.ID
	Key, OwnerKey  direct.Key
	Account, Owner uint64
	Revoked        bool
	// MaxSettleMS is the longest settlement period that the device accepts. The limit exists because, if the device uses
	// its own key to claim a channel's payments, the payer can delay the payout by the settlement period.
	MaxSettleMS uint64
	// OwnerCaller is the holder of OwnerKey. It is cached so that even the owner's first call works during an outage.
	OwnerCaller Caller
	// ClaimFee is the fee for claiming a channel's payments. Claims and OwnerClaims count the claims that the device's
	// account and its owner can afford, up to maxCountedClaims. Both are 0 without a fee, and OwnerClaims is also 0 if the
	// ledger's rules do not let owners claim.
	ClaimFee            uint32
	Claims, OwnerClaims int
}

const (
	// maxCountedClaims keeps Self unchanged while a large balance varies, because each change is written to disk.
	maxCountedClaims = 4 * maxRecords
	// ownerClaimsRulesVersion is the first version of the ledger's rules in which a device's owner can claim.
	ownerClaimsRulesVersion = 6
)

// Caller identifies the account that has a given key. The field Device is zero unless a device has the same key.
type Caller struct {
	Account uint64
	Device  direct.ID
	Revoked bool
}

// Channel is the record of a payment channel that names the device as its payee.
type Channel struct {
	Chain                    uint32
	Open                     bool
	PayerKey                 direct.Key
	Owner, Deposit, SettleMS uint64
}

type account struct {
	Account uint64 `json:",string"`
	Key     direct.Key
	Keys    struct{ First direct.Key }
	Balance uint64 `json:",string"`
}

func (a account) affordableClaims(fee uint32) int {
	if fee == 0 {
		return 0
	}
	return int(min(a.Balance/uint64(fee), maxCountedClaims))
}

// readRecord reads a record from the portal. If the ledger lacks the record, readRecord returns nil and leaves the
// destination unchanged.
func (v *View) readRecord(ctx context.Context, into any, format string, args ...any) error {
	err := v.client.Get(ctx, fmt.Sprintf(format, args...), into)
	if p := (*client.Problem)(nil); errors.As(err, &p) && p.Status == http.StatusNotFound {
		return nil
	}
	return err
}

var (
	errUnconfirmed  = errors.New("the portal is cut off from the validators, and has no proof of its state's age")
	errPortalBehind = errors.New("the portal is behind the last ledger state that the device saw")
)

// timedHeight is a ledger height, and a time by which the ledger had reached it.
type timedHeight struct {
	Applied uint64
	Reached time.Time
}

// readStatus returns the chain ID, and a time at which the portal's state was up to date.
//
// The time is zero if the portal is cut off from the validators and has no proof of its state's age. That happens if it
// restarted while it was cut off. Such a portal still responds, but with an old state.
//
// readStatus returns an error if the portal's height is below the greatest height seen so far, because an older state
// could undo a revocation. A restore from a backup also lowers the height. A lower height is therefore accepted if the
// portal's state was up to date at some time after the greatest height was seen.
func (v *View) readStatus(ctx context.Context) (chain uint32, seen time.Time, err error) {
	var s struct {
		direct.Uplink
		Chain                           uint32
		Applied, Behind, CertificateAge uint64  `json:",string"`
		ProvedAge                       *uint64 `json:",string"`
	}
	v.mu.Lock()
	asked, last := time.Now(), v.newestHeight
	v.mu.Unlock()
	if err := v.client.Get(ctx, "/v1/status", &s); err != nil {
		return 0, seen, err
	}
	if !s.CutOff() || s.ProvedAge != nil {
		seen = asked.Add(-milliseconds(max(s.Behind, s.CertificateAge, *cmp.Or(s.ProvedAge, &s.Behind))))
	}
	if s.Applied < last.Applied && !seen.After(last.Reached) {
		return 0, seen, errPortalBehind
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if s.Applied > v.newestHeight.Applied || s.Applied < last.Applied {
		v.newestHeight = timedHeight{s.Applied, time.Now()}
	}
	return s.Chain, seen, nil
}

func milliseconds(ms uint64) time.Duration { return time.Duration(min(ms, 1<<40)) * time.Millisecond }

func (v *View) readSelf(ctx context.Context, id direct.ID) (Self, time.Time, error) {
	chain, seen, err := v.readStatus(ctx)
	if _, known := v.self.getAndMarkUsed(id); err != nil || known && seen.IsZero() {
		return Self{}, seen, cmp.Or(err, errUnconfirmed)
	}
	var d direct.Peer
	if err := v.client.Get(ctx, fmt.Sprintf("/v1/devices/%x", id), &d); err != nil {
		return Self{}, seen, err
	}
	var own, owner account
	var rules struct {
		Params struct {
			Recommended uint64 `json:"channel_settle_ms,string"`
			Shortest    uint64 `json:"s_min_ms,string"`
			Fee         uint32 `json:"minimum_fee,string"`
			Version     uint64 `json:"rules_version,string"`
		}
	}
	err = errors.Join(v.readRecord(ctx, &own, "/v1/accounts?key=%x", d.Key), v.readRecord(ctx, &owner, "/v1/accounts/%d", d.Owner),
		v.readRecord(ctx, &rules, "/v1/params"))
	const week = 7 * 24 * 3_600_000
	maxSettle := max(week, rules.Params.Recommended, rules.Params.Shortest)
	caller, failure := v.readKeyHolder(ctx, d.Owner, owner.Key)
	self := Self{
		Chain: chain, Device: id, Key: d.Key, OwnerKey: owner.Key, Account: own.Account, Owner: d.Owner, Revoked: d.Revoked,
		MaxSettleMS: maxSettle, OwnerCaller: caller,
		ClaimFee: rules.Params.Fee, Claims: own.affordableClaims(rules.Params.Fee),
	}
	if rules.Params.Version >= ownerClaimsRulesVersion && d.Owner != own.Account {
		self.OwnerClaims = owner.affordableClaims(rules.Params.Fee)
	}
	return self, seen, cmp.Or(err, failure)
}

func (v *View) readCaller(ctx context.Context, key direct.Key) (c Caller, _ time.Time, err error) {
	var a account
	if err = v.readRecord(ctx, &a, "/v1/accounts?key=%x", key); err == nil && a.Key == key {
		c, err = v.readKeyHolder(ctx, a.Account, key)
	}
	if err == nil && c != v.callers.peek(key) { // before accepting a change, check that the portal does not lag
		_, _, err = v.readStatus(ctx)
	}
	return c, time.Time{}, err
}

func (v *View) readKeyHolder(ctx context.Context, account uint64, key direct.Key) (Caller, error) {
	var d direct.Peer
	err := v.readRecord(ctx, &d, "/v1/device-keys/%x", key)
	return Caller{account, d.Device, d.Revoked}, err
}

func (v *View) readChannel(ctx context.Context, id direct.ID) (Channel, time.Time, error) {
	chain, seen, err := v.readStatus(ctx) // read first, so that the channel record is at least as new as the status
	if err != nil || seen.IsZero() {
		return Channel{}, seen, cmp.Or(err, errUnconfirmed)
	}
	var r struct {
		client.ChannelRecord
		PayerKey direct.Key
	}
	self, _ := v.Self(ctx)
	if err := v.readRecord(ctx, &r, "/v1/channels/%x", id); err != nil || r.Payee == 0 || r.Payee != self.Account {
		return Channel{}, seen, err
	}
	var payer account
	err = v.readRecord(ctx, &payer, "/v1/accounts/%d", r.Payer)
	key := cmp.Or(r.PayerKey, payer.Keys.First, payer.Key)
	return Channel{chain, r.State == "open", key, r.Owner, r.Deposit, r.SettleMS}, seen, err
}

// Self returns the device's records, together with a Problem if the device must not trade.
func (v *View) Self(ctx context.Context) (Self, error) {
	r, err := v.self.get(ctx, v.loadDeviceID(), nil, nil)
	switch {
	case err != nil:
	case r.Value.Revoked:
		err = httpserver.Forbidden.With("the device was revoked")
	case r.Value.Key != v.key:
		err = httpserver.Forbidden.With("the device's key was replaced; its owner must restart it with the new key")
	}
	return r.Value, err
}

// Caller returns the account that has the given key. The error is a Problem if no account has the key, or if the key
// belongs to a revoked device. Anyone can create keys, so the lookups are rate-limited by the caller's address.
func (v *View) Caller(ctx context.Context, key direct.Key, from netip.Addr) (Caller, error) {
	r, err := v.callers.get(ctx, key, from, nil)
	switch {
	case err != nil:
	case r.Value.Account == 0:
		err = httpserver.Forbidden.With("no account has the key %x; ask a registrar to open one "+
			"(portal account open), or use the new key if this key was replaced", key)
	case r.Value.Revoked:
		err = httpserver.Forbidden.With("the key belongs to device %x, which was revoked", r.Value.Device)
	}
	return r.Value, err
}

// Channel returns the record of a channel that was opened with the payer's key. It also returns a Problem if the device
// must not accept a promise for the cumulative amount cum. The record is zero if the channel is unknown or was opened
// with another key.
func (v *View) Channel(ctx context.Context, id direct.ID, payer direct.Key, cum uint64) (Channel, error) {
	r, err := v.channels.get(ctx, id, payer, func(r record[Channel]) bool {
		return cum <= r.Value.Deposit && checkAge(r.Seen, r.Value.SettleMS) == nil
	})
	self, _ := v.Self(ctx)
	switch c := r.Value; {
	case err != nil:
		return Channel{}, err
	case c == Channel{}:
		return c, direct.UnknownChannel.With("the device's portal shows no channel %x that pays this device", id)
	case c.PayerKey != payer:
		return Channel{}, direct.OtherKey.With("another key opened the channel; open a new channel")
	case !c.Open || v.isMarkedClosed(id):
		return c, direct.ChannelClosed.With("the channel is settling or closed; open a new one")
	case cmp.Or(c.Owner, self.Owner) != self.Owner:
		return c, direct.ChannelClosed.With("the channel pays a former owner of the device; open a new one")
	case cum > c.Deposit:
		return c, direct.PaymentRequired.With("the promise of %d exceeds the deposit that the device has seen, %d",
			cum, c.Deposit)
	default:
		return c, cmp.Or(self.checkSettlePeriod(c.SettleMS), checkAge(r.Seen, c.SettleMS))
	}
}

// CheckPeriod returns a Problem if the device must not accept promises on a channel with the given settlement period.
// It is meant for a channel that the portal has just reported as open.
func (v *View) CheckPeriod(ctx context.Context, settleMS uint64) error {
	r, err := v.self.get(ctx, v.loadDeviceID(), nil,
		func(r record[Self]) bool { return checkAge(r.Seen, settleMS) == nil })
	return cmp.Or(err, r.Value.checkSettlePeriod(settleMS), checkAge(r.Seen, settleMS))
}

func (s Self) checkSettlePeriod(settleMS uint64) error {
	const format = "the settlement period is %d ms; open a channel with at %s %d"
	switch shortest := uint64(devicerelay.MinSettle.Milliseconds()); {
	case settleMS < shortest:
		return direct.BadPeriod.With(format, settleMS, "least", shortest)
	case settleMS > s.MaxSettleMS:
		return direct.BadPeriod.With(format, settleMS, "most", s.MaxSettleMS)
	}
	return nil
}

// age returns the time since t by the monotonic clock or the wall clock, whichever is longer. Neither clock suffices
// alone: the monotonic clock stops while the machine is suspended, and the wall clock can be set back.
func age(t time.Time) time.Duration { return max(time.Since(t), time.Since(t.Round(0))) }

func checkAge(seen time.Time, settleMS uint64) error {
	if limit := milliseconds(settleMS / 2); age(seen) >= limit {
		return direct.LedgerTooOld.With("the device has not seen the ledger since it booted or for %v, half the "+
			"settlement period, and might be unable to claim; retry when it is online", limit)
	}
	return nil
}
