// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/internal/base/arith"
	"github.com/edgebft/edgebft/workloads/market"
)

// The default limits of providers and voters.
const (
	defaultStakeMultiple = 5 // the total stake, as a multiple of the stake for one service
	defaultMinDelay      = 500 * time.Millisecond
	defaultMinInterval   = 500 * time.Millisecond
	defaultMaxUptimeBps  = 9900
	// maxOffers is the maximum number of offers per provider. It bounds the load from services that require no stake.
	maxOffers = 64
	// maxExpectedBadSamplesBps limits a provider's risk in a service that is verified by sampling. It is the highest
	// acceptable expected number of bad samples per epoch, in units of 1/10,000. The default sample size and uptime give
	// exactly this value.
	maxExpectedBadSamplesBps = sampleSize * (fullQualityBps - defaultMaxUptimeBps)
	// finesCoveredByStake is the number of fines that an offer's stake should cover, even if the client requires less
	// stake.
	finesCoveredByStake = 5
	// pricingUnitMS is one hour, the period for which Service.HoldRate is charged. If a service hires the provider's
	// device and has longer epochs, Provider.Price also applies per hour instead of per epoch, unless PricePer is set.
	pricingUnitMS = 3_600_000
)

// saturatingMul multiplies, and saturates on overflow.
func saturatingMul(a, b uint64) uint64 { return arith.MulDivUp(a, b, 1) }

// unverifiableReason returns why a service cannot be verified reliably, or "". In such a service, even a correct
// provider or voter could lose stake, regardless of its configured limits. Service.Post does not create such terms for
// cameras, but the ledger accepts them.
func (s *service) unverifiableReason() string {
	switch epoch := time.Duration(s.EpochMS) * time.Millisecond; {
	case epoch < time.Second, s.Resolution != 0 && (epoch < minCameraEpoch || uint64(s.EpochMS/4) < s.frameIntervalMS()):
		return fmt.Sprintf("an epoch of %v is too short to verify", epoch)
	case s.mechanism() == market.Voting && s.Quorum == 0 && s.Trust < trustMajorityVote:
		return "the first vote would decide each epoch"
	}
	return ""
}

// delayDeclineReason returns a reason to decline the service if it requires a frame delay below limit, and otherwise
// "". A limit of 0 means defaultMinDelay.
func (s *service) delayDeclineReason(limit time.Duration) string {
	delay, limit := time.Duration(s.DelayMS)*time.Millisecond, cmp.Or(limit, defaultMinDelay)
	if delay == 0 || delay >= limit {
		return ""
	}
	return fmt.Sprintf("the required delay of %v is below --min-delay %v", delay, limit)
}

// maxServiceStake returns the maximum amount that the provider stakes for one service.
func (p *Provider) maxServiceStake() uint64 { return cmp.Or(p.Stake, saturatingMul(p.Price, 10)) }

// stakeLimit returns the maximum stake for a service. It is like maxServiceStake, but has a lower default for epochs
// that are shorter than PricePer.
func (p *Provider) stakeLimit(s *service) uint64 {
	return cmp.Or(p.Stake, saturatingMul(min(p.Price, p.priceFor(s)), 10))
}

func (p *Provider) maxTotalStake() uint64 {
	return cmp.Or(p.MaxStake, saturatingMul(p.maxServiceStake(), defaultStakeMultiple))
}

// postedSinceVersion7 reports whether a service was posted under rules version 7 or later.
func (s *service) postedSinceVersion7() bool { return s.Posted != 0 || s.HoldRate != 0 }

// stakeFor returns the stake to offer for a service. It may exceed the client's minimum, because the ledger prefers
// offers whose stake covers the service's fines.
func (p *Provider) stakeFor(s *service) uint64 {
	return max(p.Stake, s.MinStake, min(s.totalFine(finesCoveredByStake), p.stakeLimit(s)))
}

// totalFine returns the total fine for n epochs. The fine for one epoch is HoldRate times the epoch's length in hours,
// rounded up to whole hours.
func (s *service) totalFine(n uint64) uint64 {
	return saturatingMul(s.HoldRate, n*arith.MulDivUp(1, uint64(s.EpochMS), pricingUnitMS))
}

// priceFor returns the price of one epoch of a service, rounded up.
func (p *Provider) priceFor(s *service) uint64 {
	per, epoch := uint64(p.PricePer.Milliseconds()), uint64(s.EpochMS)
	if per == 0 && (!s.Hire || epoch <= pricingUnitMS) {
		return p.Price
	}
	return arith.MulDivUp(p.Price, epoch, cmp.Or(per, pricingUnitMS))
}

// declineReason returns why the provider declines a service's terms, or "".
func (p *Provider) declineReason(s *service) string {
	interval, uptime := cmp.Or(p.MinInterval, min(p.Pause, defaultMinInterval)), cmp.Or(p.MaxUptime, defaultMaxUptimeBps)
	switch {
	case p.Auditor != 0 && s.Auditor != p.Auditor:
		return fmt.Sprintf("the service does not name the required auditor, account %d", p.Auditor)
	case s.Resolution > p.Resolution:
		return fmt.Sprintf("the client requires a higher resolution, %dp", s.Resolution)
	case s.MinStake > p.stakeLimit(s):
		return fmt.Sprintf("the client requires a higher stake, %d; --stake allows %d", s.MinStake, p.stakeLimit(s))
	case s.PriceMax < p.priceFor(s):
		return fmt.Sprintf("the client's maximum price is too low: %d, for an epoch that costs %d", s.PriceMax, p.priceFor(s))
	case s.mechanism() == market.Sampling && uint64(s.SampleK)*uint64(fullQualityBps-uptime) > maxExpectedBadSamplesBps &&
		s.SampleK > sampleSize:
		return fmt.Sprintf("%d samples per epoch require more than --max-uptime %s", s.SampleK, formatPercent(uptime))
	case cmp.Or(s.IntervalMS, defaultSlotMS) < uint64(interval.Milliseconds()):
		return fmt.Sprintf("the required interval is below --min-interval %v", interval)
	case s.UptimeBps > uptime && s.mechanism() != market.Sampling:
		return fmt.Sprintf("the required uptime of %s exceeds --max-uptime %s", formatPercent(s.UptimeBps), formatPercent(uptime))
	}
	reason := cmp.Or(s.delayDeclineReason(p.MinDelay), s.unverifiableReason())
	if reason == "" && s.hiresSensor() {
		return s.unauditableReason()
	}
	return reason
}

// stakeLimitDeclineReason returns why the account cannot lock more stake, or "". The stake of an ended offer, including
// any slashed part, counts towards the limit until it unlocks. Otherwise a series of short services could drain the
// account through slashes.
func (p *Provider) stakeLimitDeclineReason(offers map[id]offer, more, funds uint64) string {
	var locked, standing uint64
	for _, o := range offers {
		if locked += o.stakeLostOrAtRisk(); o.State != "leaving" {
			standing++
		}
	}
	switch limit := p.maxTotalStake(); {
	case more > limit-min(limit, locked):
		return fmt.Sprintf("%d tokens are locked in offers, and %d more would exceed --max-stake %d", locked, more, limit)
	case more > funds:
		return fmt.Sprintf("the stake is missing: the offer needs %d tokens, and the account has %d", more, funds)
	case standing >= maxOffers:
		return fmt.Sprintf("a provider keeps at most %d offers", maxOffers)
	}
	return ""
}

// feeReserve returns the balance that a new offer must not use as stake. It pays the fees of the deposit, of the offer,
// and of a notice for each offer. A provider that cannot give notice is slashed when its source fails.
func (w *provider) feeReserve(offers map[id]offer) uint64 {
	transactions := uint64(3)
	for _, o := range offers {
		if o.State != "leaving" {
			transactions++
		}
	}
	return transactions * uint64(w.account.Fee())
}

func feeShortage(need, balance uint64) string {
	return fmt.Sprintf("the transaction fees need a balance of %d, and the account has %d", need, balance)
}

// stakeLostOrAtRisk returns the stake that an offer has lost or can still lose.
func (o *offer) stakeLostOrAtRisk() uint64 {
	if o.Penalised {
		return o.Lost
	}
	return o.Stake + o.Lost
}

// ownOffers returns all offers of the account, by service.
func (w *provider) ownOffers(ctx context.Context, list []service) (map[id]offer, error) {
	offers := make(map[id]offer)
	path := fmt.Sprintf("/v1/accounts/%d/offers?limit=500", w.account.Number)
	found, _, err := fetchList(ctx, w.party, path, func(o *offer) string {
		if o.State == "" {
			return ""
		}
		return fmt.Sprintf("/v1/services/%x/offers/%d", o.Service, w.account.Number)
	})
	for _, o := range found {
		offers[o.Service] = o
	}
	if !isNotFound(err) {
		return offers, err
	}
	for i := range list { // a portal of an earlier release cannot list an account's offers
		if o, err := w.fetchOffer(ctx, &list[i], w.account.Number); err != nil {
			return nil, err
		} else if o.State != "" {
			offers[o.Service] = o
		}
	}
	return offers, nil
}
