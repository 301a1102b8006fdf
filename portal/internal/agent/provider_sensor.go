// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"
	"sync"
)

const (
	// minArrivals is the number of readings that a sensor's owner must observe before making offers. The observation must
	// also last at least offerRefreshInterval.
	minArrivals = 4
	// Arrival times are kept for arrivalWindowMS. The latest minRetainedArrivals entries are kept regardless of their
	// age.
	arrivalWindowMS     = msPerHour
	minRetainedArrivals = 16
)

// arrivalTimes holds the times at which the readings of the provider's own sensor arrived.
type arrivalTimes struct {
	elapsedMS func() uint64

	mu    sync.Mutex
	times []uint64
}

func (a *arrivalTimes) add() {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := a.elapsedMS()
	a.times = append(a.times, now)
	for len(a.times) > maxSpans || len(a.times) > minRetainedArrivals && a.times[0]+arrivalWindowMS < now {
		a.times = a.times[1:]
	}
}

func (a *arrivalTimes) hasEnoughSamples() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.times) >= minArrivals && a.elapsedMS() >= uint64(offerRefreshInterval.Milliseconds())
}

// declineReason returns why the sensor's readings are too irregular for a service, or "". The check tolerates only half
// as much lateness and downtime as the auditor does. Without this margin, a client could choose terms that the sensor
// barely meets.
func (a *arrivalTimes) declineReason(s *service) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	limit, last := prorate(s.IntervalMS, 5, 4), a.times[0]
	var down, longest uint64
	for _, at := range a.times {
		if at-last > limit {
			down += at - last - s.IntervalMS
		}
		longest, last = max(longest, at-last), at
	}
	switch silence := a.elapsedMS() - last; {
	case 2*down*fullQualityBps > (last-a.times[0])*uint64(fullQualityBps-s.UptimeBps):
		return fmt.Sprintf("the sensor does not keep the required interval reliably enough for an uptime of %s: "+
			"its readings were up to %s apart", formatPercent(s.UptimeBps), formatPeriod(longest))
	case silence > limit:
		return "the sensor has been silent for " + formatPeriod(silence)
	}
	return ""
}

// measureSensor records the readings that the device itself publishes, until ctx ends.
func (w *provider) measureSensor(ctx context.Context) error {
	w.log.Info(fmt.Sprintf("measuring the sensor; offers for its uptime begin after %v and %d readings",
		offerRefreshInterval, minArrivals))
	w.followBroker(ctx, w.device, nil, func(ctx context.Context, at brokerInfo) {
		w.receiveReadings(ctx, fmt.Sprintf("%x", w.device), w.device, at, func(string) { w.sensorArrivals.add() })
	})
	return nil
}

// sensorDeclineReason returns why the owner declines to guarantee its sensor's uptime, or "".
func (w *provider) sensorDeclineReason(ctx context.Context, s *service) (string, error) {
	if reason := s.unauditableReason(); reason != "" {
		return reason, nil
	}
	if reason := w.sensorArrivals.declineReason(s); reason != "" || w.Auditor != 0 {
		return reason, nil
	}
	return w.nonpaymentDeclineReason(ctx, s)
}
