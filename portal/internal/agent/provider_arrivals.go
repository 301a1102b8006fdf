// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"fmt"
	"slices"
	"sync"

	"github.com/edgebft/edgebft/internal/base/arith"
	"github.com/edgebft/edgebft/workloads/market"
)

// This file measures a provider's source, which is a camera, an MQTT topic or the provider's own sensor, and compares
// the measurements with a service's terms.

const (
	// minArrivals is the number of readings or frames that a provider must observe before making offers.
	minArrivals = 4
	// Arrivals are kept for arrivalWindowMS. The latest minRetainedArrivals entries are kept regardless of their age.
	arrivalWindowMS     = msPerHour
	minRetainedArrivals = 16
	// A provider leaves a running service only after missesBeforeLeaving missed intervals, and after a silence only if
	// that also lasts minSilenceBeforeLeavingMS. A single hiccup or a restart of the source thus ends no contract.
	missesBeforeLeaving       = 3
	minSilenceBeforeLeavingMS = 2 * reconnectGraceMS
)

// arrival is one reading or frame of a source.
type arrival struct {
	wait span // the time for which the provider waited for it
	// lines and ageMS apply to frames. lines is 0 for an invalid image.
	lines uint16
	ageMS uint64
	// freeRunning is set for a camera that is watched continuously, so that its frames show its uptime.
	freeRunning bool
}

// defect returns how an arrival misses a service's terms, or "".
func (x *arrival) defect(s *service) string {
	reason := x.imageDefect(s, 1)
	if reason == "" && x.wait.length() > maxGapMS(s.IntervalMS) {
		return "the source delivers only after " + formatPeriod(x.wait.length())
	}
	return reason
}

// imageDefect returns a reason if a frame is too small, or has used more than 1/margin of the tolerated delay.
func (x *arrival) imageDefect(s *service, margin uint64) string {
	switch {
	case x.lines == 0 && s.Resolution != 0:
		return "the camera delivers incomplete or invalid images"
	case x.lines < s.Resolution:
		return fmt.Sprintf("the camera delivers %dp, not %dp", x.lines, s.Resolution)
	case s.DelayMS != 0 && x.ageMS > uint64(s.DelayMS)/margin:
		return fmt.Sprintf("the camera's frames are already %s old, and the required delay is %s",
			formatPeriod(x.ageMS), formatPeriod(uint64(s.DelayMS)))
	}
	return ""
}

// arrivalLog holds the recent arrivals of a source. Its times are values of the clock elapsedMS.
type arrivalLog struct {
	elapsedMS func() uint64
	// minObservedMS is how long the source must be observed before the first offer.
	minObservedMS uint64
	// onMeasured, if set, is called once, after minArrivals arrivals.
	onMeasured func()

	mu           sync.Mutex
	arrivals     []arrival
	waitingSince uint64
	paused       bool // the provider requests nothing from the source, so a silence is not the source's fault
	// connectedAt is when the provider last connected to its sensor's broker, or market.Forever while it is disconnected.
	connectedAt uint64
}

func (a *arrivalLog) addReading() { a.add(arrival{}) }

// add records an arrival, and sets its wait.
func (a *arrivalLog) add(x arrival) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := a.elapsedMS()
	if len(a.arrivals) == 0 {
		a.waitingSince = now
	}
	x.wait, a.waitingSince = span{a.waitingSince, now}, now
	a.arrivals = append(a.arrivals, x)
	for len(a.arrivals) > maxSpans || len(a.arrivals) > minRetainedArrivals && a.arrivals[0].wait[1]+arrivalWindowMS < now {
		a.arrivals = a.arrivals[1:]
	}
	if len(a.arrivals) == minArrivals && a.onMeasured != nil {
		a.onMeasured()
	}
}

func (a *arrivalLog) setPaused(paused bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.paused {
		a.waitingSince = a.elapsedMS()
	}
	a.paused = paused
}

func (a *arrivalLog) setConnected(connected bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.connectedAt = market.Forever
	if connected {
		a.connectedAt = a.elapsedMS()
	}
}

func (a *arrivalLog) hasEnoughSamples() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.arrivals) >= minArrivals && a.elapsedMS() >= a.minObservedMS
}

// silenceMS returns how long the provider has waited in vain, but not before the given time. The caller holds the lock.
func (a *arrivalLog) silenceMS(from uint64) uint64 {
	if a.paused {
		return 0
	}
	return span{max(a.waitingSince, from), a.elapsedMS()}.length()
}

// requiredUptimeBps returns the uptime that a source needs. Sampling tolerates no bad sample, whatever the terms state.
func (s *service) requiredUptimeBps() uint16 {
	if s.mechanism() == market.Sampling {
		return max(s.UptimeBps, defaultMaxUptimeBps)
	}
	return s.UptimeBps
}

// sentGapMS returns the longest gap that a service's verifiers can see before arrival i. It can exceed the arrival's
// wait, because sendFrames skips the frames that follow a sent frame within half an interval. The caller holds the
// lock.
func (a *arrivalLog) sentGapMS(s *service, i int) uint64 {
	wait := a.arrivals[i].wait
	from := wait[0]
	if a.arrivals[i].freeRunning && wait.length() > s.IntervalMS { // a shorter wait cannot make a frame late
		for i--; i >= 0 && wait[0]-a.arrivals[i].wait[0] < s.IntervalMS/2; i-- {
			from = a.arrivals[i].wait[0]
		}
	}
	return wait[1] - from
}

// irregularity returns a reason if the waits above limitMS and the defective frames cause more than 1/margin of the
// tolerated downtime, and the number of those arrivals. The caller holds the lock.
func (a *arrivalLog) irregularity(s *service, limitMS, margin uint64) (reason string, misses int) {
	var down, longest uint64
	var defective *arrival
	for i := range a.arrivals {
		x := &a.arrivals[i]
		switch wait, gap := x.wait.length(), a.sentGapMS(s, i); {
		case x.freeRunning && x.imageDefect(s, margin) != "":
			down += wait
			defective = x
			misses++
		case wait > limitMS || gap > maxGapMS(s.IntervalMS):
			down += gap - s.IntervalMS
			longest = max(longest, wait)
			misses++
		}
	}
	if misses == 0 {
		return "", 0
	}
	observed := span{a.arrivals[0].wait[0], a.arrivals[len(a.arrivals)-1].wait[1]}.length()
	switch {
	case margin*down*fullQualityBps <= observed*uint64(fullQualityBps-s.requiredUptimeBps()):
	case longest == 0:
		reason = fmt.Sprintf("too often for an uptime of %s, %s", formatPercent(s.requiredUptimeBps()),
			defective.imageDefect(s, margin))
	default:
		reason = fmt.Sprintf("the source does not keep the required interval reliably enough for an uptime of %s: "+
			"its data was up to %s apart", formatPercent(s.requiredUptimeBps()), formatPeriod(longest))
	}
	return reason, misses
}

// declineReason returns why the source might miss a service's terms, or "". The check tolerates only half as much
// lateness and downtime as the auditor does. Without this margin, a client could choose terms that the source barely
// meets. It requires hasEnoughSamples.
func (a *arrivalLog) declineReason(s *service) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	limit := arith.MulDivUp(s.IntervalMS, 5, 4)
	if reason, _ := a.irregularity(s, limit, 2); reason != "" {
		return reason
	}
	if silence := a.silenceMS(0); silence > limit {
		return "the source has been silent for " + formatPeriod(silence)
	}
	return a.arrivals[len(a.arrivals)-1].defect(s)
}

// leaveReason returns why the provider should end its offer, or "". If the offer is not selected yet, leaving is free,
// so the source's record must stay as good as a new offer requires.
func (a *arrivalLog) leaveReason(s *service, selected bool) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	gap := maxGapMS(s.IntervalMS)
	maxSilence := max(saturatingMul(gap, missesBeforeLeaving), minSilenceBeforeLeavingMS)
	if silence := a.silenceMS(a.connectedAt); silence > maxSilence {
		return "the source has been silent for " + formatPeriod(silence)
	}
	if len(a.arrivals) < minArrivals {
		return ""
	}
	latest := a.arrivals[len(a.arrivals)-missesBeforeLeaving:]
	if !slices.ContainsFunc(latest, func(x arrival) bool { return x.defect(s) == "" }) {
		return latest[len(latest)-1].defect(s)
	}
	if !selected {
		reason, _ := a.irregularity(s, arith.MulDivUp(s.IntervalMS, 5, 4), 2)
		return reason
	}
	if reason, misses := a.irregularity(s, gap, 1); misses >= missesBeforeLeaving {
		return reason
	}
	return ""
}

// missedSince reports whether the source has missed a service's terms at any time since the given time.
func (a *arrivalLog) missedSince(s *service, from uint64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	for i, x := range slices.Backward(a.arrivals) {
		if x.wait[1] < from {
			break
		}
		if x.defect(s) != "" || a.sentGapMS(s, i) > maxGapMS(s.IntervalMS) {
			return true
		}
	}
	return a.silenceMS(0) > maxGapMS(s.IntervalMS)
}

// arrivalsFor returns the measurements of the source that serves a service. It returns nil if the data is simulated, or
// if the service leaves the interval to its auditor.
func (w *provider) arrivalsFor(s *service) *arrivalLog {
	switch {
	case s.hiresSensor():
		return &w.sensorArrivals
	case w.servesCameras && w.Camera != nil, w.From != "" && s.IntervalMS != 0:
		return &w.sourceArrivals
	}
	return nil
}
