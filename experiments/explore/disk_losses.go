// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"slices"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/protocols"
)

// loseDisks wipes the disks of all replicas in sequence, as an operator might. Each replica is wiped after the previous
// replica has reported its recovery. In half of the schedules, bulk messages such as state transfers are held back
// meanwhile.
func (sp *Space) loseDisks(f *faultDraw) {
	s := f.s
	delete(s.Options.Set, "log") // a disk loss requires a log
	sp.applyFixedOptions(&s.Options)
	if sp.benign || s.Volatile() {
		return
	}
	fault := scenario.Fault{Kind: "crash", Disk: "wipe", At: strict.Duration(f.duration(f.horizon/16, f.horizon/4))}
	for _, r := range f.Perm(s.N) {
		fault.Nodes, fault.For = replicaNodes([]int{r}), strict.Duration(f.duration(0, f.horizon/50))
		s.Faults = append(s.Faults, fault)
		fault.At = strict.Duration(f.duration(0, f.horizon/50))
		fault.On = &scenario.Trigger{Event: protocols.EventProtocol.String(), Note: protocols.NoteRecovered, Node: replicaNode(r), Count: 1}
	}
	bulk := slices.DeleteFunc(s.MessageTypes(sp.entry), func(mt *protocols.MessageType) bool { return mt.Class != protocols.ClassBulk })
	if len(bulk) > 0 && f.oneIn(2) {
		hold := f.drawMessageClog(bulk)
		hold.For /= 2
		s.Faults = append(s.Faults, hold)
	}
}

// startsAfterRecovery reports whether a fault is triggered by a replica's recovery from a disk loss. The recovered
// replica no longer counts as faulty, so the triggered fault does not raise the number of replicas that are faulty at
// once.
func startsAfterRecovery(f scenario.Fault) bool {
	return f.On != nil && f.On.Note == protocols.NoteRecovered && len(f.Nodes) == 1
}
