// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"
	"sync"
)

const (
	// A sensor's owner offers once it has measured minArrivals readings, for at least a refreshPeriod.
	minArrivals = 4
	// The measurement covers arrivalWindowMS, or more if that has fewer than keptArrivals readings.
	arrivalWindowMS = hour
	keptArrivals    = 16
)

// arrivals holds the times at which the readings of the provider's own sensor arrived.
type arrivals struct {
	elapsed func() uint64

	mu    sync.Mutex
	times []uint64
}

func (a *arrivals) add() {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := a.elapsed()
	a.times = append(a.times, now)
	for len(a.times) > maxSpans || len(a.times) > keptArrivals && a.times[0]+arrivalWindowMS < now {
		a.times = a.times[1:]
	}
}

func (a *arrivals) sufficient() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.times) >= minArrivals && a.elapsed() >= uint64(refreshPeriod.Milliseconds())
}

// declineReason returns why the sensor may fail a service, or "". It allows only half of the lateness and downtime that
// the auditor does, because a client could choose terms that the sensor barely meets.
func (a *arrivals) declineReason(s *service) string {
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
	switch silence := a.elapsed() - last; {
	case 2*down*fullQuality > (last-a.times[0])*uint64(fullQuality-s.UptimeBps):
		return fmt.Sprintf("the sensor does not keep the required interval reliably enough for an uptime of %s: "+
			"its readings were up to %s apart", percent(s.UptimeBps), periodText(longest))
	case silence > limit:
		return "the sensor has been silent for " + periodText(silence)
	}
	return ""
}

// measureSensor records the readings that the device itself publishes, until ctx ends.
func (w *provider) measureSensor(ctx context.Context) error {
	w.log.Info(fmt.Sprintf("measuring the sensor; offers for its uptime begin after %v and %d readings",
		refreshPeriod, minArrivals))
	w.followBroker(ctx, w.device, nil, func(ctx context.Context, at brokerInfo) {
		w.receiveReadings(ctx, fmt.Sprintf("%x", w.device), w.device, at, func(string) { w.sensor.add() })
	})
	return nil
}

// sensorDeclineReason returns why the owner declines to guarantee its sensor's uptime, or "".
func (w *provider) sensorDeclineReason(ctx context.Context, s *service) (string, error) {
	if reason := s.unauditable(); reason != "" {
		return reason, nil
	}
	if reason := w.sensor.declineReason(s); reason != "" || w.Auditor != 0 {
		return reason, nil
	}
	return w.creditDeclineReason(ctx, s)
}
