// SPDX-License-Identifier: Apache-2.0

package page

// The defaults of "portal provide": a stake covers finesStaked fines, but at most pricesStaked prices.
const finesStaked, pricesStaked = 5, 10

// queueRules is the rules version that adds the hold cost of services, fines and named devices.
const queueRules = 7

// saturatingMul multiplies by a small factor, and saturates on overflow.
func saturatingMul(amount, factor uint64) uint64 { return costAtHourlyPrice(amount, factor*hourMS) }

// Queues reports whether the service was posted under queueRules.
func (c serviceCard) Queues() bool { return c.Posted != 0 || c.HoldRate != 0 }

// Fine is the hold cost of one epoch.
func (c serviceCard) Fine() uint64 {
	return saturatingMul(c.HoldRate, costAtHourlyPrice(1, uint64(c.EpochMS)))
}

// SuggestedStake is the default of the offer form.
func (c serviceCard) SuggestedStake() uint64 {
	return max(c.MinStake, min(saturatingMul(c.Fine(), finesStaked), saturatingMul(c.PriceMax, pricesStaked)))
}
