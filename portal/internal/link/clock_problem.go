// SPDX-License-Identifier: Apache-2.0

package link

import (
	"time"

	"github.com/edgebft/edgebft/portal/internal/monitor"
)

// ClockProblem returns the likely cause of a lagging ledger time. It does not check whether the time actually lags. It
// must not be used together with Config.Follow.
func (l *Link) ClockProblem() monitor.ClockProblem {
	// This duration covers three of the requests that ask the validators whether the state is current. It also covers
	// twice the timeout after which a standby portal starts sending clock ticks.
	const recent = 6 * time.Second
	collector, pending := l.collector.Load(), l.tickClient.pendingSince.Load()
	age, proved := l.ProvedAge()
	return monitor.ClockEvidence{
		Collects:    collector != nil,
		Unanswered:  l.Up() < l.Quorum() || collector != nil && collector.Unanswered(),
		Pending:     pending != nil && time.Since(*pending) > time.Second,
		TicksArrive: time.Since(l.ledger.TickArrived()) < recent,
		Unvouched:   proved && age > recent || !proved && l.freshness.load().Expected,
	}.Problem()
}
