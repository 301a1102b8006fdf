// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// graceViews is the number of views without a commit before the timeout grows. censorshipTimeoutFactor is how long a
// leader may ignore a request, as a multiple of the round timeout.
const (
	graceViews              = 6
	censorshipTimeoutFactor = 8
)

// viewsPerMeasuredTurn is the number of views that the round-trip estimator treats as one sample if the leader is
// stable. With rotating leaders, a sample is one leader turn. A sample spans several pipeline depths, so that it
// includes both fast empty blocks and slow full blocks.
const viewsPerMeasuredTurn = 32

// receivedTimeout is a TIMEOUT with the time of its arrival.
type receivedTimeout struct {
	Timeout
	at protocols.Time
}

// currentTimeout returns how long to wait for the next QC. The timeout adapts to the measured round trip; see package
// slots.
func (o *Orderer) currentTimeout() time.Duration {
	turns := o.layout.turn - min(o.layout.turn, o.turnOf(o.root.View))
	return o.kit.RoundTimeout(turns - min(turns, graceViews/o.viewsPerTurn))
}

// advanceView enters the view after the highest certificate.
func (o *Orderer) advanceView() {
	view := max(o.qc.Block.View, o.tc.View) + 1
	if view <= o.view {
		return
	}
	o.view, o.needsTimeoutRecount = view, true
	o.roundTimer.Stop()
	o.proposals = slices.DeleteFunc(o.proposals, func(x *storedProposal) bool {
		return x.View+o.pipelineDepth+viewSlack < view
	})
	o.votesByView = slices.DeleteFunc(o.votesByView, func(p *viewVotes) bool {
		return p.view <= o.qc.Block.View || p.view+1 < view
	})
	if turn := o.turnOf(view); turn != o.layout.turn {
		if len(o.layout.innerNodes) > 0 {
			o.leftTreeAt, o.timeoutWhenTreeLeft = o.Env.Now(), o.kit.RoundTimeout(0)
		}
		o.layout, o.turnStartedAt, o.mustAnnounceQC = o.layoutOf(turn, o.Self, o.Replicas), o.Env.Now(), false
		o.missedProposalCount, o.adoptsSent = 0, 0
	} else if o.kind != twoChain {
		o.resumeTurn()
	}
}

// resumeTurn is called when a new QC shows that the current leader still makes progress. It drops old TIMEOUTs, which
// could otherwise add up to f+1 over several unrelated outages. It also lets this replica vote again even though it has
// sent TIMEOUT, provided that at most f other replicas have timed out.
func (o *Orderer) resumeTurn() {
	last, others, oldest := o.lastViewOfTurn(o.view), 0, o.Env.Now().Add(-o.currentTimeout())
	for i := range o.timeouts {
		switch m := &o.timeouts[i]; {
		case m.View < last || protocols.NodeID(i) == o.Self:
		case m.View == last && m.High < o.qc.Block.View && m.at < oldest:
			*m = receivedTimeout{}
		default:
			others++
		}
	}
	if o.timedOutView >= o.view && others <= o.F && !o.isRequestCensored() && !o.shouldRetryTree() {
		o.timedOutView, o.timeouts[o.Self] = 0, receivedTimeout{}
	}
}

// isRequestCensored reports whether the leader has ignored a request for too long.
func (o *Orderer) isRequestCensored() bool {
	return min(o.Starved(), o.Env.Now().Sub(o.turnStartedAt)) > censorshipTimeoutFactor*o.currentTimeout()
}

// abandonTurn gives up on the current leader's turn, and sends TIMEOUT.
func (o *Orderer) abandonTurn() {
	if o.timedOutView >= o.view || o.kit.Recovering() {
		return
	}
	o.kit.Suspect(o.layout.root, o.View(), "its turn has timed out")
	o.timedOutView, o.reportedQCView = o.lastViewOfTurn(o.view), o.qc.Block.View
	o.persist(nil)
	m := o.ownTimeout()
	if next := o.leaderOfView(m.View + 1); next != o.Self && o.reportedQCView > 0 {
		o.Env.Send(next, &Sync{QC: o.qc})
	}
	o.kit.Broadcast(m)
	o.timeouts[o.Self], o.needsTimeoutRecount = receivedTimeout{*m, o.Env.Now()}, true
}

func (o *Orderer) ownTimeout() *Timeout {
	return &Timeout{View: o.timedOutView, High: o.reportedQCView, Signature: o.kit.Sign(TagTimeout, timeoutSubject(o.Env.Auth(), o.timedOutView, o.reportedQCView))}
}

// onTimeout handles TIMEOUT.
func (o *Orderer) onTimeout(from protocols.NodeID, m *Timeout) {
	old := &o.timeouts[from]
	// Except under Jolteon, a replica may resume voting and time out again. A TIMEOUT with a higher QC is therefore new.
	repeated := m.View == old.View && (o.kind == twoChain || m.High <= old.High)
	if m.View < o.view || m.View < old.View || repeated || m.View != o.lastViewOfTurn(m.View) ||
		!o.kit.Verify(TagTimeout, from, timeoutSubject(o.Env.Auth(), m.View, m.High), m.Signature) {
		return
	}
	*old, o.needsTimeoutRecount = receivedTimeout{*m, o.Env.Now()}, true
	if m.View > o.lastViewOfTurn(o.view) || m.High > o.qc.Block.View {
		o.Ask(from)
	}
}

// countTimeouts sends TIMEOUT once f+1 replicas have abandoned the current turn, and builds a TC from a quorum.
func (o *Orderer) countTimeouts() {
	for o.needsTimeoutRecount {
		o.needsTimeoutRecount = false
		last, gone, backed := o.lastViewOfTurn(o.view), 0, 0
		for i := range o.timeouts {
			if m := &o.timeouts[i]; m.View >= last {
				if gone++; m.View == last && m.High <= o.qc.Block.View {
					backed++
				}
			}
		}
		if gone > o.F {
			o.abandonTurn()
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
		o.enterViewAfterTC(tc)
	}
}

// onTC accepts a new TC, provided that this replica has a QC as high as any that the TC reports. It returns whether the
// TC was accepted.
func (o *Orderer) onTC(tc *TC) bool {
	if tc.View < o.view || tc.Timeouts.Highest() > o.qc.Block.View || !o.validTC(tc) {
		return false
	}
	o.enterViewAfterTC(*tc)
	return true
}

func (o *Orderer) validTC(tc *TC) bool {
	return tc.View == o.lastViewOfTurn(tc.View) && o.Reported(TagTimeout, func(high uint64) protocols.Digest { return timeoutSubject(o.Env.Auth(), tc.View, high) }, &tc.Timeouts)
}

func (o *Orderer) enterViewAfterTC(tc TC) {
	o.tc = tc
	o.advanceView()
	o.kit.ReportViewChange()
}

// tick retries a stuck fetch. It also abandons the leader's turn if the leader censors a request, or if Kauri should
// switch from a star back to a tree. It does so even while blocks are being certified.
func (o *Orderer) tick() {
	if o.isRequestCensored() || o.shouldRetryTree() {
		o.abandonTurn()
	}
	// Drop blocks that a correct replica has already committed. The pending state transfer makes them unnecessary.
	if o.kit.NeedsState() {
		o.prune(o.Ahead().Slot-o.Window, 0)
		o.changed = true
	}
	if !o.requestedBlock.IsZero() && o.Env.Now() >= o.retryAt {
		// Retries cycle through all replicas. The cycle does not start at likelySource, which an attacker can influence.
		o.lastRetryPeer = o.nextReplica(o.lastRetryPeer)
		o.likelySource = o.lastRetryPeer
		o.fetch()
	}
}
