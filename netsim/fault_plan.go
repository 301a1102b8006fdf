// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"sort"

	"github.com/edgebft/edgebft/protocols"
)

// faultPlan holds the faults of a run. Invariant: no fault begins, ends or stops a process between now and stableUntil,
// so work in that period can be processed early.
type faultPlan struct {
	all              []*faultState
	activeLinkFaults []*faultState // active link faults, sorted by descending Rate
	// upcomingLinkFaults are the scheduled link faults that have not begun, in the order in which they will.
	upcomingLinkFaults []*faultState
	// stableUntil is the earliest time at which a fault can begin or end, or 0 if that can happen at any time.
	stableUntil int64
	// lossless is set while all processes are up and no partition or capacity limit is active.
	lossless        bool
	awaitingTrigger bool // at least one fault waits for its trigger event
}

// faultState is a Fault resolved to processes, with its progress in the run.
type faultState struct {
	Fault
	triggerCount     uint64 // events that have matched Fault.On so far
	scheduled        bool
	begin            int64
	end              int64
	partitionGroup   []int32 // partition group of each process, counted from 1; 0 for none
	inNodes          []bool  // whether Fault.Nodes selects each process, indexed by id
	inPeers          []bool  // whether Fault.Peers selects each process, indexed by id
	procs            []*proc // affected processes, unless this is a link fault
	began            bool
	ended            bool
	active           bool
	leaderUnresolved bool // the fault refers to Leader and has not begun
	// leaderLinks identifies the links of a fault that refers to Leader, as they were declared. Otherwise it is empty.
	leaderLinks string
	// maxLogBytes is the log size limit that a FaultDiskFull sets for each process in procs.
	maxLogBytes []int64
	// queues holds the queues of a FaultCapacity by sending process; see queueOf.
	queues []*limitQueue
}

// compileFault validates a fault and resolves its node ids to processes.
func (s *Sim) compileFault(f Fault) (*faultState, error) {
	if err := f.check(s.cfg.Transport); err != nil {
		return nil, err
	}
	if s.cfg.Priorities != nil && f.Kind.delaysMessages() {
		return nil, fmt.Errorf("%s: priorities decide when messages arrive; leave one of the two out", f.Kind)
	}
	x := &faultState{Fault: f}
	mark := func(ids []protocols.NodeID, set []bool) error {
		for _, id := range ids {
			if id == Leader {
				if s.cfg.Leader == nil {
					return fmt.Errorf("%s: it names the leader; set Config.Leader, which returns the node that leads",
						f.Kind)
				}
				x.leaderUnresolved, x.leaderLinks = true, fmt.Sprint(f.Nodes, f.Peers, f.OneWay)
				continue
			}
			eps := s.directory.lookup(id)
			if len(eps) == 0 {
				return fmt.Errorf("%s: node %d does not exist", f.Kind, id)
			}
			for _, ep := range eps {
				set[s.endpoints[ep].proc.id] = true
			}
		}
		return nil
	}
	n := len(s.procs)
	x.inNodes, x.inPeers = make([]bool, n), make([]bool, n)
	if err := errors.Join(mark(f.Nodes, x.inNodes), mark(f.Peers, x.inPeers)); err != nil {
		return nil, err
	}
	if f.On != nil && f.On.Node != protocols.Nobody && len(s.directory.lookup(f.On.Node)) == 0 {
		return nil, fmt.Errorf("%s: its trigger watches node %d, which does not exist", f.Kind, f.On.Node)
	}
	for i, p := range s.procs {
		if !f.isLinkFault() && x.inNodes[i] {
			if f.Kind == FaultSlowCPU && hasNoCPUCosts(p.host.profile) {
				return nil, fmt.Errorf("%s: the host of node %d has no CPU costs that could grow; give it a profile",
					f.Kind, p.node)
			}
			if p.pool != nil && p.pool.load != nil && f.mayRestartProcess() {
				if _, ok := p.pool.load.(protocols.Restarter); !ok {
					return nil, fmt.Errorf("%s: the load of client %d does not implement protocols.Restarter, "+
						"so its process cannot crash; pause it, or partition it off",
						f.Kind, p.node)
				}
			}
			x.procs = append(x.procs, p)
		}
		if f.isLinkFault() && len(f.Nodes) == 0 {
			x.inNodes[i] = true
		}
	}
	if f.isLinkFault() && len(f.Peers) == 0 {
		for i := range x.inPeers {
			x.inPeers[i] = len(f.Nodes) == 0 || !x.inNodes[i]
		}
	}
	if len(f.Groups) > 0 {
		x.partitionGroup = make([]int32, n)
		for g, ids := range f.Groups {
			set := make([]bool, n)
			if err := mark(ids, set); err != nil {
				return nil, err
			}
			for i, in := range set {
				if in && x.partitionGroup[i] != 0 {
					return nil, fmt.Errorf("%s: node %d is in two groups", f.Kind, s.procs[i].node)
				}
				if in {
					x.partitionGroup[i] = int32(g + 1)
				}
			}
		}
	}
	if f.Kind == FaultClock {
		var c clock
		if err := c.set(s, 0, f.Clock); err != nil {
			return nil, fmt.Errorf("%s: %w", f.Kind, err)
		}
	}
	return x, nil
}

// resolveLeader replaces Leader with the current leader in a fault that is beginning.
func (s *Sim) resolveLeader(x *faultState) error {
	lead := s.cfg.Leader()
	name := func(ids []protocols.NodeID) []protocols.NodeID {
		var out []protocols.NodeID
		named := slices.Contains(ids, Leader)
		for _, id := range ids {
			if id != Leader && !slices.Contains(lead, id) {
				out = append(out, id)
			}
		}
		if named {
			out = append(out, lead...)
		}
		return out
	}
	f := x.Fault
	if slices.Contains(f.Nodes, Leader) || slices.Contains(f.Peers, Leader) {
		f.Nodes, f.Peers = name(f.Nodes), name(f.Peers)
	}
	f.Groups = slices.Clone(f.Groups)
	for i := range f.Groups {
		f.Groups[i] = name(f.Groups[i])
	}
	if len(f.Nodes) == 0 && len(x.Nodes) > 0 || len(f.Peers) == 0 && len(x.Peers) > 0 {
		// Resolving Leader has emptied one end of the link fault, because both ends named the same replica. An empty
		// list would mean all nodes, so make the fault affect no node instead.
		clear(x.inNodes)
		x.leaderUnresolved = false
		return nil
	}
	y, err := s.compileFault(f)
	if err != nil {
		return err
	}
	x.Fault, x.inNodes, x.inPeers, x.partitionGroup, x.procs, x.leaderUnresolved = f, y.inNodes, y.inPeers,
		y.partitionGroup, y.procs, false
	return nil
}

func (s *Sim) startFaults() error {
	s.updateStablePeriod()
	for i, f := range s.cfg.Faults {
		if err := s.addFault(f); err != nil {
			return fmt.Errorf("netsim: fault %d: %w", i, err)
		}
	}
	return nil
}

// addFault adds a fault to the plan, and schedules it unless it waits for a trigger.
func (s *Sim) addFault(f Fault) error {
	x, err := s.compileFault(f)
	if err != nil {
		return err
	}
	s.faults.all = append(s.faults.all, x)
	if f.On != nil {
		s.faults.awaitingTrigger = true
		s.updateStablePeriod()
		return nil
	}
	s.scheduleFault(len(s.faults.all)-1, max(int64(f.At), s.now))
	return nil
}

// scheduleFault queues the beginning and the end of a fault.
func (s *Sim) scheduleFault(i int, at int64) {
	x := s.faults.all[i]
	x.scheduled = true
	x.begin = min(at, endOfTime)
	at, x.end = x.begin, saturatingAdd(x.begin, int64(x.For))
	if x.isLinkFault() {
		list := s.faults.upcomingLinkFaults
		next := sort.Search(len(list), func(i int) bool { return list[i].begin > x.begin })
		s.faults.upcomingLinkFaults = slices.Insert(list, next, x)
	}
	// Faults have the smallest tie keys, so they precede all simultaneous events. Ends precede beginnings.
	s.queue.push(event{at: at, key: 1<<32 + uint64(i), src: int32(i), kind: evFault, ref: uint32(i)})
	if x.For > 0 {
		s.queue.push(event{at: x.end, key: uint64(i), src: int32(i), dst: 1, kind: evFault, ref: uint32(i)})
	}
	s.updateStablePeriod()
}

// updateStablePeriod recomputes faults.stableUntil and faults.lossless. stableUntil is 0 while a fault waits for a
// trigger or a disk write may fail, because a fault can then strike at any time.
func (s *Sim) updateStablePeriod() {
	s.faults.stableUntil, s.faults.lossless = math.MaxInt64, true
	for _, p := range s.procs {
		s.faults.lossless = s.faults.lossless && !p.down
	}
	if s.faults.awaitingTrigger || s.cfg.Interactive {
		s.faults.stableUntil = 0
	}
	for _, x := range s.faults.all {
		if x.active && (x.Kind == FaultPartition || x.Kind == FaultCapacity) {
			s.faults.lossless = false
		}
		switch {
		case !x.scheduled:
		case !x.began:
			s.faults.stableUntil = min(s.faults.stableUntil, x.begin)
		case x.active && (x.Kind == FaultDiskError || x.Kind == FaultDiskFull):
			s.faults.stableUntil = 0
		case x.For > 0 && !x.ended:
			s.faults.stableUntil = min(s.faults.stableUntil, x.end)
		}
	}
}
