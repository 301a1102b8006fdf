// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"slices"

	"github.com/edgebft/edgebft/portal/internal/feed"
)

const (
	// handoverGraceMS is the time that a provider may need to learn of its selection.
	handoverGraceMS = 2000
	// maxCoverageMS is the longest period that one probe can count as observed.
	maxCoverageMS = 3 * probeMS
	// floodMessagesPerMS is a rate of messages far above what any service needs. A provider that exceeds it may cause
	// stalls, so none is excused for floodPenaltyMS.
	floodMessagesPerMS = 2
	floodPenaltyMS     = 10_000
)

// assignment is a verifier's state for one service. Times are in ms of verifier.elapsed.
type assignment struct {
	stream *frameStream // nil until a camera is known
	// provider is the active provider, and selected is when this verifier observed its selection. lastSwitch, the epoch
	// of that selection, distinguishes repeated selections of one provider.
	provider, selected uint64
	lastSwitch         uint32
	// lastValid is the time of the last probe that was not discarded.
	lastProbe, lastValid uint64
	floodedUntil         uint64
	// answered is the first epoch that may still need an abstention.
	answered uint32
}

// brokerWatch is the heartbeat that all streams at one broker share.
type brokerWatch struct {
	*heartbeat
	stop context.CancelFunc
}

// probe is the state of a stream at one moment.
type probe struct {
	frame *feed.Frame // nil if none arrived in time
	// If the frame is missing or late, waited is the period that exceeded limitMS.
	waited  span
	limitMS uint64
}

func (a *assignment) probe(s *service, x *streamState, now uint64) probe {
	f, gap := &x.frames.Latest, maxGap(s.frameInterval())
	if f.Image == nil || x.lastFrameAt < a.selected || x.lastFrameAt+gap < now {
		return probe{nil, span{max(x.lastFrameAt, a.selected+handoverGraceMS), now}, gap}
	}
	return probe{f, span{x.lastFrameAt - min(x.lastFrameAt, span{f.Captured, f.Arrived}.length()), x.lastFrameAt}, uint64(s.DelayMS)}
}

// excuse is the reason why a missing or late frame may not be the provider's fault.
type excuse uint8

const (
	noExcuse excuse = iota
	// provenStall is a stall that the provider does not control. The probe is discarded.
	provenStall
	// doubtfulStall is a stall of a broker that the provider chose, and may operate.
	doubtfulStall
)

// trusts reports whether stalls of the broker are outside the provider's control: either the client chose the broker,
// or it belongs to this verifier's portal. In the second case the camera must not have moved, because a move causes
// reconnections at any broker.
func (w *verifier) trusts(s *service, x *streamState) bool {
	return !s.Hire || w.ownBrokers.contains(x.broker) && !x.moved
}

// excuseFor examines a probe whose frame is missing or late. A stall excuses no more delay than its length.
func (w *verifier) excuseFor(s *service, x *streamState, p probe) excuse {
	if !w.clockSteady() { // ledger time stands still, so the parties' clocks differ
		return provenStall
	}
	if p.frame != nil && p.frame.Captured > p.frame.Arrived {
		return noExcuse
	}
	if w.process.explains(p.waited, p.limitMS) {
		return provenStall
	}
	if p.frame == nil {
		p.waited[0] = max(p.waited[0], x.subscribedAt)
	}
	sold := !s.Hire && x.owner != 0 && x.owner != s.Client
	settled := !sold && x.lookupErr == nil && w.elapsed() >= x.graceUntil
	switch b := w.brokers[x.broker]; {
	case settled && b != nil && x.listening && !b.explains(p.waited, p.limitMS):
		return noExcuse
	case w.trusts(s, x):
		return provenStall
	}
	return doubtfulStall
}

// recheckCamera reads the camera's record if the next probe may find no frame, because the provider may have followed
// a move that the stream has not noticed yet.
func (w *verifier) recheckCamera(ctx context.Context, s *service) {
	a, silent := w.assignments[s.Service], false
	if x := a.stream; x != nil {
		x.update(func() { silent = x.owner != 0 && a.probe(s, &x.streamState, w.elapsed()+stallMS).frame == nil })
	}
	if silent {
		if d, err := deviceOf(ctx, w.client, a.stream.camera); err == nil {
			a.stream.noteDevice(&d)
		}
	}
}

// observe adds a probe to the record of the active provider, unless the probe must be discarded.
func (w *verifier) observe(s *service, ledgerTime uint64) {
	a := w.assignments[s.Service]
	if a.stream == nil || s.Active == 0 || s.Epoch == s.Epochs || ledgerTime >= s.epochStart(s.Epoch+1) {
		return
	}
	now := w.elapsed() // read before x.take, so that a pause between the two calls cannot make the frame look older
	x := a.stream.take()
	if x.messages > floodMessagesPerMS*(now-a.lastProbe+probeMS) {
		a.floodedUntil = now + floodPenaltyMS
	}
	a.lastProbe = now
	flooded := now < a.floodedUntil
	// the verifier's own connection may have caused the silence before the interruption
	if x.interrupted && !flooded && w.trusts(s, &x) {
		w.records.list = slices.DeleteFunc(w.records.list, func(o observation) bool {
			return o.Service == s.Service && o.silent && !o.Sealed
		})
	}
	p := a.probe(s, &x, now)
	// the camera is revoked, or its first frame is not due yet
	if x.revoked || p.frame == nil && p.waited.length() <= p.limitMS {
		return
	}
	why := noExcuse
	if !flooded && (p.frame == nil || late(p.frame, s.DelayMS)) {
		why = w.excuseFor(s, &x, p)
	}
	if why != noExcuse && p.frame != nil && inspectFrame(p.frame, s.Resolution, 0).Good == 0 {
		why = noExcuse // a stall cannot explain an invalid or undersized image
	}
	if why == provenStall {
		return
	}
	if o := w.recordOf(s, a, ledgerTime-min(ledgerTime, now-a.selected)); !o.Sealed {
		o.ObservedMS += min(now-a.lastValid, maxCoverageMS)
		o.probe(s, p.frame, why == doubtfulStall)
		o.Blind = o.Blind || why == doubtfulStall && x.blockedLocally()
	}
	a.lastValid = now
}

// recordOf returns the record of the running epoch. selected is the ledger time at which the handover was observed.
func (w *verifier) recordOf(s *service, a *assignment, selected uint64) *observation {
	i := slices.IndexFunc(w.records.list, func(o observation) bool {
		return o.Service == s.Service && o.Epoch == s.Epoch && o.Provider == s.Active
	})
	if i < 0 {
		turn := span{s.epochStart(s.Epoch), s.epochStart(s.Epoch + 1)}
		if s.LastSwitch == s.Epoch && s.Epoch > 0 {
			turn[0] = max(turn[0], selected)
		}
		i = len(w.records.list)
		w.records.list = append(w.records.list, observation{
			Device: id(a.stream.camera), Service: s.Service, Epoch: s.Epoch, Provider: s.Active, TurnMS: turn.length(),
		})
	}
	return &w.records.list[i]
}
