// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// refreshOffers updates the set of services in which the account is the active provider, and makes the missing offers.
func (w *provider) refreshOffers(ctx context.Context) (applied uint64, err error) {
	for sent := true; sent; { // repeat after each transaction, because the account may have become active meanwhile
		list, at, err := w.fetchServices(ctx)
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
		w.otherCameraServices = make(map[market.ID]bool)
		for service, o := range offers {
			w.otherCameraServices[market.ID(service)] = o.Device != id{} && o.Device != id(w.device)
		}
		list = slices.DeleteFunc(list, func(s service) bool { return w.otherCameraServices[market.ID(s.Service)] })
		w.recordOwnFailures(list, offers)
		w.updateProvidedServices(list, offers)
		slices.SortStableFunc(list, func(a, b service) int { return cmp.Compare(a.offerNeededAt(), b.offerNeededAt()) })
		sent, w.awaitsStakeUnlock, w.payHistory.isCurrent = false, false, false
		w.expireAccounts()
		for i := 0; i < len(list) && !sent; i++ {
			if sent, err = w.leaveIfUnfit(ctx, &list[i], offers); err != nil {
				return 0, err
			}
		}
		for i := 0; i < len(list) && !sent && !w.awaitsStakeUnlock; i++ {
			if sent, err = w.makeOffer(ctx, &list[i], list, offers); err != nil {
				return 0, err
			}
		}
	}
	return applied, nil
}

// refreshIfSelected calls refreshOffers if the ledger has selected a waiting offer.
func (w *provider) refreshIfSelected(ctx context.Context) error {
	if len(w.waitingOffers) == 0 {
		return nil
	}
	offers, err := w.ownOffers(ctx, nil)
	if err == nil && slices.ContainsFunc(w.waitingOffers, func(key id) bool { return offers[key].State == "active" }) {
		_, err = w.refreshOffers(ctx)
	}
	return err
}

func (w *provider) updateProvidedServices(list []service, offers map[id]offer) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.waitingOffers = nil
	mine, current := make(map[market.ID]*providedService), make(map[id]bool)
	for i := range list {
		s, key := &list[i], market.ID(list[i].Service)
		if current[s.Service] = true; w.servesCameras {
			s.IntervalMS = s.frameIntervalMS()
		}
		state := offers[s.Service].State
		standing := state != "" && state != "leaving"
		if standing && !w.hasOffered() {
			close(w.firstOfferMade)
		}
		if s.Active != w.account.Number {
			if standing {
				w.waitingOffers = append(w.waitingOffers, s.Service)
			}
			continue
		}
		if s.countsUnpaidTime() && w.Auditor == 0 {
			w.payHistory.track(s)
		}
		if mine[key] = w.providedServices[key]; mine[key] == nil {
			mine[key] = &providedService{service: *s}
			w.log.With(s.auditAttrs()...).Info("this account is now the active provider",
				"service", fmt.Sprintf("%x", key), "epoch", s.Epoch)
		}
		mine[key].Epochs = s.Epochs // a termination notice lowers the number of epochs

		if t := mine[key]; t.Epoch > s.Epoch+1 { // the clock ran ahead during an outage
			t.Epoch, t.NextEdge = s.Epoch+1, s.NextEdge+uint64(s.EpochMS)
		}
	}
	for key := range w.providedServices {
		if mine[key] == nil {
			w.log.Info("this account is no longer the active provider", "service", fmt.Sprintf("%x", key))
		}
	}
	w.providedServices = mine
	maps.DeleteFunc(w.offerSentOrEnded, func(key id, _ bool) bool { return !current[key] })
	maps.DeleteFunc(w.auditorByService, func(key id, _ uint64) bool { return offers[key].Lost == 0 })
	maps.DeleteFunc(w.leftAsUnfit, func(key id, _ bool) bool { return !current[key] })
	maps.DeleteFunc(w.offerRetries, func(key id, _ offerRetry) bool { return !current[key] })
}

// offerRetry schedules a new offer for a service whose epochs went unpaid. The delay doubles each time, so a client
// gains little by not paying.
type offerRetry struct {
	dueEpoch, delayEpochs uint64
	// announced is true if the planned retry was logged. If the provider then makes no offer after all, it must log the
	// reason too.
	announced bool
}

// initialRetryDelayEpochs is the initial delay of an offerRetry, in epochs.
const initialRetryDelayEpochs = 8

// wantsOffer reports whether the account should make an offer for a service, or update its offer's price. o is the
// existing offer, or the zero value.
func (w *provider) wantsOffer(s *service, o *offer) bool {
	price := o.Price
	if o.Repriced {
		price = o.NextPrice
	}
	r, standing := w.offerRetries[s.Service], o.State != "" && o.State != "leaving"
	// Check the last two verdicts, because a provider that was replaced for a failure may still pass its final epoch.
	replaced := slices.Contains(o.Verdicts[:min(len(o.Verdicts), 2)], "fail") && s.Device == id{}
	switch _, known := w.offerSentOrEnded[s.Service]; {
	case standing:
		r.dueEpoch = 0
		if o.Notice || price == w.priceFor(s) {
			w.offerSentOrEnded[s.Service] = true
		}
	case w.leftAsUnfit[s.Service]:
		delete(w.leftAsUnfit, s.Service)
		w.offerSentOrEnded[s.Service], r.announced = false, true
	case r.dueEpoch == 0 && o.Unpaid != 0 && !o.Notice && !replaced:
		r.delayEpochs, r.announced = max(2*r.delayEpochs, initialRetryDelayEpochs), true
		r.dueEpoch, w.offerSentOrEnded[s.Service] = uint64(s.Epoch)+r.delayEpochs, true
		w.log.Warn("the offer has ended because its epochs went unpaid", "service", fmt.Sprintf("%x", s.Service),
			"next_offer_in_epoch", r.dueEpoch)
	case r.dueEpoch != 0 && r.dueEpoch <= uint64(s.Epoch):
		r.dueEpoch, w.offerSentOrEnded[s.Service] = uint64(s.Epoch)+r.delayEpochs, false
	case o.State == "leaving" && (!known || !s.postedSinceVersion7()):
		w.offerSentOrEnded[s.Service] = true
	}
	w.offerRetries[s.Service] = r
	return !w.offerSentOrEnded[s.Service] && (!o.Notice || o.Penalised) && !s.Notice && s.Epoch != s.Epochs
}

// loggerWithTerms returns a logger with the terms that an offer accepts.
func (w *provider) loggerWithTerms(s *service) *slog.Logger {
	log := w.log.With("service", fmt.Sprintf("%x", s.Service)).With(s.auditAttrs()...)
	if w.servesCameras {
		log = log.With("resolution", s.Resolution, "delay_ms", s.DelayMS, "uptime_bps", s.UptimeBps, "method", s.Mechanism)
	} else {
		log = log.With("uptime_bps", s.UptimeBps)
	}
	if s.Quorum != 0 {
		log = log.With("quorum", s.Quorum)
	}
	return log.With("epoch_length", formatPeriod(uint64(s.EpochMS)))
}

// makeOffer makes an offer for a service or changes its price, and reports whether it sent a transaction.
func (w *provider) makeOffer(ctx context.Context, s *service, list []service, offers map[id]offer) (sent bool, err error) {
	o, source := offers[s.Service], w.arrivalsFor(s)
	if !w.wantsOffer(s, &o) || source != nil && !source.hasEnoughSamples() {
		return false, nil
	}
	p := &market.ProviderOffer{
		Service: market.ID(s.Service), Price: w.priceFor(s), Stake: max(w.stakeFor(s), o.Stake),
		Q: max(s.QMin, s.UptimeBps), TTLEpochs: s.Epochs,
	}
	if s.Hire {
		p.Device = w.device
	}
	var self account
	more, reason := p.Stake-o.Stake, ""
	// Check the risk only for a new offer or a higher stake. A change of price alone adds no risk.
	if more > 0 || o.State == "" || o.State == "leaving" {
		if reason = w.declineReason(s); reason == "" && source != nil {
			reason = source.declineReason(s)
		}
		if reason == "" {
			reason, err = w.auditorDeclineReason(ctx, s, offers)
		}
		if reason == "" && err == nil {
			self, err = w.accounts.read(ctx, w.party, w.account.Number)
			// risk is the stake that this offer newly puts at risk. It can exceed the newly locked stake, because stake that
			// is still locked from the earlier offer may be put at risk again.
			risk := p.Stake + o.Lost - o.stakeLostOrAtRisk()
			reserve := w.feeReserve(offers)
			funds := self.FreeStake + self.Balance - min(self.Balance, reserve) + risk - more
			if self.Balance < reserve {
				reason = feeShortage(reserve, self.Balance)
			} else if reason = w.stakeLimitDeclineReason(offers, risk, funds); reason != "" && err == nil {
				sent, err = w.withdrawWaitingOffer(ctx, s, list, offers, risk, funds)
			}
		}
		if sent || err != nil || w.awaitsStakeUnlock {
			return sent, err
		}
	}
	_, logged := w.offerSentOrEnded[s.Service]
	if r := w.offerRetries[s.Service]; r.announced {
		logged, r.announced = false, false
		w.offerRetries[s.Service] = r
	}
	if w.offerSentOrEnded[s.Service] = reason == ""; reason != "" {
		if !logged {
			w.loggerWithTerms(s).Warn("no offer: " + reason)
		}
		return false, nil
	}
	err = w.sendOffer(ctx, s, p, more-min(more, self.FreeStake))
	return w.offerSentOrEnded[s.Service], err
}

// sendOffer deposits any stake that the account lacks, and then submits the offer. If the ledger has no room for the
// offer, the next refresh tries again.
func (w *provider) sendOffer(ctx context.Context, s *service, p *market.ProviderOffer, missing uint64) error {
	log := w.loggerWithTerms(s)
	if s.IntervalMS > uint64(s.EpochMS) {
		log.Warn("the interval exceeds the epoch, so epochs without a reading may be unverified and unpaid")
	}
	if p.Stake < s.totalFine(2) {
		log.Warn("the offer waits behind all that can pay two fines; raise --stake", "needed", s.totalFine(2))
	}
	if missing > 0 {
		if _, err := w.account.Send(ctx, &market.StakeDeposit{Amount: missing}); err != nil {
			return logRejection(log, "no offer: the stake is missing", err)
		}
	}
	if _, err := w.account.Send(ctx, p); err != nil {
		if rejectedWith(err, market.ErrStateFull, market.ErrShareFull) {
			w.offerSentOrEnded[s.Service] = false
		}
		return logRejection(log, "no offer", err)
	}
	log.Info("offered", "price", p.Price, "stake", p.Stake)
	return nil
}
