// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Inject adds a fault during the run (with Config.Interactive) or before it begins. A time in the past means now.
func (s *Sim) Inject(f Fault) error {
	if !s.status.started {
		if err := f.check(s.cfg.Transport); err != nil {
			return fmt.Errorf("netsim: %w", err)
		}
		if s.cfg.Mode == Fast || s.cfg.Streams == StreamsOn {
			return errors.New("netsim: faults cannot be combined with mode Fast or forced streams; choose Auto")
		}
		s.cfg.Faults = append(s.cfg.Faults[:len(s.cfg.Faults):len(s.cfg.Faults)], f)
		return nil
	}
	if !s.trackInFlight {
		return errors.New("netsim: this run was started without faults and cannot take any; set Config.Interactive")
	}
	if err := s.addFault(f); err != nil {
		return fmt.Errorf("netsim: %w", err)
	}
	return nil
}

// Crash kills nodes now; see FaultCrash.
func (s *Sim) Crash(ids ...protocols.NodeID) error {
	return s.Inject(Fault{Kind: FaultCrash, At: s.Now(), Nodes: ids})
}

// Recover restarts nodes, with or without their disks.
func (s *Sim) Recover(withDisk bool, ids ...protocols.NodeID) error {
	return s.Inject(Fault{Kind: FaultRecover, At: s.Now(), Nodes: ids, Wipe: !withDisk})
}

// Partition splits the network into groups now, for the given duration; 0 means permanently.
func (s *Sim) Partition(d time.Duration, groups ...[]protocols.NodeID) error {
	return s.Inject(Fault{Kind: FaultPartition, At: s.Now(), For: d, Groups: groups})
}

// Heal ends all active permanent partitions now.
func (s *Sim) Heal() {
	for i, x := range s.faults.all {
		if x.active && x.Kind == FaultPartition && x.For == 0 {
			x.end = s.now
			s.queue.push(event{at: s.now, key: uint64(i), src: int32(i), dst: 1, kind: evFault, ref: uint32(i)})
		}
	}
}

// checkTriggers counts an event for the faults that wait for it.
func (s *Sim) checkTriggers(at int64, node protocols.NodeID, ev *protocols.Event) {
	waiting := false
	for i, x := range s.faults.all {
		if x.On == nil || x.scheduled || x.On.Until > 0 && at >= int64(x.On.Until) {
			continue
		}
		if x.On.Event == ev.Kind && (x.On.Note == "" || x.On.Note == ev.Note) &&
			(x.On.Node == protocols.Nobody || x.On.Node == node) {
			x.triggerCount++
			if x.triggerCount == x.On.Nth {
				s.scheduleFault(i, max(saturatingAdd(at, int64(x.At)), s.now))
				continue
			}
		}
		waiting = true
	}
	if s.faults.awaitingTrigger != waiting {
		s.faults.awaitingTrigger = waiting
		s.updateStablePeriod()
	}
}

// onFault begins or ends a fault.
func (s *Sim) onFault(i uint32, phase int32) {
	x := s.faults.all[i]
	begin := phase == 0
	x.began, x.ended = true, !begin
	s.settleLimitedCopies()
	s.faults.upcomingLinkFaults = slices.DeleteFunc(s.faults.upcomingLinkFaults, func(y *faultState) bool { return y == x })
	defer s.updateStablePeriod()
	if begin && x.leaderUnresolved {
		if err := s.resolveLeader(x); err != nil {
			s.fail(fmt.Errorf("netsim: fault %d: %w", i, err))
			return
		}
	}
	node := protocols.Nobody
	if len(x.Nodes) > 0 {
		node = x.Nodes[0]
	}
	note := ""
	if s.trace.hasSink {
		note = "ends: " + x.String()
		if begin {
			note = "begins: " + x.String()
		}
	}
	s.traceFault(node, note)
	x.active = begin && x.Kind != FaultRecover && x.Kind != FaultResume
	switch x.Kind {
	case FaultCrash:
		for _, p := range x.procs {
			if begin {
				s.crash(p, x.Torn)
			} else {
				s.recoverProc(p, x.Wipe, x.Amnesia)
			}
		}
	case FaultDiskCorrupt:
		for _, p := range x.procs {
			s.corruptRecords(p, x.PPM)
		}
	case FaultDiskMisdirect:
		for _, p := range x.procs {
			s.applyDiskFaults(p)
		}
	case FaultDiskError, FaultDiskFull:
		if !begin {
			s.endDiskFault(x)
			break
		}
		x.maxLogBytes = x.maxLogBytes[:0]
		for _, p := range x.procs {
			x.maxLogBytes = append(x.maxLogBytes, min(p.logBytes()+x.Room, unlimitedLogBytes-1))
			s.applyDiskFaults(p)
		}
	case FaultLoss:
		if !begin {
			s.resetBackoff(x)
		}
	case FaultCapacity:
		if !begin {
			s.drainCapacityQueues(x)
		}
	case FaultRecover:
		for _, p := range x.procs {
			s.recoverProc(p, x.Wipe, x.Amnesia)
		}
	case FaultPause, FaultResume:
		for _, p := range x.procs {
			switch {
			case x.Kind == FaultResume:
				s.resume(p)
			case begin:
				s.pause(p, i)
			default:
				s.unpause(p, i)
			}
		}
	case FaultSlowCPU, FaultSlowDisk, FaultClock:
		for _, p := range x.procs {
			s.applyHostFaults(p.host)
		}
	}
	s.faults.activeLinkFaults = s.faults.activeLinkFaults[:0]
	for _, y := range s.faults.all {
		if y.active && y.isLinkFault() {
			s.faults.activeLinkFaults = append(s.faults.activeLinkFaults, y)
		}
	}
	// Apply capacity limits from the highest rate to the lowest, regardless of their order in the plan. Messages that
	// wait for a slow link then do not delay other messages on a faster link.
	slices.SortStableFunc(s.faults.activeLinkFaults, func(a, b *faultState) int { return cmp.Compare(b.Rate, a.Rate) })
	if len(s.observers.systemObservers) > 0 && (!begin || x.Kind == FaultResume) {
		s.reportHealedLinks(x)
	}
}
