// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"

	"github.com/edgebft/edgebft/protocols"
)

// FaultKind is the type of a fault.
type FaultKind uint8

// Kinds of fault.
const (
	// FaultCrash kills the processes of Nodes at once. Non-durable state and messages that have not left the NIC are
	// lost. With For, the nodes restart after that time, with their disks unless Wipe is set. Crashing a node that is
	// already down has no effect, but the end of the fault restarts it.
	FaultCrash FaultKind = iota + 1
	// FaultRecover starts Nodes that are down; Wipe empties their disks first.
	FaultRecover
	// FaultPause stops the processes of Nodes; messages wait for them. With For they resume after that time, unless
	// another pause is active.
	FaultPause
	// FaultResume ends all pauses of Nodes.
	FaultResume
	// FaultPartition cuts connections: between the sets of Groups (nodes in no set keep all connections), or between
	// Nodes and Peers. Messages sent across the partition are lost; with streams both ends get a Lost notice, the
	// receiver when messages come through again.
	FaultPartition
	// FaultDelay slows the links between Nodes and Peers by Delay, and up to
	// Jitter more.
	FaultDelay
	// FaultLoss drops each datagram or TCP segment with probability Fault.PPM.
	FaultLoss
	// FaultDuplicate delivers a datagram twice with probability Fault.PPM, at most Fault.Jitter apart.
	FaultDuplicate
	// FaultReorder delays a datagram by up to Fault.Jitter with probability Fault.PPM.
	FaultReorder
	// FaultCorrupt corrupts a message with probability Fault.PPM. Corrupt messages fail admission.
	FaultCorrupt
	// FaultClog stops the links; messages sent meanwhile arrive in a burst when the fault ends. It requires a duration
	// (Fault.For).
	FaultClog
	// FaultSlowCPU multiplies the CPU costs of the hosts of Nodes by Fault.Permille/1000.
	FaultSlowCPU
	// FaultSlowDisk multiplies the duration of syncs on the hosts of Nodes by Permille and adds Delay, and up to Jitter
	// more.
	FaultSlowDisk
	// FaultClock applies the error in Fault.Clock to the wall clock of each host of Nodes.
	FaultClock
	// FaultDiskCorrupt corrupts, with probability Fault.PPM, each record that is on the disks of Nodes at that moment
	// (bit rot). A process detects this when it reads its log at startup, and boots as Wiped.
	FaultDiskCorrupt
	// FaultDiskError fails every log write of Nodes. A process stops at the first failure; with For, it restarts from
	// its durable state when the fault ends.
	FaultDiskError
	// FaultDiskFull leaves each process Room bytes of free log space; compaction frees space. A process stops at the
	// first record that does not fit, and restarts when the fault ends.
	FaultDiskFull
	// FaultCapacity limits each node to a total of Rate bit/s over the links between Nodes and Peers. Excess messages
	// are queued up to the queue size of the host's link, then dropped with a notice. A message is forwarded once it
	// has passed the bottleneck completely. A backlog passes to the next limit, or drains at the rate of the host's link.
	FaultCapacity
	// FaultDiskMisdirect sends, with probability Fault.PPM, each record that Nodes write to the wrong position in the
	// log while the disk reports success: the record is missing where it belongs, and another may be overwritten by it.
	// A process detects this when it reads its log at startup, and boots as Wiped.
	FaultDiskMisdirect
	faultKindLimit
)

var faultNames = [...]string{
	"?", "crash", "recover", "pause", "resume", "partition", "delay", "loss", "duplicate", "reorder", "corrupt", "clog",
	"slow-cpu", "slow-disk", "clock", "disk-corrupt", "disk-error", "disk-full", "capacity", "disk-misdirect",
}

func (k FaultKind) String() string {
	if int(k) < len(faultNames) {
		return faultNames[k]
	}
	return faultNames[0]
}

// FaultKinds returns the names that ParseFaultKind accepts.
func FaultKinds() []string { return append([]string(nil), faultNames[1:]...) }

// ParseFaultKind returns the kind with the given name. For an unknown name, the error suggests the closest match.
func ParseFaultKind(name string) (FaultKind, error) {
	for i, n := range faultNames {
		if i > 0 && n == name {
			return FaultKind(i), nil
		}
	}
	return 0, fmt.Errorf("unknown fault %q%s", name, protocols.Suggest(name, FaultKinds()))
}
