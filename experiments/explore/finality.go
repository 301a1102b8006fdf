// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/certroute"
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
//
// An acknowledged request needs the same: its witnesses are the replicas that had executed it. Both are tracked through
// every view change until a later view starts. A witness that loses its disk is excused only until it has recovered.
type finalityChecker struct {
	n, t           int
	isByzantine    func(protocols.NodeID) bool
	views          map[replicaInEpoch]uint64
	recovered      map[protocols.NodeID]bool
	slotByIndex    map[replicaAtIndex]uint64
	confirms       map[confirmLink]*heightTimeline
	macOrigins     map[vectorMAC]macOrigin
	finalizedSlots []finalizedSlot
	// executions holds the replicas that have executed each request. acknowledged holds the first acknowledged request
	// for each view and set of witnesses.
	executions   map[protocols.RequestKey]execution
	acknowledged []acknowledgedRequest
	// checkpointViews holds the view of the latest stable checkpoint of each epoch. A replica may skip to that view.
	checkpointViews map[string]uint64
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
		nextView    uint64
		startedView uint64 // the latest view that had started at that time
		at          protocols.Time
	}
	execution struct {
		epochPath string
		replicas  uint64 // a bit set
	}
	acknowledgedRequest struct {
		execution
		key  protocols.RequestKey
		view uint64
	}
)

func newFinalityChecker(n, t int, byzantine func(protocols.NodeID) bool) *finalityChecker {
	return &finalityChecker{
		n: n, t: t, isByzantine: byzantine, views: map[replicaInEpoch]uint64{}, recovered: map[protocols.NodeID]bool{},
		slotByIndex: map[replicaAtIndex]uint64{}, confirms: map[confirmLink]*heightTimeline{}, silentDepartures: map[replicaInView]viewDeparture{},
		startedViews: map[string]uint64{}, viewsAtRestart: map[protocols.NodeID]map[string]uint64{},
		executions: map[protocols.RequestKey]execution{}, checkpointViews: map[string]uint64{},
		macOrigins: map[vectorMAC]macOrigin{},
	}
}

func (o *finalityChecker) onStep(t netsim.Transit) {
	switch m := t.Message.(type) {
	case *smr.Confirm:
		o.countConfirm(t, confirmOrigin{t.From, m.Term, m.Position})
	case *certroute.ConfirmVector:
		o.onConfirmVector(t, m)
	case *certroute.ForwardedConfirms:
		o.onForwardedConfirms(t, m)
	}
}

// countConfirm records that a CONFIRM has reached the receiver of t.
func (o *finalityChecker) countConfirm(t netsim.Transit, c confirmOrigin) {
	link := confirmLink{c.witness, replicaInView{replicaInEpoch{t.To, t.Path}, c.term}}
	if o.confirms[link] == nil {
		o.confirms[link] = new(heightTimeline)
	}
	o.confirms[link].add(t.At, c.position)
}

// Observe implements protocols.Observer.
func (o *finalityChecker) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	r := replicaInEpoch{node, ev.Path}
	switch {
	case ev.Kind == protocols.EventExecuted && node.IsReplica():
		key := protocols.RequestKey{Client: ev.Client, Timestamp: ev.Timestamp}
		o.executions[key] = execution{ev.Path, o.executions[key].replicas | 1<<node}
	case o.isByzantine(node):
	case ev.Kind == protocols.EventAccepted:
		o.onAccepted(protocols.RequestKey{Client: node, Timestamp: ev.Timestamp}, ev.View)
	case !node.IsReplica():
	case ev.Kind == protocols.EventCheckpoint:
		o.checkpointViews[ev.Path] = max(o.checkpointViews[ev.Path], ev.View)
	case ev.Note == protocols.NoteLost: // the replica is one of the t tolerated faults until it has recovered
		o.recovered[node] = false
	case ev.Note == protocols.NoteRecovered:
		o.recovered[node] = true
	case ev.Note == commitNote && ev.Index > ev.Timestamp: // the slot is not empty
		o.slotByIndex[replicaAtIndex{r, ev.Index}] = ev.Seq
	case ev.Kind == protocols.EventFinal && !ev.Root: // ev.Root is set for a checkpoint, which has a separate proof
		if slot, ok := o.slotByIndex[replicaAtIndex{r, ev.Index}]; ok {
			o.finalizedSlots = append(o.finalizedSlots, finalizedSlot{replicaInView{r, o.views[r]}, slot, at})
		}
	case ev.Kind == protocols.EventViewChange || ev.Kind == protocols.EventNewView:
		if o.recovered[node] && ev.View > o.views[r] && o.viewsAtRestart[node][r.epochPath] <= o.views[r] &&
			o.checkpointViews[r.epochPath] < ev.View {
			o.silentDepartures[replicaInView{r, o.views[r]}] = viewDeparture{ev.View, o.startedViews[r.epochPath], at}
		}
		if o.views[r] = ev.View; ev.Kind == protocols.EventNewView {
			o.startedViews[r.epochPath] = max(o.startedViews[r.epochPath], ev.View)
		}
	}
}

// onAccepted starts to track an acknowledged request, unless one with the same view and witnesses is tracked.
func (o *finalityChecker) onAccepted(key protocols.RequestKey, view uint64) {
	e := o.executions[key]
	if !slices.ContainsFunc(o.acknowledged, func(a acknowledgedRequest) bool { return a.execution == e && a.view == view }) {
		o.acknowledged = append(o.acknowledged, acknowledgedRequest{e, key, view})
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

// System implements protocols.SystemObserver. A crash excuses the VIEW-CHANGE that the node was about to send.
func (o *finalityChecker) System(ev *protocols.SystemEvent) {
	if ev.Kind == protocols.SystemCrash {
		maps.DeleteFunc(o.silentDepartures, func(r replicaInView, d viewDeparture) bool {
			return r.id == ev.Node && ev.At.Sub(d.at) <= maxViewChangeSendDelay
		})
	}
}

// Restarted implements netsim.Restarter.
func (o *finalityChecker) Restarted(node protocols.NodeID) {
	o.viewsAtRestart[node] = maps.Clone(o.startedViews)
}

// missesViewChange reports whether a replica sent no VIEW-CHANGE when it left the given view, or when it left a later
// view before another view had started.
func (o *finalityChecker) missesViewChange(r replicaInEpoch, view uint64, now protocols.Time) bool {
	for left, d := range o.silentDepartures {
		if left.replicaInEpoch == r && now.Sub(d.at) > maxViewChangeSendDelay &&
			(left.view == view || d.nextView > view && d.startedView <= view) {
			return true
		}
	}
	return false
}

func (o *finalityChecker) witnesses(d finalizedSlot, now protocols.Time) protocols.Group {
	return slices.DeleteFunc(slices.Clone(protocols.Replicas(o.n)), func(id protocols.NodeID) bool {
		confirms := o.confirms[confirmLink{id, d.replicaInView}]
		confirmed := id == d.id || confirms != nil && confirms.heightAt(d.at) >= d.slot
		return !confirmed || o.missesViewChange(replicaInEpoch{id, d.epochPath}, d.view, now)
	})
}

// checkAcknowledged returns a violation if silent replicas leave an acknowledged request with too few witnesses.
func (o *finalityChecker) checkAcknowledged(now protocols.Time) []protocols.Violation {
	for _, a := range o.acknowledged {
		var witnesses, silent protocols.Group
		for _, id := range protocols.Replicas(o.n) {
			switch {
			case a.replicas>>id&1 == 0:
			case o.missesViewChange(replicaInEpoch{id, a.epochPath}, a.view, now):
				silent = append(silent, id)
			default:
				witnesses = append(witnesses, id)
			}
		}
		if len(silent) > 0 && len(witnesses) <= o.t {
			return []protocols.Violation{{
				Invariant: invariantFinality, At: now, Node: silent[0],
				Detail: fmt.Sprintf("has recovered from a disk loss but misses a view change, so only the witnesses %v "+
					"report request %s/%d, which was acknowledged in view %d; %d are required",
					witnesses, a.key.Client.Name(), a.key.Timestamp, a.view, o.t+1),
			}}
		}
	}
	return nil
}

// Finish implements protocols.Observer.
func (o *finalityChecker) Finish(now protocols.Time) []protocols.Violation {
	for _, d := range o.finalizedSlots {
		if w := o.witnesses(d, now); len(w) <= o.t {
			return []protocols.Violation{{
				Invariant: invariantFinality, At: d.at, Node: d.id,
				Detail: fmt.Sprintf("finalizes slot %d in view %d, but only the witnesses %v take part in the view change; "+
					"%d are required", d.slot, d.view, w, o.t+1),
			}}
		}
	}
	return o.checkAcknowledged(now)
}
