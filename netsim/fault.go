// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"
	"strings"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Leader is a placeholder in the Nodes, Peers and Groups of a fault for the replica that leads when the fault begins,
// according to Config.Leader. If that replica is also listed by id, the entry with its id is ignored.
const Leader protocols.NodeID = -2

// Fault is one entry of the fault plan. It is plain data, so that it can be recorded, replayed and shrunk.
type Fault struct {
	Kind FaultKind
	// At is the start time or, with On, the delay after the event. For is the duration; 0 means permanent. Faults
	// precede all other events of the same instant.
	At  protocols.Time
	For time.Duration
	// On starts the fault at an event instead of a fixed time.
	On *Trigger

	// Nodes are the affected nodes or, for link faults, one end of the links. For link faults, an empty list means all
	// nodes.
	Nodes []protocols.NodeID
	// Peers are the other ends of the affected links. An empty list means all other nodes.
	Peers []protocols.NodeID
	// OneWay restricts the fault to messages from Nodes to Peers.
	OneWay bool
	// Messages restricts a FaultClog to the message types with these names. It needs the transport Datagram, in which
	// other messages can overtake them.
	Messages []string
	// Groups are the sets of a partition.
	Groups [][]protocols.NodeID

	// Wipe and Torn select the effect of a crash on the disk. With Torn, only a suffix of the records being written is
	// lost, and the restart truncates the torn record. With Amnesia, a wiped node boots as if it had never run; it
	// counts as Byzantine.
	Wipe, Torn    bool
	Amnesia       bool
	Room          int64 // free log space in bytes, for FaultDiskFull
	Rate          int64 // rate limit in bit/s, for FaultCapacity
	Delay, Jitter time.Duration
	PPM           int64
	Permille      int64
	Clock         ClockSpec
}

// Trigger selects the Nth event of a kind, at one node or across all nodes.
type Trigger struct {
	Event protocols.EventKind
	// Note, if not empty, must equal the event's note.
	Note string
	// Node is the node that must emit the event; protocols.Nobody matches any node.
	Node protocols.NodeID
	// Nth selects which matching event fires the trigger; 1 is the first.
	Nth uint64
	// Until, if not 0, is the time at which the trigger expires.
	Until protocols.Time
}

// mayRestartProcess reports whether the fault can cause a process to restart.
func (f *Fault) mayRestartProcess() bool {
	return f.Kind == FaultCrash || f.Kind == FaultRecover || f.Kind == FaultDiskError || f.Kind == FaultDiskFull
}

func (f *Fault) isLinkFault() bool {
	return f.Kind >= FaultPartition && f.Kind <= FaultClog || f.Kind == FaultCapacity
}

// String describes the fault.
func (f *Fault) String() string {
	s := f.Kind.String()
	switch {
	case len(f.Groups) > 0:
		s += fmt.Sprintf(" between %v", f.Groups)
	case f.isLinkFault() && f.OneWay:
		s += fmt.Sprintf(" from %s to %s", formatNodes(f.Nodes), formatNodes(f.Peers))
	case f.isLinkFault():
		s += fmt.Sprintf(" between %s and %s", formatNodes(f.Nodes), formatNodes(f.Peers))
	default:
		s += " of " + formatNodes(f.Nodes)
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

func formatNodes(ids []protocols.NodeID) string {
	if len(ids) == 0 {
		return "all"
	}
	list := make([]string, len(ids))
	for i, id := range ids {
		list[i] = id.Name()
		if id == Leader {
			list[i] = "leader"
		}
	}
	return fmt.Sprint(list)
}

// check validates the fault, except for its node ids, which compileFault checks.
func (f *Fault) check(t Transport) error {
	if f.Kind == 0 || f.Kind >= faultKindLimit {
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
	if !f.isLinkFault() && len(f.Nodes) == 0 {
		return bad("it names no node")
	}
	if !f.isLinkFault() && (len(f.Peers) > 0 || f.OneWay) {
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
			return bad("%d per mille, delay %v; it needs Permille of at most 1000000000, Delay or Jitter", f.Permille,
				f.Delay)
		}
	}
	return nil
}
