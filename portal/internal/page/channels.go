// SPDX-License-Identifier: Apache-2.0

package page

import (
	"bytes"
	"cmp"
	"maps"
	"net/http"
	"slices"

	"github.com/edgebft/edgebft/portal/internal/devicerelay"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/plain"
	"github.com/edgebft/edgebft/workloads/market"
)

// maxRecentChannels limits the channels shown without an account filter.
const maxRecentChannels = 6

type channelsView struct {
	*sectorPageContext
	Offers   tablePage[readingOffer]
	Calls    tablePage[callOffer]
	Channels tablePage[*channelCard]
}

type readingOffer struct {
	devicerelay.Offer
	Title string
}

type channelCard struct {
	market.Channel
	ID     market.ID
	Status string
	Seller *titledDevice // nil unless the payee is a device
	// Direct is true if the seller also accepts payment promises directly from payers, in which case no portal sees them.
	Direct bool
	// CallPrices summarises the seller's current prices. It is empty unless the channel can pay only for calls.
	CallPrices string
	// Promises holds the channel's latest payment promises that passed through this portal, newest first.
	Promises []devicerelay.Payment
	// Steps lists the changes to the channel's ledger record.
	Steps []channelStep
}

type channelStep struct {
	Name, Effect string
	Applied      uint64 // 0 once the event is pruned
}

func (s *server) serveChannels(w http.ResponseWriter, r *http.Request) {
	x := channelsView{sectorPageContext: &sectorPageContext{Path: r.URL.Path, query: r.URL.Query()}}
	devices := cmp.Or(s.options.Relay, new(devicerelay.Relay))
	offers, traffic := devices.Offers(), devices.Traffic()
	events := s.ledger.Recent(1000, func(e *ledger.Event) bool {
		return e.Type == ledger.ChannelOpened || e.Type == ledger.ChannelSettling || e.Type == ledger.ChannelClosed
	})
	active := make(map[market.ID]int64) // Unix ms
	for id, t := range traffic {
		active[id] = t[0].Time.UnixMilli()
	}
	for _, e := range events {
		active[e.Object] = max(active[e.Object], s.displayTime(e.Time).at.UnixMilli())
	}
	var missing string
	s.ledger.View(func(v *ledger.View) {
		if missing = s.parseScope(v, x.sectorPageContext); missing != "" {
			return
		}
		offers = slices.DeleteFunc(offers, func(o devicerelay.Offer) bool {
			d, _ := v.Device(o.Device)
			return d.Revoked
		})
		calls := slices.DeleteFunc(slices.Clone(offers), func(o devicerelay.Offer) bool { return !o.Calls })
		x.Calls = paginate(x.sectorPageContext, "calls", calls, nil, func(o devicerelay.Offer) callOffer {
			return s.callOffer(v, r, o.Device, maxRoutesInSummary)
		})
		offers = slices.DeleteFunc(offers, func(o devicerelay.Offer) bool { return o.Price == 0 })
		x.Offers = paginate(x.sectorPageContext, "offers", offers, nil, func(o devicerelay.Offer) readingOffer {
			return readingOffer{o, s.titledDevice(v, o.Device).Title}
		})
		ids := v.Channels[x.Account]
		if x.Account == 0 {
			ids = latestChannels(v, active)
		}
		x.Channels = paginate(x.sectorPageContext, "channels", ids, func(id market.ID) uint64 {
			if c, _ := v.Channel(id); c.State != market.ChannelClosed {
				return activeFirstRank(true, c.Payer) // sort by payer, so that new payments do not reorder the list
			}
			return activeFirstRank(false, uint64(max(0, active[id])))
		}, func(id market.ID) *channelCard { return s.channelCard(v, id, traffic[id], events) })
	})
	if missing != "" {
		s.notFound(w, r, missing)
		return
	}
	s.render(w, r, http.StatusOK, "channels", "Payment channels", "1s", x)
}

// latestChannels returns the most recently active channels, sorted by ID.
func latestChannels(v *ledger.View, active map[market.ID]int64) []market.ID {
	ids := slices.DeleteFunc(slices.Collect(maps.Keys(active)), func(id market.ID) bool {
		_, ok := v.Channel(id)
		return !ok
	})
	byID := func(a, b market.ID) int { return bytes.Compare(a[:], b[:]) }
	slices.SortFunc(ids, func(a, b market.ID) int { return cmp.Or(cmp.Compare(active[b], active[a]), byID(a, b)) })
	return slices.SortedFunc(slices.Values(ids[:min(len(ids), maxRecentChannels)]), byID)
}

func (s *server) channelCard(v *ledger.View, id market.ID, t devicerelay.Traffic, events []ledger.Event) *channelCard {
	c := &channelCard{ID: id, Promises: slices.DeleteFunc(t[:], func(p devicerelay.Payment) bool { return p.Cum == 0 })}
	c.Channel, _ = v.Channel(id)
	c.Status = plain.Name(c.State)
	payee, _ := v.Account(c.Payee)
	if device, ok := v.DeviceOf(payee.Key); ok {
		c.Seller = new(s.titledDevice(v, device))
		d, _ := v.Device(device)
		l := s.listingOf(d.TDHash)
		c.Direct = l.Address != "" || len(l.Routes) > 0
		if x := s.deviceOf(v, device, &d); x.CallsOnly && firstPaidPath(l.Routes) != "" {
			c.CallPrices = x.CallPrices
		}
	}
	applied := make(map[string]uint64)
	for _, e := range slices.Backward(events) {
		if e.Object != id {
			continue
		}
		applied[e.Type] = e.Applied
		if e.Type == ledger.ChannelOpened {
			c.Steps = append(c.Steps, channelStep{"Deposit raised", formatTokens(e.Amount) + " locked", e.Applied})
		}
	}
	if len(c.Steps) == 0 {
		c.Steps = []channelStep{{Effect: formatTokens(c.Deposit) + " locked"}}
	}
	c.Steps[0].Name = "Opened"
	if c.Until != 0 {
		c.Steps = append(c.Steps, channelStep{"Settlement started", "for final claims", applied[ledger.ChannelSettling]})
	}
	if c.State == market.ChannelClosed {
		name := "Claimed"
		if c.Paid == 0 {
			name = "Closed"
		}
		effect := groupDigits(c.Paid) + " paid, " + groupDigits(c.Deposit-c.Paid) + " refunded"
		c.Steps = append(c.Steps, channelStep{name, effect, applied[ledger.ChannelClosed]})
	}
	return c
}
