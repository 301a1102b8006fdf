// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"
	"sort"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/protocols"
)

// faultDraw draws the faults of one schedule.
type faultDraw struct {
	draw
	s         *scenario.Scenario
	horizon   time.Duration
	byzantine []int
	// maxDiskLosses is the number of correct replicas that may lose their disk. The number is limited because a replica
	// that has lost its signed messages counts as Byzantine. If mayHideLoss is set, such a replica may even behave as if
	// it had lost nothing.
	maxDiskLosses int
	mayHideLoss   bool
	wiped         map[int]bool
	// volatile is set if replicas keep no log, so that every crash loses their votes.
	volatile bool
}

func replicaNode(replica int) scenario.Node { return scenario.Node(fmt.Sprint(replica)) }

func replicaNodes(replicas []int) []scenario.Node {
	out := make([]scenario.Node, len(replicas))
	for i, r := range replicas {
		out[i] = replicaNode(r)
	}
	return out
}

// drawFaults appends faults to the scenario. The kinds of these faults come from a random subset of the given kinds.
func (f *faultDraw) drawFaults(kinds []string, st Strategy) {
	if st.lossy {
		f.s.Faults = append(f.s.Faults, scenario.Fault{
			Kind: "loss", For: strict.Duration(f.horizon), Loss: strict.PPM(f.between(100_000, 666_000)),
		})
	}
	for _, kind := range kinds {
		on, count := f.oneIn(3), f.between(1, 3)
		if len(kinds) <= 3 {
			on = !f.oneIn(3)
		}
		if st.Name == "delays" {
			on, count = true, f.between(1, 6)
		}
		if !on {
			continue
		}
		for range count {
			if fault, ok := f.drawFault(kind); ok {
				f.s.Faults = append(f.s.Faults, fault)
			}
		}
	}
	if st.failsLeaders {
		for range f.between(2, 6) {
			f.s.Faults = append(f.s.Faults, f.drawLeaderFault())
		}
	}
	if st.failsLinks {
		f.failLinks()
	}
	if st.hasTriggeredFaults && f.oneIn(2) {
		for range f.between(1, 3) {
			f.s.Faults = append(f.s.Faults, f.drawTriggeredFault())
		}
	}
	f.sortFaults()
}

func (f *faultDraw) sortFaults() {
	sort.SliceStable(f.s.Faults, func(i, j int) bool { return f.s.Faults[i].At < f.s.Faults[j].At })
}

// drawLeaderFault draws a fault that hits the current leader. The fault is short, so that a schedule spans several
// views.
func (f *faultDraw) drawLeaderFault() scenario.Fault {
	at := time.Duration(f.between(0, int64(f.horizon*9/10))).Truncate(time.Microsecond)
	length := f.duration(f.horizon/50, min(f.horizon/3, f.horizon-at))
	fault := scenario.Fault{Kind: "isolate", At: strict.Duration(at), For: strict.Duration(length), Nodes: []scenario.Node{scenario.Primary}}
	switch f.IntN(6) {
	case 0:
		fault.Kind = "pause"
	case 1:
		if !f.volatile { // without a log, a crashed replica would count as one of the f faulty replicas
			fault.Kind = "crash"
		}
	case 2:
		fault.OneWay = true
	}
	return fault
}

// drawTriggeredFault draws a fault that is triggered by a protocol event, and begins just after that event.
func (f *faultDraw) drawTriggeredFault() scenario.Fault {
	events := [...]protocols.EventKind{
		protocols.EventNewView, protocols.EventNewView, protocols.EventViewChange, protocols.EventCommitted,
		protocols.EventExecuted, protocols.EventCheckpoint, protocols.EventTransfer,
	}
	fault := scenario.Fault{
		Kind: "isolate", For: strict.Duration(f.duration(f.horizon/50, f.horizon/3)), Nodes: replicaNodes(f.subset(f.s.Machines(), 2)),
		On: &scenario.Trigger{Event: events[f.IntN(len(events))].String(), Count: int(f.logUniform(1, 8))},
	}
	if f.oneIn(2) {
		fault.On.Node = replicaNode(f.IntN(f.s.Machines()))
	}
	if !f.oneIn(3) {
		fault.At = strict.Duration(f.duration(time.Microsecond, 3*time.Millisecond))
	}
	switch f.IntN(4) {
	case 0:
		fault.Kind = "pause"
	case 1:
		if !f.volatile {
			fault.Kind = "crash"
		}
	case 2:
		fault.OneWay = true
	}
	return fault
}

// drawFault draws one fault of the given kind. The fault ends before GST.
func (f *faultDraw) drawFault(kind string) (scenario.Fault, bool) {
	at := time.Duration(f.between(0, int64(f.horizon*9/10)))
	at -= at % time.Microsecond
	length := f.duration(f.horizon/100, f.horizon-at)
	fault := scenario.Fault{Kind: kind, At: strict.Duration(at), For: strict.Duration(length)}
	n := f.s.Machines()
	switch kind {
	case "crash":
		return fault, f.chooseCrashVictims(&fault)
	case "pause":
		fault.Nodes = replicaNodes(f.subset(n, n))
		if f.oneIn(4) {
			fault.Nodes = f.drawClientProcess()
		}
	case "disk-corrupt":
		return fault, f.corruptDisk(&fault)
	case "disk-misdirect":
		return fault, f.misdirectWrites(&fault)
	case "disk-error", "disk-full":
		if f.volatile {
			return fault, false
		}
		fault.Nodes = replicaNodes(f.subset(n, n))
		if f.oneIn(4) {
			fault.Nodes = []scenario.Node{scenario.Primary}
		}
		if kind == "disk-full" {
			fault.Room = strict.Bytes(f.logUniform(0, 4096))
		}
	case "reorder":
		if f.s.Transport != "datagram" {
			return fault, false
		}
		f.chooseLinks(&fault)
		fault.Reorder = strict.PPM(f.logUniform(10_000, 1_000_000))
	case "capacity":
		f.chooseLinks(&fault)
		fault.Rate = strict.BitRate(f.logUniform(100_000, 100_000_000))
	case "isolate":
		fault.Nodes = replicaNodes(f.subset(n, 1))
		if f.oneIn(4) {
			fault.Nodes = []scenario.Node{scenario.Primary}
		}
		fault.OneWay = f.oneIn(3)
	case "partition":
		for len(fault.Groups) == 0 { // assign nodes uniformly to the two or three sides of the partition
			sides := make([][]scenario.Node, f.between(2, 3))
			for r := range n {
				i := f.IntN(len(sides))
				sides[i] = append(sides[i], replicaNode(r))
			}
			for _, side := range sides {
				if len(side) > 0 && len(side) < n {
					fault.Groups = append(fault.Groups, side)
				}
			}
		}
		fault.OneWay = f.oneIn(3)
	case "slow-link":
		f.chooseLinks(&fault)
		fault.Delay = strict.Duration(f.duration(100*time.Microsecond, f.horizon/4))
		if f.oneIn(2) {
			fault.Jitter = strict.Duration(f.duration(100*time.Microsecond, f.horizon/4))
		}
	case "loss":
		if f.s.Transport == "stream" {
			return fault, false
		}
		f.chooseLinks(&fault)
		fault.Loss = strict.PPM(f.logUniform(10_000, 1_000_000))
		if f.s.Transport == "tcp" {
			fault.Loss = min(fault.Loss, 300_000) // TCP stalls at higher loss rates
		}
	case "duplicate":
		if f.s.Transport != "datagram" {
			return fault, false
		}
		f.chooseLinks(&fault)
		fault.Duplicate = strict.PPM(f.logUniform(10_000, 1_000_000))
	case "corrupt":
		f.chooseLinks(&fault)
		fault.Corrupt = strict.PPM(f.logUniform(10_000, 500_000))
	case "clog":
		f.chooseLinks(&fault)
	case "slow-cpu":
		if f.s.Costs == "none" {
			return fault, false
		}
		fault.Nodes = replicaNodes(f.subset(n, n))
		fault.Slowdown = int(f.logUniform(2, 1000))
	case "slow-disk":
		fault.Nodes = replicaNodes(f.subset(n, n))
		fault.Fsync = strict.Duration(f.duration(100*time.Microsecond, 20*time.Millisecond))
	case "clock":
		fault.Nodes = replicaNodes(f.subset(n, n))
		if f.oneIn(4) {
			fault.Shape = []string{"periodic", "step", "noisy"}[f.IntN(3)]
			fault.Amplitude = strict.Duration(f.duration(time.Millisecond, 10*time.Second))
			fault.Period = strict.Duration(f.duration(time.Millisecond, f.horizon))
		} else if f.oneIn(2) {
			fault.Offset = strict.Duration(f.duration(time.Millisecond, 10*time.Second))
			if f.oneIn(2) {
				fault.Offset = -fault.Offset
			}
		} else {
			fault.Drift = strict.PPM(f.logUniform(10, 400_000))
			if f.oneIn(2) {
				fault.Drift = -fault.Drift
			}
		}
	}
	return fault, true
}

// chooseCrashVictims sets the nodes of a crash fault: one replica, a random subset of the replicas, the current
// primary, or a client process. At most f.maxDiskLosses correct replicas lose their disks. It reports whether the
// chosen crash is allowed.
func (f *faultDraw) chooseCrashVictims(fault *scenario.Fault) bool {
	n := f.s.Machines()
	targetKind, wipe, torn := f.IntN(7), f.oneIn(2), f.oneIn(2)
	if targetKind == 6 {
		fault.Nodes = f.drawClientProcess()
		return f.s.Workload.App == "kv" || f.s.Workload.App == "micro" // other load generators may not survive a crash
	}
	if torn {
		fault.Disk = "torn"
	}
	if targetKind > 1 || f.volatile {
		victim := f.IntN(n)
		fault.Nodes = []scenario.Node{replicaNode(victim)}
		if !wipe && !f.volatile {
			return true
		}
		if !f.reserveDiskLoss(victim) {
			return !f.volatile
		}
		if wipe {
			fault.Disk = "wipe"
			if f.mayHideLoss && f.oneIn(3) {
				fault.Disk = "forget"
			}
		}
		return true
	}
	if targetKind == 0 {
		fault.Nodes = replicaNodes(f.subset(n, n))
	} else {
		fault.Nodes = []scenario.Node{scenario.Primary}
	}
	return true
}

// reserveDiskLoss reports whether victim may lose its disk within the fault bound, and if so counts it as faulty.
func (f *faultDraw) reserveDiskLoss(victim int) bool {
	switch {
	case contains(f.byzantine, victim), f.wiped[victim]: // counts as faulty already
	case len(f.wiped) < f.maxDiskLosses:
		f.wiped[victim] = true
	default:
		return false
	}
	return true
}

// corruptDisk corrupts a replica's disk, and later restarts the replica so that it detects the corruption.
func (f *faultDraw) corruptDisk(fault *scenario.Fault) bool {
	victim := f.IntN(f.s.Machines())
	if f.volatile || !f.reserveDiskLoss(victim) {
		return false
	}
	later := *fault
	later.Kind, later.Nodes = "crash", []scenario.Node{replicaNode(victim)}
	later.At += strict.Duration(f.duration(time.Microsecond, later.For.Std()/2))
	later.For -= later.At - fault.At
	f.s.Faults = append(f.s.Faults, later)
	fault.For, fault.Nodes = 0, later.Nodes
	fault.Corrupt = strict.PPM(f.logUniform(10_000, 1_000_000))
	return true
}

// misdirectWrites makes a replica's disk write data to the wrong location, and restarts the replica so that it detects
// the corruption. The restart usually happens while the fault is still active, so that the next incarnation's writes
// are misdirected too.
func (f *faultDraw) misdirectWrites(fault *scenario.Fault) bool {
	victim := f.IntN(f.s.Machines())
	if f.volatile || !f.reserveDiskLoss(victim) {
		return false
	}
	fault.Nodes = []scenario.Node{replicaNode(victim)}
	fault.Misdirect = strict.PPM(f.logUniform(10_000, 1_000_000))
	later := scenario.Fault{Kind: "crash", At: fault.At, For: fault.For, Nodes: fault.Nodes}
	later.At += strict.Duration(f.duration(time.Microsecond, fault.For.Std()/2))
	later.For -= later.At - fault.At
	fault.For = strict.Duration(f.duration(time.Microsecond, fault.For.Std()))
	f.s.Faults = append(f.s.Faults, later)
	return true
}

// drawClientProcess returns the clients of a random client process.
func (f *faultDraw) drawClientProcess() []scenario.Node {
	all := f.s.ClientProcesses()
	p := all[f.IntN(len(all))]
	var out []scenario.Node
	for c := p.First; c < p.First+p.Count; c++ {
		out = append(out, scenario.Node(fmt.Sprintf("c%d", c)))
	}
	return out
}

// chooseLinks chooses the senders and the receivers that a fault affects. Each of the two lists is either empty, which
// means all nodes, or a subset.
func (f *faultDraw) chooseLinks(fault *scenario.Fault) {
	n := f.s.Machines()
	if f.oneIn(2) {
		fault.From = replicaNodes(f.subset(n, n))
	}
	if f.oneIn(2) {
		fault.To = replicaNodes(f.subset(n, n))
	}
	if len(fault.From) == 1 && len(fault.To) == 1 && fault.From[0] == fault.To[0] {
		fault.To = nil // all nodes, because a node has no link to itself
	}
}

func contains(list []int, x int) bool {
	for _, y := range list {
		if x == y {
			return true
		}
	}
	return false
}
