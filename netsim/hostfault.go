// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"math"

	"github.com/edgebft/edgebft/internal/base/arith"
)

// applyHostFaults recomputes the CPU speed, disk speed and clock error of a host from the active faults.
func (s *Sim) applyHostFaults(h *host) {
	h.cpu.scalePermille, h.cpu.scaleValidUntil = s.faults.cpuScaleAt(h, s.now)
	h.disk.syncScalePermille, h.disk.extraDelay, h.disk.maxJitter = 1000, 0, 0
	spec, since := h.baseClock, int64(0)
	for _, x := range s.faults.all {
		if !x.active || !x.affectsHost(h) {
			continue
		}
		switch x.Kind {
		case FaultSlowDisk:
			if x.Permille > 0 {
				h.disk.syncScalePermille = scaleByPermille(h.disk.syncScalePermille, x.Permille)
			}
			h.disk.extraDelay = saturatingAdd(h.disk.extraDelay, int64(x.Delay))
			h.disk.maxJitter = saturatingAdd(h.disk.maxJitter, int64(x.Jitter))
		case FaultClock:
			spec, since = x.Clock, x.begin
		}
	}
	h.clock.ClockSpec, h.clock.specStartTime = spec, since
	s.shortenSync(h)
}

// affectsHost reports whether the fault applies to any process on the host.
func (x *faultState) affectsHost(h *host) bool {
	for _, p := range x.procs {
		if p.host == h {
			return true
		}
	}
	return false
}

// cpuScaleAt returns a host's CPU cost factor, in per mille, at a current or future time, and until when the factor
// holds. It considers the currently active faults that have not ended by that time.
func (plan *faultPlan) cpuScaleAt(h *host, at int64) (permille, until int64) {
	permille, until = h.cpu.baseScalePermille, math.MaxInt64
	for _, x := range plan.all {
		if x.Kind == FaultSlowCPU && x.active && x.endTime() > at && x.affectsHost(h) {
			permille = max(scaleByPermille(permille, x.Permille), 1)
			until = min(until, x.endTime())
		}
	}
	return permille, until
}

// cpuWorkEndTime returns the completion time of ps picoseconds of unscaled CPU work that starts at time at. If a
// slow-CPU fault ends meanwhile, the remaining work runs at the restored speed.
func (s *Sim) cpuWorkEndTime(h *host, at, ps int64) int64 {
	if done := at + ceilNanos(scaleByPermille(ps, h.cpu.scalePermille)); done <= h.cpu.scaleValidUntil {
		return done
	}
	for {
		permille, until := s.faults.cpuScaleAt(h, at)
		if done := at + ceilNanos(scaleByPermille(ps, permille)); done <= until {
			return done
		}
		ps -= int64(arith.MulDivSigned(uint64(until-at), 1_000_000, uint64(permille)))
		at = until
	}
}

// rescaleSendCost recomputes the CPU time per recipient (o.picosPerRecipient) when a slow-CPU fault ends before the
// output has been sent. done is when the handler's work ends, and sending starts offset picoseconds later. If the fault
// ends during a broadcast, all recipients get an equal share of the total time, so that none waits for the end of the
// fault.
func (s *Sim) rescaleSendCost(h *host, o *output, done, offset int64) {
	if o.kind == outLocal || o.kind == outSignatureCheck {
		return
	}
	pl := s.slabs.payloads.get(o.ref)
	at := done + ceilNanos(offset)
	permille, until := s.faults.cpuScaleAt(h, at)
	if o.picosPerRecipient = sendPicosPerCopy(h, pl, permille); at+ceilNanos(o.picosPerRecipient*int64(o.recipientCount)) > until {
		end := s.cpuWorkEndTime(h, at, sendPicosPerCopy(h, pl, 1000)*int64(o.recipientCount))
		o.picosPerRecipient = ((end-done)*1000 - offset) / int64(o.recipientCount)
	}
}

// syncDuration returns the duration of the host's current sync under the active faults.
func (s *Sim) syncDuration(h *host) int64 {
	took := saturatingAdd(min(scaleByPermille(h.disk.baseSyncTime, h.disk.syncScalePermille), endOfTime),
		h.disk.extraDelay)
	if h.disk.maxJitter > 0 {
		took = saturatingAdd(took,
			int64(uniformBelow(s.draw(drawFsync, h.id, 0, h.disk.syncCount-1), uint64(h.disk.maxJitter)+1)))
	}
	return max(took, 1)
}

// shortenSync makes the current sync end no later than a new sync would. This speeds up a sync that is in progress when
// a slow-disk fault ends.
func (s *Sim) shortenSync(h *host) {
	if d := &h.disk; d.syncingProc != nil {
		if at := saturatingAdd(s.now, s.syncDuration(h)); at < d.syncEnd {
			s.scheduleSyncEnd(h, at)
		}
	}
}

// scheduleSyncEnd sets the completion time of the current sync.
func (s *Sim) scheduleSyncEnd(h *host, at int64) {
	d := &h.disk
	d.syncEnd = at
	s.push(h, event{at: at, key: s.tieKey(h.id, 0, saltDisk+1, at, uint32(d.syncCount)), src: h.id, kind: evSynced})
}
