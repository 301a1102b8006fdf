// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// Index holds secondary indexes that the replicated state lacks. All lists are sorted by ascending ID.
type Index struct {
	Devices     IDSet
	Models      []market.ID
	Services    []market.ID
	AllAuctions IDSet
	// Described maps the hash of a Thing Description to the number of devices with that description.
	Described map[market.Hash]int
	// The field Free lists the public topics, and Freed counts the changes to that list.
	Free  []market.ID
	Freed uint64
	// The map Owned lists devices by owner. The maps Topics and Auctions are keyed by device. Requested lists auctions by
	// the account that opened them, Posted lists services by client, and Channels lists channels by payer and by payee.
	Owned     map[uint64][]market.ID
	Topics    map[market.ID][]market.ID
	Auctions  map[market.ID][]market.ID
	Requested map[uint64][]market.ID
	Posted    map[uint64][]market.ID
	Channels  map[uint64][]market.ID
	// Wanted lists the services that have not ended, by Service.SpecHash.
	Wanted map[market.Hash][]market.ID
	// Offered maps a device to the current service offers that name it.
	Offered map[market.ID][]OfferKey
	// Granted maps a device or topic to the accounts that have, or had, access to it.
	Granted map[market.ID][]uint64
	// Held lists the devices and topics that an account has, or had, access to. Bidders lists the bidders of an auction,
	// and Providers lists the accounts with an offer for a service.
	Held      map[uint64][]market.ID
	Bidders   map[market.ID][]uint64
	Providers map[market.ID][]uint64
	// Verifiers are the auditors, voters and TEE brokers.
	Verifiers []uint64
	Tier2
	accountsByKey map[market.Key]uint64
	timers        timerHeap
	// timersAfterCompaction is the number of timers that dropObsoleteTimers last kept.
	timersAfterCompaction int
}

func newIndex() *Index {
	return &Index{
		Devices: newIDSet(), AllAuctions: newIDSet(), Described: make(map[market.Hash]int),
		Owned: make(map[uint64][]market.ID), Topics: make(map[market.ID][]market.ID), Auctions: make(map[market.ID][]market.ID),
		Requested: make(map[uint64][]market.ID), Posted: make(map[uint64][]market.ID), Channels: make(map[uint64][]market.ID),
		Granted: make(map[market.ID][]uint64), Held: make(map[uint64][]market.ID), Bidders: make(map[market.ID][]uint64),
		Wanted: make(map[market.Hash][]market.ID), Offered: make(map[market.ID][]OfferKey),
		Providers: make(map[market.ID][]uint64), accountsByKey: make(map[market.Key]uint64), Tier2: newTier2(),
	}
}

// AccountOf returns the account that has a key.
func (x *Index) AccountOf(key market.Key) (account uint64, ok bool) {
	account, ok = x.accountsByKey[key]
	return account, ok
}

func compareID(a, b market.ID) int { return bytes.Compare(a[:], b[:]) }

// insert adds v to a sorted list unless it is already present.
func insert[T any](list []T, v T, compare func(a, b T) int) []T {
	i, found := slices.BinarySearchFunc(list, v, compare)
	if found {
		return list
	}
	return slices.Insert(list, i, v)
}

func remove[T any](list []T, v T, compare func(a, b T) int) []T {
	i, found := slices.BinarySearchFunc(list, v, compare)
	if !found {
		return list
	}
	return slices.Delete(list, i, i+1)
}

// reindex moves v from lists[*before] to lists[*now]. A nil key means that v was in no list, or is to be in no list.
func reindex[P comparable, T any](lists map[P][]T, before, now *P, v T, compare func(a, b T) int) {
	if before != nil && now != nil && *before == *now {
		return
	}
	if before != nil {
		if left := remove(lists[*before], v, compare); len(left) > 0 {
			lists[*before] = left
		} else {
			delete(lists, *before)
		}
	}
	if now != nil {
		lists[*now] = insert(lists[*now], v, compare)
	}
}

// keyOf returns a pointer to the index key that field extracts from a record, or nil if the record is nil.
func keyOf[R, F any](r *R, field func(*R) F) *F {
	if r == nil {
		return nil
	}
	f := field(r)
	return &f
}

// payeeOwner returns the account of the device owner who receives a channel's payments, or nil if there is none.
func payeeOwner(c *market.Channel) *uint64 {
	if c == nil || c.Owner == 0 {
		return nil
	}
	return &c.Owner
}

// specHashUnlessEnded returns a service's SpecHash, or nil if the service is nil or has ended.
func specHashUnlessEnded(s *market.Service) *market.Hash {
	if s == nil || s.State == market.ServiceEnded {
		return nil
	}
	h := s.SpecHash
	return &h
}

// newIndexWatcher returns a market.Watcher that updates the index and records events in h.
func (v *View) newIndexWatcher(h *eventRecorder) *market.Watcher {
	x := v.Index
	return v.watchTier2(&market.Watcher{
		Account: func(id uint64, before, now *market.Account) {
			if before != nil && (now == nil || now.Key != before.Key) {
				delete(x.accountsByKey, before.Key)
			}
			if now != nil {
				x.accountsByKey[now.Key] = id
				if now.Roles&(market.Auditor|market.Voter|market.TEEBroker) != 0 {
					x.Verifiers = insert(x.Verifiers, id, cmp.Compare[uint64])
				}
			}
			if before == nil {
				h.add(Event{Type: AccountOpened, Account: id})
			}
		},
		Model: func(id market.ID, before, _ *market.Model) {
			if before == nil {
				x.Models = insert(x.Models, id, compareID)
			}
		},
		Device: func(id market.ID, before, now *market.Device) {
			owner := func(d *market.Device) uint64 { return d.Owner }
			reindex(x.Owned, keyOf(before, owner), keyOf(now, owner), id, compareID)
			x.Devices.update(id, before != nil, now != nil)
			if now != nil {
				x.Described[now.TDHash]++
				h.onDeviceChange(id, before, now)
			}
			if before != nil {
				if x.Described[before.TDHash]--; x.Described[before.TDHash] == 0 {
					delete(x.Described, before.TDHash)
				}
			}
		},
		Auction: func(id market.ID, before, now *market.Auction) {
			device := func(a *market.Auction) market.ID { return a.Device }
			requester := func(a *market.Auction) uint64 { return a.Requester }
			x.AllAuctions.update(id, before != nil, now != nil)
			reindex(x.Auctions, keyOf(before, device), keyOf(now, device), id, compareID)
			reindex(x.Requested, keyOf(before, requester), keyOf(now, requester), id, compareID)
			if before == nil && now.Kind != market.English && now.Phase == market.PhaseCommit {
				x.timers.push(timer{dueAt: now.CommitUntil, object: id})
			}
			if now != nil {
				d, _ := v.Device(now.Device)
				h.onAuctionChange(id, before, now, d.Revoked)
			}
		},
		Bid: func(id market.ID, bidder uint64, before, now *market.Bid) {
			auctionID := func(*market.Bid) market.ID { return id }
			reindex(x.Bidders, keyOf(before, auctionID), keyOf(now, auctionID), bidder, cmp.Compare[uint64])
			if now != nil {
				a, _ := v.Auction(id)
				h.onBidChange(id, &a, bidder, before, now)
			}
		},
		Grant: func(id market.ID, consumer uint64, before, now *market.Grant) {
			objectID := func(*market.Grant) market.ID { return id }
			holder := func(*market.Grant) uint64 { return consumer }
			reindex(x.Granted, keyOf(before, objectID), keyOf(now, objectID), consumer, cmp.Compare[uint64])
			reindex(x.Held, keyOf(before, holder), keyOf(now, holder), id, compareID)
			if now == nil || before != nil && before.End == now.End {
				return
			}
			x.timers.push(timer{dueAt: now.End, object: id, consumer: consumer})
			// A sale of the device has shortened the grant. No event is needed here, because the timer that was just pushed
			// fires at once.
			if before != nil && now.End < before.End {
				return
			}
			e := Event{Type: AccessGranted, Account: consumer, Device: id, Object: now.Ref, Until: now.End}
			if now.Purchase {
				e.Type = AccessBought
				if h != nil {
					e.Amount = h.paidAmount
				}
				if t, ok := v.Topic(id); ok {
					e.Device, e.Object = t.Device, id
				}
			}
			if d, ok := v.Device(e.Device); ok {
				e.Counterparty = d.Owner
			}
			h.add(e)
		},
		Topic: func(id market.ID, before, now *market.Topic) {
			device := func(t *market.Topic) market.ID { return t.Device }
			reindex(x.Topics, keyOf(before, device), keyOf(now, device), id, compareID)
			switch was, free := before != nil && before.Kind == market.Public, now != nil && now.Kind == market.Public; {
			case free && !was:
				x.Free = insert(x.Free, id, compareID)
				x.Freed++
			case was && !free:
				x.Free = remove(x.Free, id, compareID)
				x.Freed++
			}
			switch {
			case now == nil:
			case now.Suspended != 0, now.Kind == market.Live && now.UnitPrice == market.NotForSale:
				d, _ := v.Device(now.Device)
				h.add(Event{Type: TopicSuspended, Account: d.Owner, Device: now.Device, Object: id})
			default:
				h.add(Event{Type: TopicOffered, Device: now.Device, Object: id, Amount: now.UnitPrice})
			}
		},
		Service: func(id market.ID, before, now *market.Service) {
			client := func(s *market.Service) uint64 { return s.Client }
			reindex(x.Posted, keyOf(before, client), keyOf(now, client), id, compareID)
			reindex(x.Wanted, specHashUnlessEnded(before), specHashUnlessEnded(now), id, compareID)
			x.Services = updateList(x.Services, before, now, id)
			v.recordStandings(id, now)
			if now != nil {
				h.onServiceChange(id, before, now)
			}
		},
		Offer: func(id market.ID, provider uint64, before, now *market.Offer) {
			serviceID := func(*market.Offer) market.ID { return id }
			reindex(x.Providers, keyOf(before, serviceID), keyOf(now, serviceID), provider, cmp.Compare[uint64])
			reindex(x.Offered, offeredDevice(before), offeredDevice(now), OfferKey{id, provider}, compareOffer)
			v.recordStanding(id, provider)
			switch {
			case now == nil:
			case before == nil || before.Price != now.Price, before.State == market.OfferLeaving && now.State != before.State:
				h.add(Event{Type: OfferMade, Account: provider, Object: id, Amount: now.Price})
			case before.State != market.OfferLeaving && now.State == market.OfferLeaving:
				h.add(Event{
					Type: OfferWithdrawn, Account: provider, Object: id, Until: now.UnlockAt,
					OfferEnd: v.offerEndReason(id, provider, now), Slashed: now.Lost,
				})
			}
		},
		Judgement: func(id market.ID, epoch uint32, before, now *market.Judgement) {
			if now != nil && now.State == market.JudgementSettled && (before == nil || before.State != market.JudgementSettled) {
				s, _ := v.Service(id)
				h.add(Event{
					Type: VerdictGiven, Account: now.Provider, Counterparty: s.Client, Object: id,
					Amount: now.Price, Slashed: now.Slashed, Epoch: epoch, Verdict: now.Verdict,
				})
			}
		},
		Channel: func(id market.ID, before, now *market.Channel) {
			payer := func(c *market.Channel) uint64 { return c.Payer }
			payee := func(c *market.Channel) uint64 { return c.Payee }
			reindex(x.Channels, keyOf(before, payer), keyOf(now, payer), id, compareID)
			reindex(x.Channels, keyOf(before, payee), keyOf(now, payee), id, compareID)
			reindex(x.Channels, payeeOwner(before), payeeOwner(now), id, compareID)
			if now != nil {
				h.onChannelChange(id, before, now)
			}
		},
	}, h)
}
