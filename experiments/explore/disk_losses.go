// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"slices"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/format/strict"
	"github.com/edgebft/edgebft/protocols"
)

// loseDisks wipes all replicas in turn, as an operator may: each one after the previous one has reported its recovery.
// In half of the schedules, state transfer or another bulk message is held back meanwhile.
func (sp *Space) loseDisks(f *faultDraw) {
	s := f.s
	delete(s.Options.Set, "log") // a disk loss requires a log
	sp.applyFixed(&s.Options)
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

// afterRecovery reports whether a fault waits until a replica has recovered from a disk loss. Its victim then takes
// that replica's place among the f faulty ones.
func afterRecovery(f scenario.Fault) bool {
	return f.On != nil && f.On.Note == protocols.NoteRecovered && len(f.Nodes) == 1
}
