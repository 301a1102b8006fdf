// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Leader is a placeholder in the Nodes, Peers and Groups of a fault for the replica that leads when the fault begins,
// according to Config.Leader. If that replica is also listed by id, the position of Leader takes precedence.
const Leader protocols.NodeID = -2

// Fault is one entry of the fault plan: data, so that it can be recorded,
// replayed and shrunk.
type Fault struct {
	Kind FaultKind
	// At is the start time or, with On, the delay after the event. For is the duration; 0 means permanent. Faults
	// precede all other events of the same instant.
	At  protocols.Time
	For time.Duration
	// On starts the fault at an event instead of a fixed time.
	On *Trigger

	// Nodes are the affected nodes or, for link faults, one end of the links (none = all).
	Nodes []protocols.NodeID
	// Peers are the other ends of links; none = all other nodes.
	Peers []protocols.NodeID
	// OneWay restricts the fault to messages from Nodes to Peers.
	OneWay bool
	// Messages restricts a FaultClog to the message types with these names. It needs the transport Datagram, in which
	// other messages can overtake them.
	Messages []string
	// Groups are the sets of a partition.
	Groups [][]protocols.NodeID

	// Wipe and Torn select the effect of a crash on the disk. Torn: only a suffix of the records being written is lost,
	// and the restart truncates the torn record. Amnesia: a wiped node boots as if it had never run; it counts as
	// Byzantine.
	Wipe, Torn    bool
	Amnesia       bool
	Room          int64 // bytes
	Rate          int64 // bit/s
	Delay, Jitter time.Duration
	PPM           int64
	Permille      int64
	Clock         ClockSpec
}

// Trigger names the Nth event of a kind, at one node or at any.
type Trigger struct {
	Event protocols.EventKind
	// Note, if not empty, must equal the event's note.
	Note string
	// Node is Nobody for any.
	Node protocols.NodeID
	// Nth counts from 1.
	Nth uint64
	// Until, if not 0, is the time at which the trigger expires.
	Until protocols.Time
}

// stops reports whether a process may have to start again for it.
func (f *Fault) stops() bool {
	return f.Kind == FaultCrash || f.Kind == FaultRecover || f.Kind == FaultDiskError || f.Kind == FaultDiskFull
}

func (f *Fault) isLink() bool {
	return f.Kind >= FaultPartition && f.Kind <= FaultClog || f.Kind == FaultCapacity
}

// String describes the fault.
func (f *Fault) String() string {
	s := f.Kind.String()
	switch {
	case len(f.Groups) > 0:
		s += fmt.Sprintf(" between %v", f.Groups)
	case f.isLink() && f.OneWay:
		s += fmt.Sprintf(" from %s to %s", names(f.Nodes), names(f.Peers))
	case f.isLink():
		s += fmt.Sprintf(" between %s and %s", names(f.Nodes), names(f.Peers))
	default:
		s += " of " + names(f.Nodes)
	}
	if len(f.Messages) > 0 {
		s += " for " + strings.Join(f.Messages, ", ")
	}
	if f.Wipe {
		s += " without disk"
	}
	if f.Amnesia {
		s += " and without knowing that it ran"
	}
	if f.Torn {
		s += " with a torn log"
	}
	return s
}

func names(ids []protocols.NodeID) string {
	if len(ids) == 0 {
		return "all"
	}
	list := make([]string, len(ids))
	for i, id := range ids {
		if list[i] = id.Name(); id == Leader {
			list[i] = "leader"
		}
	}
	return fmt.Sprint(list)
}

type faultState struct {
	Fault
	seen   uint64 // events counted for the trigger
	fired  bool
	begin  int64
	end    int64
	group  []int32 // by process: set of the partition, 0 for none
	from   []bool  // by process
	to     []bool
	procs  []*proc
	began  bool
	ended  bool
	active bool
	leads  bool    // names Leader and has not begun
	room   []int64 // by procs: bytes that the log may have
	lines  []nic   // by process: what a link of limited capacity carries
}

// check says what is wrong with an entry by itself.
func (f *Fault) check(t Transport) error {
	if f.Kind == 0 || f.Kind >= lastFault {
		return fmt.Errorf("fault kind %d; allowed are %v", f.Kind, FaultKinds())
	}
	bad := func(format string, args ...any) error {
		return fmt.Errorf("%s: %s", f.Kind, fmt.Sprintf(format, args...))
	}
	if f.At < 0 || f.For < 0 || f.Delay < 0 || f.Jitter < 0 {
		return bad("at %d, for %v, delay %v, jitter %v; none may be negative", f.At, f.For, f.Delay, f.Jitter)
	}
	if o := f.On; o != nil && (o.Nth == 0 || o.Event == 0) {
		return bad("the trigger needs an event kind and Nth of at least 1")
	}
	if !f.isLink() && len(f.Nodes) == 0 {
		return bad("it names no node")
	}
	if !f.isLink() && (len(f.Peers) > 0 || f.OneWay) {
		return bad("peers and one-way belong to faults of links")
	}
	if f.Kind != FaultPartition && len(f.Groups) > 0 {
		return bad("groups belong to partitions")
	}
	if f.Wipe && f.Kind != FaultCrash && f.Kind != FaultRecover {
		return bad("wipe belongs to crash and recover")
	}
	if len(f.Messages) > 0 && (f.Kind != FaultClog || t != Datagram) {
		return bad("only a clog with transport \"datagram\" can select messages")
	}
	if f.Amnesia && !f.Wipe {
		return bad("amnesia applies only to a wiped node; set Wipe")
	}
	if f.Torn && (f.Kind != FaultCrash || f.Wipe) {
		return bad("torn belongs to a crash that keeps the disk")
	}
	if (f.Kind == FaultRecover || f.Kind == FaultResume || f.Kind == FaultDiskCorrupt) && f.For != 0 {
		return bad("it happens at a point in time; leave For out")
	}
	switch f.Kind {
	case FaultCrash:
		if f.Wipe && f.For == 0 {
			return bad("wipe takes effect when the node restarts: give For, or put it into the recover entry")
		}
	case FaultPartition:
		switch {
		case len(f.Groups) == 1:
			return bad("one group; a partition needs at least two, or Nodes")
		case len(f.Groups) > 1 && (len(f.Nodes) > 0 || len(f.Peers) > 0 || f.OneWay):
			return bad("give either Groups or Nodes and Peers")
		case len(f.Groups) == 0 && len(f.Nodes) == 0:
			return bad("it needs Groups or Nodes")
		}
	case FaultDelay:
		if f.Delay == 0 && f.Jitter == 0 {
			return bad("it needs Delay or Jitter")
		}
	case FaultDiskFull:
		if f.Room < 0 {
			return bad("room for %d bytes; it must not be negative", f.Room)
		}
	case FaultCapacity:
		if f.Rate < 1 {
			return bad("%d bit/s; it must be at least 1", f.Rate)
		}
	case FaultLoss, FaultDuplicate, FaultReorder, FaultCorrupt, FaultDiskCorrupt, FaultDiskMisdirect:
		if f.PPM < 1 || f.PPM > 1_000_000 {
			return bad("%d ppm; allowed are 1 to 1000000", f.PPM)
		}
		if f.Kind == FaultLoss && t == Stream {
			return bad("transport \"stream\" loses nothing: choose \"tcp\" (loss becomes delay) or \"datagram\" (loss is loss)")
		}
		if (f.Kind == FaultDuplicate || f.Kind == FaultReorder) && t != Datagram {
			return bad("it needs transport \"datagram\", not %q", t)
		}
		if (f.Kind == FaultDuplicate || f.Kind == FaultReorder) && f.Jitter < 1 {
			return bad("it needs Jitter, the window in which the copy arrives")
		}
	case FaultClog:
		if f.For == 0 {
			return bad("it needs For; a clog without end is a partition")
		}
	case FaultSlowCPU:
		if f.Permille < 1 || f.Permille > 1_000_000 {
			return bad("%d per mille; allowed are 1 to 1000000", f.Permille)
		}
	case FaultSlowDisk:
		if f.Permille < 0 || f.Permille > 1_000_000_000 || f.Permille == 0 && f.Delay == 0 && f.Jitter == 0 {
			return bad("%d per mille, delay %v; it needs Permille of at most 1000000000, Delay or Jitter", f.Permille, f.Delay)
		}
	}
	return nil
}

// compile checks an entry against the nodes that exist.
func (s *Sim) compile(f Fault) (*faultState, error) {
	if err := f.check(s.cfg.Transport); err != nil {
		return nil, err
	}
	if s.cfg.Priorities != nil && f.Kind.ordered() {
		return nil, fmt.Errorf("%s: priorities decide when messages arrive; leave one of the two out", f.Kind)
	}
	x := &faultState{Fault: f}
	mark := func(ids []protocols.NodeID, set []bool) error {
		for _, id := range ids {
			if id == Leader {
				if s.cfg.Leader == nil {
					return fmt.Errorf("%s: it names the leader; set Config.Leader, which returns the node that leads", f.Kind)
				}
				x.leads = true
				continue
			}
			eps := s.lookup(id)
			if len(eps) == 0 {
				return fmt.Errorf("%s: node %d does not exist", f.Kind, id)
			}
			for _, ep := range eps {
				set[s.eps[ep].proc.id] = true
			}
		}
		return nil
	}
	n := len(s.procs)
	x.from, x.to = make([]bool, n), make([]bool, n)
	if err := errors.Join(mark(f.Nodes, x.from), mark(f.Peers, x.to)); err != nil {
		return nil, err
	}
	if f.On != nil && f.On.Node != protocols.Nobody && len(s.lookup(f.On.Node)) == 0 {
		return nil, fmt.Errorf("%s: its trigger watches node %d, which does not exist", f.Kind, f.On.Node)
	}
	for i, p := range s.procs {
		if !f.isLink() && x.from[i] {
			if f.Kind == FaultSlowCPU && cpuFree(p.host.prof) {
				return nil, fmt.Errorf("%s: the host of node %d has no CPU costs that could grow; give it a profile", f.Kind, p.node)
			}
			if p.pool != nil && p.pool.load != nil && f.stops() {
				if _, ok := p.pool.load.(protocols.Restarter); !ok {
					return nil, fmt.Errorf("%s: the load of client %d does not implement protocols.Restarter, so its process cannot crash; pause it, or partition it off", f.Kind, p.node)
				}
			}
			x.procs = append(x.procs, p)
		}
		if f.isLink() && len(f.Nodes) == 0 {
			x.from[i] = true
		}
	}
	if f.isLink() && len(f.Peers) == 0 {
		for i := range x.to {
			x.to[i] = len(f.Nodes) == 0 || !x.from[i]
		}
	}
	if len(f.Groups) > 0 {
		x.group = make([]int32, n)
		for g, ids := range f.Groups {
			set := make([]bool, n)
			if err := mark(ids, set); err != nil {
				return nil, err
			}
			for i, in := range set {
				if in && x.group[i] != 0 {
					return nil, fmt.Errorf("%s: node %d is in two groups", f.Kind, s.procs[i].node)
				}
				if in {
					x.group[i] = int32(g + 1)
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

// resolveLeader puts the nodes that lead now into a fault that begins.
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
	if len(f.Nodes) == 0 && len(x.Nodes) > 0 || len(f.Peers) == 0 && len(x.Peers) > 0 { // only the links to itself
		clear(x.from)
		x.leads = false
		return nil
	}
	y, err := s.compile(f)
	if err != nil {
		return err
	}
	x.Fault, x.from, x.to, x.group, x.procs, x.leads = f, y.from, y.to, y.group, y.procs, false
	return nil
}

func (s *Sim) startFaults() error {
	s.lookAhead()
	for i, f := range s.cfg.Faults {
		if err := s.plan(f); err != nil {
			return fmt.Errorf("netsim: fault %d: %w", i, err)
		}
	}
	return nil
}

// plan schedules an entry.
func (s *Sim) plan(f Fault) error {
	x, err := s.compile(f)
	if err != nil {
		return err
	}
	s.faults = append(s.faults, x)
	if f.On != nil {
		s.triggered = true
		s.lookAhead()
		return nil
	}
	s.schedule(len(s.faults)-1, max(int64(f.At), s.now))
	return nil
}

// schedule queues the beginning and the end of a fault.
func (s *Sim) schedule(i int, at int64) {
	x := s.faults[i]
	x.fired = true
	x.begin = min(at, endOfTime)
	at, x.end = x.begin, later(x.begin, int64(x.For))
	// The smallest keys: at their time faults come before anything else, ends
	// before beginnings.
	s.q.push(event{at: at, key: 1<<32 + uint64(i), src: int32(i), kind: evFault, ref: uint32(i)})
	if x.For > 0 {
		s.q.push(event{at: x.end, key: uint64(i), src: int32(i), dst: 1, kind: evFault, ref: uint32(i)})
	}
	s.lookAhead()
}

// lookAhead finds out until when no fault changes anything. Faults that wait for an
// event may strike at any time, those of a disk with its next write.
func (s *Sim) lookAhead() {
	s.clear, s.lossless = math.MaxInt64, true
	for _, p := range s.procs {
		s.lossless = s.lossless && !p.down
	}
	if s.triggered || s.cfg.Interactive {
		s.clear = 0
	}
	for _, x := range s.faults {
		if x.active && (x.Kind == FaultPartition || x.Kind == FaultCapacity) {
			s.lossless = false
		}
		switch {
		case !x.fired:
		case !x.began:
			s.clear = min(s.clear, x.begin)
		case x.active && (x.Kind == FaultDiskError || x.Kind == FaultDiskFull):
			s.clear = 0
		case x.For > 0 && !x.ended:
			s.clear = min(s.clear, x.end)
		}
	}
}
