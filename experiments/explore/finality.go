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
	// commitNote is the note of the event that XPaxos emits when it adds an entry to its commit log.
	commitNote = "commits"
	// maxViewChangeSendDelay is the time allowed for a replica to log and send its VIEW-CHANGE.
	maxViewChangeSendDelay = time.Second
)

// finalityChecker checks the premise of XPaxos's finality rule: a replica finalizes a slot only if t+1 witnesses take
// part in the next view change. The witnesses are the replica itself and the replicas whose CONFIRM it has received.
// With fewer witnesses, t Byzantine replicas could roll the slot back. Random schedules almost never produce the exact
// timing that this attack needs, so the premise is checked directly.
type finalityChecker struct {
	n, t           int
	isByzantine    func(protocols.NodeID) bool
	views          map[replicaInEpoch]uint64
	recovered      map[protocols.NodeID]bool
	slotByIndex    map[replicaAtIndex]uint64
	confirms       map[confirmLink]*heightTimeline
	finalizedSlots []finalizedSlot
	// silentDepartures holds the views that a replica has left without sending a VIEW-CHANGE. It covers only replicas
	// that have recovered from a disk loss.
	silentDepartures map[replicaInView]viewDeparture
	// startedViews holds the latest started view of each epoch, keyed by the epoch's instance path. viewsAtRestart holds
	// a snapshot of startedViews from each replica's last restart.
	//
	// The snapshot shows which view changes happened while the replica was down. The replica need not take part in those
	// view changes, because it was one of the t faulty replicas then.
	startedViews   map[string]uint64
	viewsAtRestart map[protocols.NodeID]map[string]uint64
}

type (
	replicaInEpoch struct {
		id        protocols.NodeID
		epochPath string
	}
	replicaInView struct {
		replicaInEpoch
		view uint64
	}
	replicaAtIndex struct {
		replicaInEpoch
		index uint64
	}
	confirmLink struct {
		from protocols.NodeID
		to   replicaInView
	}
	finalizedSlot struct {
		replicaInView
		slot uint64
		at   protocols.Time
	}
	viewDeparture struct {
		nextView uint64
		at       protocols.Time
	}
)

func newFinalityChecker(n, t int, byzantine func(protocols.NodeID) bool) *finalityChecker {
	return &finalityChecker{
		n: n, t: t, isByzantine: byzantine, views: map[replicaInEpoch]uint64{}, recovered: map[protocols.NodeID]bool{},
		slotByIndex: map[replicaAtIndex]uint64{}, confirms: map[confirmLink]*heightTimeline{}, silentDepartures: map[replicaInView]viewDeparture{},
		startedViews: map[string]uint64{}, viewsAtRestart: map[protocols.NodeID]map[string]uint64{},
	}
}

func (o *finalityChecker) onStep(t netsim.Transit) {
	if m, ok := t.Message.(*smr.Confirm); ok {
		link := confirmLink{t.From, replicaInView{replicaInEpoch{t.To, t.Path}, m.Term}}
		if o.confirms[link] == nil {
			o.confirms[link] = new(heightTimeline)
		}
		o.confirms[link].add(t.At, m.Position)
	}
}

// Observe implements protocols.Observer.
func (o *finalityChecker) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	r := replicaInEpoch{node, ev.Path}
	switch {
	case !node.IsReplica() || o.isByzantine(node):
	// The replica has lost its disk, so it is one of the t tolerated faults. Earlier slots that have enough witnesses at
	// this point need no further check.
	case ev.Note == protocols.NoteLost:
		o.recovered[node] = false
		o.finalizedSlots = slices.DeleteFunc(o.finalizedSlots, func(d finalizedSlot) bool { return len(o.witnesses(d, at)) > o.t })
	case ev.Note == protocols.NoteRecovered:
		o.recovered[node] = true
	case ev.Note == commitNote && ev.Index > ev.Timestamp: // the slot is not empty
		o.slotByIndex[replicaAtIndex{r, ev.Index}] = ev.Seq
	case ev.Kind == protocols.EventFinal && !ev.Root: // ev.Root is set for a checkpoint, which has a separate proof
		if slot, ok := o.slotByIndex[replicaAtIndex{r, ev.Index}]; ok {
			o.finalizedSlots = append(o.finalizedSlots, finalizedSlot{replicaInView{r, o.views[r]}, slot, at})
		}
	case ev.Kind == protocols.EventViewChange || ev.Kind == protocols.EventNewView:
		if o.recovered[node] && ev.View > o.views[r] && o.viewsAtRestart[node][r.epochPath] <= o.views[r] {
			o.silentDepartures[replicaInView{r, o.views[r]}] = viewDeparture{ev.View, at}
		}
		if o.views[r] = ev.View; ev.Kind == protocols.EventNewView {
			o.startedViews[r.epochPath] = max(o.startedViews[r.epochPath], ev.View)
		}
	}
}

// Sent implements protocols.SendObserver.
func (o *finalityChecker) Sent(_ protocols.Time, node protocols.NodeID, path string, mt *protocols.MessageType, m protocols.WireMessage) {
	if mt.Tag == xpaxos.TagViewChange {
		maps.DeleteFunc(o.silentDepartures, func(r replicaInView, d viewDeparture) bool {
			return r.replicaInEpoch == replicaInEpoch{node, path} && d.nextView == mt.Round(m).View
		})
	}
}

// Restarted implements netsim.Restarter. It excuses the node's missing VIEW-CHANGE messages, because the crash may have
// lost them.
func (o *finalityChecker) Restarted(node protocols.NodeID) {
	o.viewsAtRestart[node] = maps.Clone(o.startedViews)
	maps.DeleteFunc(o.silentDepartures, func(r replicaInView, _ viewDeparture) bool { return r.id == node })
}

func (o *finalityChecker) witnesses(d finalizedSlot, now protocols.Time) protocols.Group {
	return slices.DeleteFunc(slices.Clone(protocols.Replicas(o.n)), func(id protocols.NodeID) bool {
		confirms := o.confirms[confirmLink{id, d.replicaInView}]
		confirmed := id == d.id || confirms != nil && confirms.heightAt(d.at) >= d.slot
		left, silent := o.silentDepartures[replicaInView{replicaInEpoch{id, d.epochPath}, d.view}]
		return !confirmed || silent && now.Sub(left.at) > maxViewChangeSendDelay
	})
}

// Finish implements protocols.Observer.
func (o *finalityChecker) Finish(now protocols.Time) []protocols.Violation {
	for _, d := range o.finalizedSlots {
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
