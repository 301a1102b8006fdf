// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"math/rand/v2"
	"slices"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/frameimage"
)

const (
	// handoverGraceMS is the time that a provider may need to detect that it has become the active provider.
	handoverGraceMS = 2000
	// maxObservedMSPerProbe is the maximum time that a single probe adds to the observed time of an epoch.
	maxObservedMSPerProbe = 3 * probeIntervalMS
	// floodMessagesPerMS is a message rate far above what any service needs. A provider that exceeds this rate may itself
	// be causing stalls. For the next floodPenaltyMS, stalls therefore do not excuse that provider's missing or late
	// frames.
	floodMessagesPerMS = 2
	floodPenaltyMS     = 10_000
)

// assignment is a verifier's state for one service. Its times are values of the clock verifier.elapsedMS.
type assignment struct {
	// stream and inspector are nil until a camera is known.
	stream    *frameStream
	inspector *frameInspector
	// provider is the active provider, and selectedAt is when this verifier saw it become active. selectionEpoch is the
	// epoch in which it became active. If only selectionEpoch changes, the same provider was selected again.
	provider, selectedAt uint64
	selectionEpoch       uint32
	// lastValidProbeAt is the time of the last probe that was not discarded.
	lastProbeAt, lastValidProbeAt uint64
	floodedUntil                  uint64
	// nextAbstentionEpoch is the first epoch for which this voter may still have to send an abstention.
	nextAbstentionEpoch uint32
}

// brokerWatch is the heartbeat that all streams at one broker share.
type brokerWatch struct {
	*heartbeat
	stop context.CancelFunc
}

// probe is the result of one check of a stream's latest frame.
type probe struct {
	frame *feed.Frame // nil if none arrived in time
	// waitPeriod is the time spent waiting for the frame. The frame is missing or late if that period exceeds limitMS.
	waitPeriod span
	limitMS    uint64
}

func (a *assignment) probe(s *service, x *streamState, now uint64) probe {
	f, gap := &x.assembler.Latest, maxGapMS(s.frameIntervalMS())
	if f.Image == nil || x.lastFrameAt < a.selectedAt || x.lastFrameAt+gap < now {
		return probe{nil, span{max(x.lastFrameAt, a.selectedAt+handoverGraceMS), now}, gap}
	}
	return probe{f, span{x.lastFrameAt - min(x.lastFrameAt, span{f.Captured, f.Arrived}.length()), x.lastFrameAt}, uint64(s.DelayMS)}
}

// stallExcuse is the reason why a missing or late frame might not be the provider's fault.
type stallExcuse uint8

const (
	noExcuse stallExcuse = iota
	// provenStall is a stall that the provider does not control. The probe is discarded.
	provenStall
	// doubtfulStall is a stall that the provider could have faked, because the provider chose the broker and may operate
	// it.
	doubtfulStall
)

// trustsBroker reports whether the provider is unable to cause stalls of the broker. That holds if the client chose the
// broker. It also holds for the broker of this verifier's portal, unless the camera's description or owner has changed,
// because such a change causes reconnections at any broker.
func (w *verifier) trustsBroker(s *service, x *streamState) bool {
	return !s.Hire || w.ownBrokers.contains(x.broker) && !x.cameraRecordChanged
}

// excuseFor determines whether a stall explains why a probe's frame is missing or late. A stall can explain a delay
// only up to the stall's own length.
func (w *verifier) excuseFor(s *service, x *streamState, p probe) stallExcuse {
	if !w.isClockSteady() { // around an outage, the parties' estimates of ledger time differ
		return provenStall
	}
	if p.frame != nil && p.frame.Captured > p.frame.Arrived {
		return noExcuse
	}
	if w.processHeartbeat.stallsExplainDelay(p.waitPeriod, p.limitMS) {
		return provenStall
	}
	if p.frame == nil {
		p.waitPeriod[0] = max(p.waitPeriod[0], x.subscribedAt)
	}
	sold := !s.Hire && x.owner != 0 && x.owner != s.Client
	settled := !sold && x.lookupErr == nil && w.elapsedMS() >= x.graceUntil
	switch b := w.brokerWatches[x.broker]; {
	case settled && b != nil && x.listening && !b.stallsExplainDelay(p.waitPeriod, p.limitMS):
		return noExcuse
	case w.trustsBroker(s, x):
		return provenStall
	}
	return doubtfulStall
}

// recheckCamera rereads the camera's ledger record if the next probe is likely to find no frame. The camera may have
// moved to another broker, and the provider may have switched before this verifier did.
func (w *verifier) recheckCamera(ctx context.Context, s *service) {
	a, silent := w.assignments[s.Service], false
	if x := a.stream; x != nil {
		x.update(func() {
			silent = x.owner != 0 && a.probe(s, &x.streamState, w.elapsedMS()+stallThresholdMS).frame == nil
		})
	}
	if silent {
		if d, err := fetchDevice(ctx, w.client, a.stream.camera); err == nil {
			a.stream.noteDevice(&d)
		}
	}
}

// observe checks the service's latest frame, and adds the result to the observation of the active provider, unless the
// result must be discarded.
func (w *verifier) observe(s *service, ledgerTime uint64) {
	a := w.assignments[s.Service]
	if a.stream == nil || s.Active == 0 || s.Epoch == s.Epochs || ledgerTime >= s.epochStart(s.Epoch+1) {
		return
	}
	now := w.elapsedMS() // read before takeState, so that a pause between the calls cannot make the frame look older
	x := a.stream.takeState()
	if x.messageCount > floodMessagesPerMS*(now-a.lastProbeAt+probeIntervalMS) {
		a.floodedUntil = now + floodPenaltyMS
	}
	a.lastProbeAt = now
	flooded := now < a.floodedUntil
	// A lost connection may have been dead for some time before the loss was detected. Missing frames may then not be the
	// provider's fault, so discard the observations whose last probe found no frame.
	if x.interrupted && !flooded && w.trustsBroker(s, &x) {
		w.observations.list = slices.DeleteFunc(w.observations.list, func(o observation) bool {
			return o.Service == s.Service && o.lastProbeEmpty && !o.Sealed
		})
	}
	p := a.probe(s, &x, now)
	// the camera is revoked, or its first frame is not due yet
	if x.revoked || p.frame == nil && p.waitPeriod.length() <= p.limitMS {
		return
	}
	why := noExcuse
	if !flooded && (p.frame == nil || isLate(p.frame, s.DelayMS)) {
		why = w.excuseFor(s, &x, p)
	}
	if why != noExcuse && p.frame != nil {
		if h, err := frameimage.ReadHeader(p.frame.Image); err != nil || h.Lines < s.Resolution {
			why = noExcuse // a stall cannot explain an invalid or undersized image
		}
	}
	if why == provenStall {
		return
	}
	if o := w.currentObservation(s, a, ledgerTime-min(ledgerTime, now-a.selectedAt)); !o.Sealed {
		r := probeResult{
			terms: *s, frame: p.frame, doubtful: why == doubtfulStall, draw: rand.Float64(),
			observedMS: min(now-a.lastValidProbeAt, maxObservedMSPerProbe),
		}
		o.lastProbeEmpty = p.frame == nil
		o.Blind = o.Blind || r.doubtful && x.isBlockedLocally()
		if p.frame == nil || !o.keeps(&r) {
			o.addProbe(&r)
		} else if !a.inspector.submit(r) {
			return
		}
	}
	a.lastValidProbeAt = now
}

// currentObservation returns the observation for the running epoch, and creates it if necessary. The last parameter is
// the ledger time at which the verifier saw the provider become active.
func (w *verifier) currentObservation(s *service, a *assignment, selected uint64) *observation {
	if w.findObservation(s.Service, s.Epoch, s.Active) == nil {
		turn := span{s.epochStart(s.Epoch), s.epochStart(s.Epoch + 1)}
		if s.LastSwitch == s.Epoch && s.Epoch > 0 {
			turn[0] = max(turn[0], selected)
		}
		w.observations.list = append(w.observations.list, observation{
			Device: id(a.stream.camera), Service: s.Service, Epoch: s.Epoch, Provider: s.Active, TurnMS: turn.length(),
		})
	}
	return w.findObservation(s.Service, s.Epoch, s.Active)
}

// findObservation returns an observation, or nil.
func (w *verifier) findObservation(service id, epoch uint32, provider uint64) *observation {
	for i := range w.observations.list {
		if o := &w.observations.list[i]; o.Service == service && o.Epoch == epoch && o.Provider == provider {
			return o
		}
	}
	return nil
}
