// SPDX-License-Identifier: Apache-2.0

package lifetime

import "time"

// Holds describes the rows that the ledger cannot prune until a term has passed. They accumulate for days, so a short
// run does not show them.
type Holds struct {
	// Each settled auction leaves a grant. A service with a failed verdict stays until its slashed stake is unlocked.
	SalesPerS, VerdictsPerS float64
	Devices                 int
}

const (
	defaultGrantTerm, defaultUnbonding = 30 * 24 * time.Hour, 24 * time.Hour
	grantBytes                         = 512
	// buyersPerDevice bounds the grants, because a buyer's new grant replaces its earlier one. It is a planning rule.
	buyersPerDevice = 100
	// heldBytesPerVerdict is the size of the services with slashed stake, per verdict of all services. It was measured
	// with the defaults of the workload "market", in which one verdict in twenty fails.
	heldBytesPerVerdict = 150
)

// shortenedTerms are the limits that the advice proposes for both terms, in this order.
var shortenedTerms = []time.Duration{24 * time.Hour, 12 * time.Hour, 6 * time.Hour, 3 * time.Hour, time.Hour}

// Bytes returns the size at which these rows level off if no term exceeds maxTerm.
func (h Holds) Bytes(maxTerm time.Duration) int64 {
	grants := min(h.SalesPerS*min(maxTerm, defaultGrantTerm).Seconds(), float64(h.Devices*buyersPerDevice))
	verdicts := h.VerdictsPerS * min(maxTerm, defaultUnbonding).Seconds()
	return int64(grants)*grantBytes + int64(verdicts)*heldBytesPerVerdict
}
