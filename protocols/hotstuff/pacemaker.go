// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// graceViews is the number of views without a commit before the timeout grows. censorshipTimeouts is the number of
// timeouts for which a leader may ignore a request.
const (
	graceViews         = 6
	censorshipTimeouts = 8
)

// measuredViews is the number of a stable leader's views that count as one turn for the round-trip estimate. They span
// several pipelines, in which empty blocks are decided quickly and full blocks slowly.
const measuredViews = 32

// timeout is a TIMEOUT with the time of its arrival.
type timeout struct {
	Timeout
	at protocols.Time
}

// timeout returns the wait for the next QC. It follows the measured round trip; see package slots.
func (o *Orderer) timeout() time.Duration {
	turns := o.layout.turn - min(o.layout.turn, o.turnOf(o.root.View))
	return o.kit.RoundTimeout(turns - min(turns, graceViews/o.turn))
}

// advance enters the view after the highest certificate.
func (o *Orderer) advance() {
	view := max(o.qc.Block.View, o.tc.View) + 1
	if view <= o.view {
		return
	}
	o.view, o.recount = view, true
	o.timer.Stop()
	o.offers = slices.DeleteFunc(o.offers, func(x *offer) bool { return x.View+o.pipeline+viewSlack < view })
	o.polls = slices.DeleteFunc(o.polls, func(p *poll) bool { return p.view <= o.qc.Block.View || p.view+1 < view })
	if turn := o.turnOf(view); turn != o.layout.turn {
		if len(o.layout.inner) > 0 {
			o.leftTree, o.treeTimeout = o.Env.Now(), o.kit.RoundTimeout(0)
		}
		o.layout, o.entered, o.mustAnnounceQC = o.layoutOf(turn, o.Self, o.Replicas), o.Env.Now(), false
		o.missedProposals, o.adoptions = 0, 0
	} else if o.kind != twoChain {
		o.resume()
	}
}

// resume is called when a QC shows that the turn continues. It drops old TIMEOUTs, because TIMEOUTs from unrelated
// partitions would otherwise accumulate to f+1. If this replica timed out with fewer than f+1 others, it may vote
// again.
func (o *Orderer) resume() {
	last, others, oldest := o.last(o.view), 0, o.Env.Now().Add(-o.timeout())
	for i := range o.timeouts {
		switch m := &o.timeouts[i]; {
		case m.View < last || protocols.NodeID(i) == o.Self:
		case m.View == last && m.High < o.qc.Block.View && m.at < oldest:
			*m = timeout{}
		default:
			others++
		}
	}
	if o.timedOut >= o.view && others <= o.F && !o.censored() && !o.retriesTree() {
		o.timedOut, o.timeouts[o.Self] = 0, timeout{}
	}
}

// censored reports whether the leader has passed over one request for too long.
func (o *Orderer) censored() bool {
	return min(o.Starved(), o.Env.Now().Sub(o.entered)) > censorshipTimeouts*o.timeout()
}

// timeOut abandons the current turn.
func (o *Orderer) timeOut() {
	if o.timedOut >= o.view || o.kit.Recovering() {
		return
	}
	o.kit.Suspect(o.layout.root, o.View(), "its turn has timed out")
	o.timedOut, o.high = o.last(o.view), o.qc.Block.View
	o.persist(nil)
	m := o.ownTimeout()
	if next := o.leader(m.View + 1); next != o.Self && o.high > 0 {
		o.Env.Send(next, &Sync{QC: o.qc})
	}
	o.kit.Broadcast(m)
	o.timeouts[o.Self], o.recount = timeout{*m, o.Env.Now()}, true
}

func (o *Orderer) ownTimeout() *Timeout {
	return &Timeout{View: o.timedOut, High: o.high, Signature: o.kit.Sign(TagTimeout, timeoutSubject(o.Env.Auth(), o.timedOut, o.high))}
}

// onTimeout handles TIMEOUT.
func (o *Orderer) onTimeout(from protocols.NodeID, m *Timeout) {
	old := &o.timeouts[from]
	repeated := m.View == old.View && (o.kind == twoChain || m.High <= old.High) // a replica that resumed may time out again
	if m.View < o.view || m.View < old.View || repeated || m.View != o.last(m.View) ||
		!o.kit.Verify(TagTimeout, from, timeoutSubject(o.Env.Auth(), m.View, m.High), m.Signature) {
		return
	}
	*old, o.recount = timeout{*m, o.Env.Now()}, true
	if m.View > o.last(o.view) || m.High > o.qc.Block.View {
		o.Ask(from)
	}
}

// countTimeouts sends TIMEOUT once f+1 replicas have abandoned the current turn, and builds a TC from a quorum.
func (o *Orderer) countTimeouts() {
	for o.recount {
		o.recount = false
		last, gone, backed := o.last(o.view), 0, 0
		for i := range o.timeouts {
			if m := &o.timeouts[i]; m.View >= last {
				if gone++; m.View == last && m.High <= o.qc.Block.View {
					backed++
				}
			}
		}
		if gone > o.F {
			o.timeOut()
		}
		if backed < o.Quorum {
			continue
		}
		tc := TC{View: last}
		for i, m := range o.timeouts {
			if m.View == last && m.High <= o.qc.Block.View && len(tc.Timeouts.Numbers) < o.Quorum {
				tc.Timeouts.Add(protocols.NodeID(i), m.High, m.Signature)
			}
		}
		o.enter(tc)
	}
}

// onTC accepts a new TC, provided that this replica has a QC as high as any that the TC reports. It returns whether the
// TC was accepted.
func (o *Orderer) onTC(tc *TC) bool {
	if tc.View < o.view || tc.Timeouts.Highest() > o.qc.Block.View || !o.validTC(tc) {
		return false
	}
	o.enter(*tc)
	return true
}

func (o *Orderer) validTC(tc *TC) bool {
	return tc.View == o.last(tc.View) && o.Reported(TagTimeout, func(high uint64) protocols.Digest { return timeoutSubject(o.Env.Auth(), tc.View, high) }, &tc.Timeouts)
}

func (o *Orderer) enter(tc TC) {
	o.tc = tc
	o.advance()
	o.kit.ReportViewChange()
}

// tick retries a stuck fetch. It also abandons a turn despite progress if the leader censors a request, or if a tree
// should be retried.
func (o *Orderer) tick() {
	if o.censored() || o.retriesTree() {
		o.timeOut()
	}
	if o.kit.NeedsState() { // state transfer replaces the blocks that a correct replica has committed
		o.prune(o.Ahead().Slot-o.Window, 0)
		o.changed = true
	}
	if !o.asked.IsZero() && o.Env.Now() >= o.retryAt {
		o.retried = o.nextReplica(o.retried) // rotate separately, since a Byzantine replica can influence hint
		o.hint = o.retried
		o.fetch()
	}
}
