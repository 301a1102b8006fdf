// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/workloads/market"
)

// The default limits of providers and voters.
const (
	defaultStakes      = 5 // the total stake, as a multiple of the stake for one service
	defaultMinDelay    = 500 * time.Millisecond
	defaultMinInterval = 500 * time.Millisecond
	defaultMaxUptime   = 9900
	// maxOffers bounds a provider's load from services that require no stake.
	maxOffers = 64
)

// times multiplies, and saturates on overflow.
func times(a, b uint64) uint64 { return prorate(a, b, 1) }

// unverifiable returns why a correct provider or voter could lose stake in a service whatever its limits, or "".
// Service.Post does not create such terms for cameras, but the ledger accepts them.
func (s *service) unverifiable() string {
	switch epoch := time.Duration(s.EpochMS) * time.Millisecond; {
	case epoch < time.Second, s.Resolution != 0 && (epoch < minCameraEpoch || uint64(s.EpochMS/4) < s.frameInterval()):
		return fmt.Sprintf("an epoch of %v is too short to verify", epoch)
	case s.mechanism() == market.Voting && s.Quorum == 0 && s.Trust < majorityTrust:
		return "the first vote would decide each epoch"
	}
	return ""
}

// delayBelow describes a required delay that is below a limit (0: the default), and otherwise returns "".
func (s *service) delayBelow(limit time.Duration) string {
	delay, limit := time.Duration(s.DelayMS)*time.Millisecond, cmp.Or(limit, defaultMinDelay)
	if delay == 0 || delay >= limit {
		return ""
	}
	return fmt.Sprintf("the required delay of %v is below --min-delay %v", delay, limit)
}

// maxServiceStake is the most that the provider stakes for one service.
func (p *Provider) maxServiceStake() uint64 { return cmp.Or(p.Stake, times(p.Price, 10)) }

// objection returns why the provider declines a service's terms, or "".
func (p *Provider) objection(s *service) string {
	interval, uptime := cmp.Or(p.MinInterval, min(p.Pause, defaultMinInterval)), cmp.Or(p.MaxUptime, defaultMaxUptime)
	switch {
	case p.Auditor != 0 && s.Auditor != p.Auditor:
		return fmt.Sprintf("the service does not name the required auditor, account %d", p.Auditor)
	case s.Resolution > p.Resolution:
		return fmt.Sprintf("the client requires a higher resolution, %dp", s.Resolution)
	case s.MinStake > p.maxServiceStake():
		return fmt.Sprintf("the client requires a higher stake, %d; --stake allows %d", s.MinStake, p.maxServiceStake())
	case s.PriceMax < p.Price:
		return fmt.Sprintf("the client's maximum price is too low: %d", s.PriceMax)
	case cmp.Or(s.IntervalMS, defaultSlotMS) < uint64(interval.Milliseconds()):
		return fmt.Sprintf("the required interval is below --min-interval %v", interval)
	case s.UptimeBps > uptime && s.mechanism() != market.Sampling:
		return fmt.Sprintf("the required uptime of %s exceeds --max-uptime %s", percent(s.UptimeBps), percent(uptime))
	}
	return cmp.Or(s.delayBelow(p.MinDelay), s.unverifiable())
}

// overLimit returns why the account cannot lock more stake, or "". Offers that have ended count until their stake
// unlocks, so a series of short services cannot drain the account either.
func (p *Provider) overLimit(offers map[id]offer, more uint64) string {
	var locked, standing uint64
	for _, o := range offers {
		if locked += o.Stake; o.State != "leaving" {
			standing++
		}
	}
	switch limit := cmp.Or(p.MaxStake, times(p.maxServiceStake(), defaultStakes)); {
	case more > limit-min(limit, locked):
		return fmt.Sprintf("%d tokens are locked in offers, and %d more would exceed --max-stake %d", locked, more, limit)
	case standing >= maxOffers:
		return fmt.Sprintf("a provider keeps at most %d offers", maxOffers)
	}
	return ""
}

// ownOffers returns all offers of the account, by service.
func (w *provider) ownOffers(ctx context.Context, list []service) (map[id]offer, error) {
	offers := make(map[id]offer)
	path := fmt.Sprintf("/v1/accounts/%d/offers?limit=500", w.account.Number)
	if _, err := all(ctx, w.client, path, func(o offer) { offers[o.Service] = o }); !absent(err) {
		return offers, err
	}
	for i := range list { // the portal of an earlier release
		if o, err := w.offerOf(ctx, &list[i], w.account.Number); err != nil {
			return nil, err
		} else if o.State != "" {
			offers[o.Service] = o
		}
	}
	return offers, nil
}
