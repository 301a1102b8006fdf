// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/strict"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// loseDisks wipes all replicas in turn, as an operator may: each one after the previous one has reported its recovery.
// In half of the schedules, state transfer or another bulk message is held back meanwhile.
func (sp *Space) loseDisks(f *faultDraw) {
	s := f.s
	delete(s.Options.Set, "log") // without a log there is no disk to lose
	sp.fix(&s.Options)
	if sp.benign || s.Volatile() {
		return
	}
	fault := scenario.Fault{Kind: "crash", Disk: "wipe", At: strict.Duration(f.duration(f.horizon/16, f.horizon/4))}
	for _, r := range f.Perm(s.N) {
		fault.Nodes, fault.For = nodes([]int{r}), strict.Duration(f.duration(0, f.horizon/50))
		s.Faults = append(s.Faults, fault)
		fault.At = strict.Duration(f.duration(0, f.horizon/50))
		fault.On = &scenario.Trigger{Event: protocols.EventProtocol.String(), Note: protocols.NoteRecovered, Node: node(r), Count: 1}
	}
	bulk := slices.DeleteFunc(s.MessageTypes(sp.entry), func(mt *protocols.MessageType) bool { return mt.Class != protocols.ClassBulk })
	if len(bulk) > 0 && f.oneIn(2) {
		hold := f.hold(bulk)
		hold.For /= 2
		s.Faults = append(s.Faults, hold)
	}
}

// afterRecovery reports whether a fault waits until a replica has recovered from a disk loss. Its victim then takes that
// replica's place among the f faulty ones.
func afterRecovery(f scenario.Fault) bool {
	return f.On != nil && f.On.Note == protocols.NoteRecovered && len(f.Nodes) == 1
}

// recoveries checks the invariant "recovery": a replica that reports its recovery from a disk loss is back in the epoch
// in which it may have voted before.
type recoveries struct {
	correct        func(protocols.NodeID) bool
	epoch, highest []uint64 // by replica
	count          int
	found          []protocols.Violation
}

// Observe implements protocols.Observer.
func (r *recoveries) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if ev.Kind != protocols.EventProtocol || !node.IsReplica() {
		return
	}
	switch ev.Note {
	case protocols.NoteMember:
		r.epoch[node] = ev.Seq
	case protocols.NoteRecovered:
		if r.count++; r.correct(node) && r.epoch[node] < r.highest[node] {
			r.found = append(r.found, protocols.Violation{Invariant: "recovery", At: at, Node: node, Detail: fmt.Sprintf(
				"reports its recovery from a disk loss in epoch %d, but has already voted in epoch %d", r.epoch[node], r.highest[node])})
		}
	}
}

// Sent implements protocols.SendObserver.
func (r *recoveries) Sent(_ protocols.Time, node protocols.NodeID, path string, _ *protocols.MessageType, _ protocols.WireMessage) {
	if node.IsReplica() && r.epoch[node] > r.highest[node] {
		r.highest[node] = max(r.highest[node], epoch.OfPath(path))
	}
}

// Finish implements protocols.Observer.
func (r *recoveries) Finish(protocols.Time) []protocols.Violation { return r.found }
