// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/xpaxos"
)

const (
	invariantFinality = "finality"
	// commitNote marks XPaxos's event for a commit log entry.
	commitNote = "commits"
	// viewChangeDelay is the time that a replica has to log and send its VIEW-CHANGE.
	viewChangeDelay = time.Second
)

// finality checks the premise of XPaxos's finality rule: a replica finalizes a slot only with t+1 witnesses that take
// part in the next view change. Witnesses are the replica itself and those whose CONFIRM it has received. With fewer,
// t Byzantine replicas can roll the slot back, but random schedules almost never time that attack correctly.
type finality struct {
	n, t      int
	byzantine func(protocols.NodeID) bool
	views     map[replicaInEpoch]uint64
	recovered map[protocols.NodeID]bool
	slots     map[executedAt]uint64
	confirms  map[confirmLink]*timeline
	decisions []finalized
	// silent holds the views that a replica has left without a VIEW-CHANGE after its recovery from a disk loss.
	silent map[replicaInView]departure
	// started holds the latest started view of each epoch, and atRestart a copy from each replica's last restart. A
	// replica that was down during a view change counts among the t faulty replicas, and may skip that view change.
	started   map[string]uint64
	atRestart map[protocols.NodeID]map[string]uint64
}

type (
	replicaInEpoch struct {
		id   protocols.NodeID
		path string
	}
	replicaInView struct {
		replicaInEpoch
		view uint64
	}
	executedAt struct {
		replicaInEpoch
		index uint64
	}
	confirmLink struct {
		from protocols.NodeID
		to   replicaInView
	}
	finalized struct {
		replicaInView
		slot uint64
		at   protocols.Time
	}
	departure struct {
		nextView uint64
		at       protocols.Time
	}
)

func newFinality(n, t int, byzantine func(protocols.NodeID) bool) *finality {
	return &finality{
		n: n, t: t, byzantine: byzantine, views: map[replicaInEpoch]uint64{}, recovered: map[protocols.NodeID]bool{},
		slots: map[executedAt]uint64{}, confirms: map[confirmLink]*timeline{}, silent: map[replicaInView]departure{},
		started: map[string]uint64{}, atRestart: map[protocols.NodeID]map[string]uint64{},
	}
}

func (o *finality) onStep(t netsim.Transit) {
	if m, ok := t.Message.(*smr.Confirm); ok {
		link := confirmLink{t.From, replicaInView{replicaInEpoch{t.To, t.Path}, m.Term}}
		if o.confirms[link] == nil {
			o.confirms[link] = new(timeline)
		}
		o.confirms[link].add(t.At, m.Position)
	}
}

// Observe implements protocols.Observer.
func (o *finality) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	r := replicaInEpoch{node, ev.Path}
	switch {
	case !node.IsReplica() || o.byzantine(node):
	case ev.Note == protocols.NoteLost: // the replica is one of the t faulty witnesses of the earlier slots
		o.recovered[node] = false
		o.decisions = slices.DeleteFunc(o.decisions, func(d finalized) bool { return len(o.witnesses(d, at)) > o.t })
	case ev.Note == protocols.NoteRecovered:
		o.recovered[node] = true
	case ev.Note == commitNote && ev.Index > ev.Timestamp: // the slot is not empty
		o.slots[executedAt{r, ev.Index}] = ev.Seq
	case ev.Kind == protocols.EventFinal && !ev.Root: // a checkpoint has a root, and its own proof
		if slot, ok := o.slots[executedAt{r, ev.Index}]; ok {
			o.decisions = append(o.decisions, finalized{replicaInView{r, o.views[r]}, slot, at})
		}
	case ev.Kind == protocols.EventViewChange || ev.Kind == protocols.EventNewView:
		if o.recovered[node] && ev.View > o.views[r] && o.atRestart[node][r.path] <= o.views[r] {
			o.silent[replicaInView{r, o.views[r]}] = departure{ev.View, at}
		}
		if o.views[r] = ev.View; ev.Kind == protocols.EventNewView {
			o.started[r.path] = max(o.started[r.path], ev.View)
		}
	}
}

// Sent implements protocols.SendObserver.
func (o *finality) Sent(_ protocols.Time, node protocols.NodeID, path string, mt *protocols.MessageType, m protocols.WireMessage) {
	if mt.Tag == xpaxos.TagViewChange {
		maps.DeleteFunc(o.silent, func(r replicaInView, d departure) bool {
			return r.replicaInEpoch == replicaInEpoch{node, path} && d.nextView == mt.Round(m).View
		})
	}
}

// Restarted implements netsim.Restarter. A crash may have lost a VIEW-CHANGE.
func (o *finality) Restarted(node protocols.NodeID) {
	o.atRestart[node] = maps.Clone(o.started)
	maps.DeleteFunc(o.silent, func(r replicaInView, _ departure) bool { return r.id == node })
}

func (o *finality) witnesses(d finalized, now protocols.Time) protocols.Group {
	return slices.DeleteFunc(slices.Clone(protocols.Replicas(o.n)), func(id protocols.NodeID) bool {
		confirms := o.confirms[confirmLink{id, d.replicaInView}]
		confirmed := id == d.id || confirms != nil && confirms.heightAt(d.at) >= d.slot
		left, silent := o.silent[replicaInView{replicaInEpoch{id, d.path}, d.view}]
		return !confirmed || silent && now.Sub(left.at) > viewChangeDelay
	})
}

// Finish implements protocols.Observer.
func (o *finality) Finish(now protocols.Time) []protocols.Violation {
	for _, d := range o.decisions {
		if w := o.witnesses(d, now); len(w) <= o.t {
			return []protocols.Violation{{
				Invariant: invariantFinality, At: d.at, Node: d.id,
				Detail: fmt.Sprintf("finalizes slot %d in view %d, but only the witnesses %v take part in the next view change; "+
					"%d are required", d.slot, d.view, w, o.t+1),
			}}
		}
	}
	return nil
}
