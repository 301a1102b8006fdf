// SPDX-License-Identifier: Apache-2.0

package monitor

// ClockProblem is the reason why a portal's ledger time is behind its wall clock.
type ClockProblem int

// The values of ClockProblem.
const (
	NoCollector ClockProblem = iota
	TooFewAnswers
	NotOrdered
	PortalLags
)

// ClockEvidence is what a portal observes of ledger time.
type ClockEvidence struct {
	// Collects is true if the portal runs a clock collector, which starts submitting ticks whenever they are overdue.
	Collects bool
	// Unanswered is true if fewer than a quorum of validators are connected, or if fewer than a quorum answer the
	// portal's clock collector.
	Unanswered bool
	// Pending is true if a clock tick that the collector submitted has been waiting for its result for some time.
	Pending bool
	// TicksArrive is true if the portal's ledger has recently executed a tick.
	TicksArrive bool
	// Unvouched is true if the validators have not recently confirmed that the portal's state is current.
	Unvouched bool
}

// Problem returns the likely reason why ledger time lags behind the wall clock.
func (e ClockEvidence) Problem() ClockProblem {
	switch {
	case e.TicksArrive:
		return PortalLags
	case e.Unanswered:
		return TooFewAnswers
	case e.Pending:
		return NotOrdered
	case e.Collects:
		return PortalLags
	case e.Unvouched:
		return TooFewAnswers
	}
	return NoCollector
}
