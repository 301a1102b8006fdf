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
	affordable := self.Claims
	if s.ownerKey == self.OwnerKey {
		affordable += self.OwnerClaims
	}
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
	s.feeWarning.Do(func() {
		s.log.Warn("refusing payments, because the device cannot pay the fees of its claims; transfer tokens to its account",
			"account", self.Account, "missing", uint64(needed-affordable)*uint64(fee))
	})
	return httpserver.Unavailable.With("the device cannot pay the fee for claiming this payment until its owner adds " +
		"tokens; nothing was charged")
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
