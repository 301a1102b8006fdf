// SPDX-License-Identifier: Apache-2.0

package page

// The suggested stake is stakeFineFactor times the fine, but at most maxStakePriceFactor times the service's maximum
// price. The command "portal provide" has the same defaults.
const stakeFineFactor, maxStakePriceFactor = 5, 10

// holdCostRulesVersion is the rules version from which a client pays an hourly cost for keeping a service posted. The
// same version adds fines, and allows a service to request another owner's device.
const holdCostRulesVersion = 7

// saturatingMul multiplies by a small factor, and saturates on overflow.
func saturatingMul(amount, factor uint64) uint64 { return costAtHourlyPrice(amount, factor*hourMS) }

// Queues reports whether the service was posted under holdCostRulesVersion or a later rules version.
func (c serviceCard) Queues() bool { return c.Posted != 0 || c.HoldRate != 0 }

// Fine returns a provider's fine per epoch: the service's HoldRate for each started hour of the epoch.
func (c serviceCard) Fine() uint64 {
	return saturatingMul(c.HoldRate, costAtHourlyPrice(1, uint64(c.EpochMS)))
}

// SuggestedStake returns the stake that the form for a new offer shows by default.
func (c serviceCard) SuggestedStake() uint64 {
	return max(c.MinStake, min(saturatingMul(c.Fine(), stakeFineFactor), saturatingMul(c.PriceMax, maxStakePriceFactor)))
}
