// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"

	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/portal/internal/feelimit"
	"github.com/edgebft/edgebft/portal/internal/lastseen"
	"github.com/edgebft/edgebft/workloads/market"
)

// This file keeps a device from accepting promises that it cannot claim. Each claim costs a transaction fee, and the
// payments go to the owner, so the device's account can run empty. The device therefore reserves one fee per channel.

// claimFee returns the ledger's current fee for a claim.
func (s *seller) claimFee(ctx context.Context) uint32 {
	self, _ := s.ledgerView.Self(ctx) // a revoked device still claims
	return self.ClaimFee
}

// checkClaimFee returns an error unless the device can pay for the claim of channel c, after the claims of its other
// channels. The caller holds mu.
func (s *seller) checkClaimFee(self lastseen.Self, c *sellerChannel) error {
	fee := self.ClaimFee
	if fee == 0 {
		return nil
	}
	if limit := feelimit.Max.Load(); fee > limit {
		s.feeWarning.Do(func() {
			s.log.Warn("refusing payments, because the fee of a claim exceeds the limit; raise --max-fee",
				"fee", fee, "limit", limit)
		})
		return httpserver.Unavailable.With("the fee for claiming this payment exceeds the device's --max-fee; " +
			"nothing was charged")
	}
	affordable := s.affordableClaims(self)
	if affordable >= len(s.channels) { // s.channels includes c
		return nil
	}
	needed := 1
	for _, other := range s.channels {
		if other != c && other.reservesFee(fee) {
			needed++
		}
	}
	if affordable >= needed {
		return nil
	}
	s.warnOfMissingFees(self, needed-affordable)
	return httpserver.Unavailable.With("the device cannot pay the fee for claiming this payment until its owner adds " +
		"tokens; nothing was charged")
}

// affordableClaims returns the number of claims whose fees the device's keys can pay.
func (s *seller) affordableClaims(self lastseen.Self) int {
	if s.ownerKey == self.OwnerKey {
		return self.Claims + self.OwnerClaims
	}
	return self.Claims
}

// warnIfNoClaimIsAffordable reports an empty account at startup. That is not an error: payers can use up the account,
// and the free routes and the owner's routes must still work after a restart.
func (s *seller) warnIfNoClaimIsAffordable(ctx context.Context) {
	self, _ := s.ledgerView.Self(ctx) // without a record, the fee is 0
	if self.ClaimFee > 0 && s.affordableClaims(self) == 0 {
		s.warnOfMissingFees(self, 1)
	}
}

func (s *seller) warnOfMissingFees(self lastseen.Self, claims int) {
	s.feeWarning.Do(func() {
		s.log.Warn("refusing payments, because the device cannot pay the fees of its claims; transfer tokens to its account",
			"account", self.Account, "missing", uint64(claims)*uint64(self.ClaimFee))
	})
}

// reservesFee reports whether the device expects to pay for claiming the channel. A promise below the fee reserves
// nothing, because the device does not claim it. Cheap channels thus cannot block the other payers.
func (c *sellerChannel) reservesFee(fee uint32) bool {
	return !c.claimed && c.missingSince.IsZero() && (c.activeCall != nil || c.isWorthClaiming(fee))
}

// releaseClaimFee ends the reservation of a channel whose payments the device has claimed. It rereads the balance first,
// because the cached balance still includes the fee. If that fails, the next pass over the channels retries.
func (s *seller) releaseClaimFee(ctx context.Context, id market.ID) {
	s.mu.Lock()
	c := s.channels[id]
	done := c == nil || c.claimed
	s.mu.Unlock()
	if done || s.claimFee(ctx) > 0 && s.ledgerView.RereadSelf(ctx) != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	c.claimed = true
}
