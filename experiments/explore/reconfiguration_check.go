// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
)

// invariantReconfiguration requires that each reconfiguration takes effect, and that the added replicas become members.
const invariantReconfiguration = "reconfiguration"

func (x *simulation) plannedChanges() []scenario.Turnover {
	if x.s.Membership == nil {
		return nil
	}
	return x.s.Membership.Changes
}

// finishedChanges returns the number of reconfigurations for which the operator has a result.
func (x *simulation) finishedChanges() int { return x.Changed() + len(x.Refused()) }

// nextChangeAt returns the planned time of the first unfinished reconfiguration, or 0 if all have finished.
func (x *simulation) nextChangeAt() protocols.Time {
	if pending := x.plannedChanges()[x.finishedChanges():]; len(pending) > 0 {
		return protocols.Time(pending[0].At)
	}
	return 0
}

// isReconfiguring reports whether a reconfiguration is unfinished, or an added replica has yet to become a member.
func (x *simulation) isReconfiguring() bool {
	return x.finishedChanges() < len(x.plannedChanges()) || len(x.Refused()) == 0 && x.absentMember() != protocols.Nobody
}

// absentMember returns a replica that was added to the cluster but has not become a member, or protocols.Nobody. It
// ignores replicas that are faulty, have a permanent fault, or are removed again.
func (x *simulation) absentMember() protocols.NodeID {
	var added []protocols.NodeID
	for _, c := range x.plannedChanges() {
		added = slices.DeleteFunc(append(added, assembly.NodeIDs(c.Join)...), func(id protocols.NodeID) bool {
			return slices.Contains(c.Leave, replicaNode(int(id)))
		})
	}
	for _, id := range added {
		isPermanent := func(f scenario.Fault) bool { return f.For == 0 && slices.Contains(f.Nodes, replicaNode(int(id))) }
		if x.progress.isNonMember[id] && x.Correct(id) && !slices.ContainsFunc(x.s.Faults, isPermanent) {
			return id
		}
	}
	return protocols.Nobody
}

// checkReconfigurations sets the verdict and returns true if a reconfiguration was rejected or has not finished.
func (x *simulation) checkReconfigurations(out *Outcome, bound time.Duration) bool {
	finished, planned, bound := x.finishedChanges(), len(x.plannedChanges()), bound.Round(time.Millisecond)
	switch absent := x.absentMember(); {
	case len(x.Refused()) > 0:
		out.Detail = "the cluster rejected " + x.Refused()[0]
	case finished < planned:
		out.Detail = fmt.Sprintf("reconfiguration %d of %d did not finish within %s after GST and the previous change",
			finished+1, planned, bound)
	case absent != protocols.Nobody:
		out.Node = absent
		out.Detail = fmt.Sprintf("replica %d did not become a member within %s after the last reconfiguration", absent, bound)
	default:
		return false
	}
	out.Verdict, out.Invariant = NoProgress, invariantReconfiguration
	out.Detail += fmt.Sprintf(" (epoch %d, %s)", x.progress.epoch, x.progress)
	return true
}
