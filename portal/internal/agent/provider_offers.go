// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// survey updates the account's turns and makes the missing offers.
func (w *provider) survey(ctx context.Context) (applied uint64, err error) {
	for sent := true; sent; { // a transaction takes time, in which a turn may begin
		list, at, err := w.services(ctx)
		if err != nil {
			return 0, err
		}
		offers, err := w.ownOffers(ctx, list)
		if err != nil {
			return 0, err
		}
		if applied == 0 {
			applied = at
		}
		w.foreign = make(map[market.ID]bool)
		for service, o := range offers {
			w.foreign[market.ID(service)] = o.Device != id{} && o.Device != id(w.device)
		}
		list = slices.DeleteFunc(list, func(s service) bool { return w.foreign[market.ID(s.Service)] })
		w.updateTurns(list, offers)
		sent = false
		for i := 0; i < len(list) && !sent; i++ {
			if sent, err = w.offer(ctx, &list[i], offers); err != nil {
				return 0, err
			}
		}
	}
	return applied, nil
}

func (w *provider) updateTurns(list []service, offers map[id]offer) {
	w.mu.Lock()
	defer w.mu.Unlock()
	mine, current := make(map[market.ID]*turn), make(map[id]bool)
	for i := range list {
		s, key := &list[i], market.ID(list[i].Service)
		if current[s.Service] = true; w.cameras {
			s.IntervalMS = s.frameInterval()
		}
		if state := offers[s.Service].State; state != "" && state != "leaving" && !w.offering() {
			close(w.engaged)
		}
		if s.Active != w.account.Number {
			continue
		}
		if mine[key] = w.turns[key]; mine[key] == nil {
			mine[key] = &turn{service: *s}
			w.log.With(s.auditAttrs()...).Info("this account is now the active provider",
				"service", fmt.Sprintf("%x", key), "epoch", s.Epoch)
		}
		mine[key].Epochs = s.Epochs // a notice lowers it

		if t := mine[key]; t.Epoch > s.Epoch+1 { // the clock ran ahead during an outage
			t.Epoch, t.NextEdge = s.Epoch+1, s.NextEdge+uint64(s.EpochMS)
		}
	}
	for key := range w.turns {
		if mine[key] == nil {
			w.log.Info("this account is no longer the active provider", "service", fmt.Sprintf("%x", key))
		}
	}
	w.turns = mine
	maps.DeleteFunc(w.closed, func(key id, _ bool) bool { return !current[key] })
}

// offer makes an offer for a service or changes its price, and reports whether it sent a transaction.
func (w *provider) offer(ctx context.Context, s *service, offers map[id]offer) (sent bool, err error) {
	o, exists := offers[s.Service]
	if o.Repriced {
		o.Price = o.NextPrice
	}
	if o.State == "leaving" || o.Notice {
		w.closed[s.Service] = true
	}
	closed, logged := w.closed[s.Service]
	if closed || exists && o.Price == w.Price || s.Notice || s.Epoch == s.Epochs {
		return false, nil
	}
	log := w.log.With("service", fmt.Sprintf("%x", s.Service)).With(s.auditAttrs()...)
	if w.cameras {
		log = log.With("resolution", s.Resolution, "delay_ms", s.DelayMS, "uptime_bps", s.UptimeBps, "method", s.Mechanism)
	}
	p := &market.ProviderOffer{
		Service: market.ID(s.Service), Price: w.Price, Stake: max(w.Stake, s.MinStake, o.Stake),
		Q: max(s.QMin, s.UptimeBps), TTLEpochs: s.Epochs,
	}
	if s.Hire {
		p.Device = w.device
	}
	reason := w.objection(s)
	if reason == "" || exists && p.Stake == o.Stake { // a new price alone adds no risk
		reason = w.overLimit(offers, p.Stake-o.Stake)
	}
	if w.closed[s.Service] = reason == ""; reason != "" {
		if !logged {
			log.Warn("no offer: " + reason)
		}
		return false, nil
	}
	if s.IntervalMS > uint64(s.EpochMS) {
		log.Warn("the interval exceeds the epoch, so epochs without a reading may be unverified and unpaid")
	}
	self, err := w.read(ctx, w.account.Number)
	if err != nil {
		return false, err
	}
	if need := p.Stake - o.Stake; need > self.FreeStake {
		if _, err = w.account.Send(ctx, &market.StakeDeposit{Amount: need - self.FreeStake}); err != nil {
			return true, refusal(log, "no offer: the stake is missing", err)
		}
	}
	if _, err = w.account.Send(ctx, p); err != nil {
		return true, refusal(log, "no offer", err)
	}
	log.Info("offered", "price", w.Price, "stake", p.Stake)
	return true, nil
}
