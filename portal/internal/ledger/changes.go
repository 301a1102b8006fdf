// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// The methods in this file turn a changed row into events. The parameter before is nil for a new row.

func (h *eventRecorder) onDeviceChange(id market.ID, before, now *market.Device) {
	e := Event{Account: now.Owner, Device: id}
	emit := func(kind string) {
		e.Type = kind
		h.add(e)
	}
	if before == nil {
		emit(DeviceRegistered)
		before = &market.Device{Owner: now.Owner, TDHash: now.TDHash, Lat: now.Lat, Lon: now.Lon, Caps: now.Caps, Attrs: now.Attrs}
	}
	if now.Owner != before.Owner {
		e.Counterparty = before.Owner
		emit(DeviceSold)
		e.Counterparty = 0
	}
	if now.TDHash != before.TDHash || now.Lat != before.Lat || now.Lon != before.Lon || now.Caps != before.Caps || !slices.Equal(now.Attrs, before.Attrs) {
		emit(DeviceDescribed)
	}
	if now.Gateway != before.Gateway {
		h.add(Event{Type: GatewaySet, Account: now.Owner, Counterparty: now.Gateway, Third: before.Gateway, Device: id})
	}
	if now.Rekeyed != before.Rekeyed {
		emit(DeviceRekeyed)
	}
	if now.Revoked && !before.Revoked {
		emit(DeviceRevoked)
	}
	if now.ReadSeq != before.ReadSeq {
		emit(ReadingAppended)
	}
	termsChanged := now.MinPrice != before.MinPrice || now.HourPrice != before.HourPrice || now.Term != before.Term ||
		now.Flags != before.Flags || now.WindowMS != before.WindowMS
	switch {
	case now.CheckedIn && (!before.CheckedIn || termsChanged):
		e.Amount = now.MinPrice
		emit(DeviceCheckedIn)
	case before.CheckedIn && !now.CheckedIn:
		emit(DeviceCheckedOut)
	}
}

func (h *eventRecorder) onAuctionChange(id market.ID, before, now *market.Auction, revoked bool) {
	e := Event{Device: now.Device, Object: id}
	if before == nil {
		e.Type, e.Account, e.Counterparty, e.Amount, e.Until = AuctionOpened, now.Requester, now.Owner, now.Reserve, now.CommitUntil
		h.add(e)
		if now.Phase == market.PhaseCommit {
			return
		}
	} else if before.Phase == now.Phase && (now.Phase != market.PhasePay || before.Candidate == now.Candidate) {
		return
	}
	e.Account, e.Counterparty, e.Amount, e.Until = now.Winner, now.Owner, now.Price, 0
	switch now.Phase {
	case market.PhasePay:
		e.Type, e.Account, e.Until = PaymentDue, now.Candidate, now.Deadline
	case market.PhaseAwarded:
		e.Type, e.Until = AuctionAwarded, now.Deadline
	case market.PhaseDelivered:
		e.Type = KeyDelivered
	case market.PhaseCancelled:
		e.Type = AuctionCancelled
		if now.Winner != 0 && !revoked {
			e.Type = KeyWithheld
		}
	case market.PhaseFailed:
		e.Type = AuctionFailed
	default:
		return
	}
	h.add(e)
}

func (h *eventRecorder) onBidChange(id market.ID, a *market.Auction, bidder uint64, before, now *market.Bid) {
	e := Event{Account: bidder, Device: a.Device, Object: id, Amount: now.Amount}
	switch {
	case before != nil && before.State == now.State && before.Amount == now.Amount:
		return
	case now.State == market.BidCommitted, now.State == market.BidRevealed && a.Kind == market.English:
		e.Type, e.Amount = BidPlaced, now.Lock
	case now.State == market.BidRevealed:
		e.Type = BidRevealed
	case now.State == market.BidWon:
		e.Type = BidWon
	case now.State == market.BidLost && a.Phase == market.PhaseCommit:
		e.Type = BidTopped
	case now.State == market.BidLost:
		e.Type = BidLost
	default:
		e.Type = BidForfeited
	}
	h.add(e)
}

func (h *eventRecorder) onServiceChange(id market.ID, before, now *market.Service) {
	e := Event{Account: now.Client, Object: id}
	active := uint64(0)
	if before == nil {
		e.Type, e.Amount = ServicePosted, now.PriceMax
		h.add(e)
	} else {
		active = before.Active
	}
	if now.Active != active && now.Active != 0 {
		h.add(Event{Type: ProviderSelected, Account: now.Active, Counterparty: now.Client, Object: id, Epoch: now.Epoch})
	}
	if now.State == market.ServiceEnded && (before == nil || before.State != market.ServiceEnded) {
		h.add(Event{Type: ServiceEnded, Account: now.Client, Object: id})
	}
}

func (h *eventRecorder) onChannelChange(id market.ID, before, now *market.Channel) {
	if before != nil && before.State == now.State && before.Deposit == now.Deposit {
		return
	}
	e := Event{Type: ChannelOpened, Account: now.Payer, Counterparty: now.Payee, Object: id, Amount: now.Deposit}
	if now.Owner != 0 {
		e.Counterparty, e.Third = now.Owner, now.Payee
	}
	switch now.State {
	case market.ChannelSettling:
		e.Type, e.Until = ChannelSettling, now.Until
	case market.ChannelClosed:
		e.Type, e.Amount = ChannelClosed, now.Paid
	}
	h.add(e)
}
