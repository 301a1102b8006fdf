// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// instanceChangeVotes sends this node's INSTANCE_CHANGE votes and counts the votes of all nodes.
//
// Invariant: the view never decreases, and each node has at most one vote per view.
type instanceChangeVotes struct {
	cfg                *protocols.Config
	env                protocols.Env
	quorum, weakQuorum int
	// durable is set if the option "log" enables the write-ahead log.
	durable                bool
	resendInterval, expiry time.Duration

	view uint64 // the current view, which is also the paper's instance change counter (cpi)
	// tallies[d][node] is the time of the node's last vote to leave the d-th view after the current one. It is the
	// constant never if there is no such vote.
	tallies [maxViewsAhead + 1][]protocols.Time
	// latestVote is the view that each node last voted to enter. It lets this node catch up by more than maxViewsAhead
	// views.
	latestVote []uint64

	own    ownVote
	castAt protocols.Time // when this node last sent its vote
	// repeatInterval is the time between retransmissions of the vote. It applies only if it exceeds resendInterval.
	repeatInterval time.Duration
	resendTimer    protocols.TimerID
	join           joinBackoff
}

// ownVote is this node's vote in the current view. Every instance change resets it.
type ownVote struct {
	voted      bool // this node has voted to leave the view
	suspecting bool // the reason for the vote persists, so the vote is retransmitted
	skipViews  int  // number of following views that this node also votes to leave
	// joinedOtherVoters is set if this node voted to support f+1 other voters. It does not withdraw such a vote while
	// they keep voting.
	joinedOtherVoters bool
	// irrevocable is set if another node may have counted this vote and left the view. The vote can then no longer be
	// withdrawn.
	irrevocable bool
	withdrawn   bool // this node has withdrawn a vote
}

// joinBackoff sets how long f+1 nodes must keep voting before this node joins them (see decision 11 in doc.go).
type joinBackoff struct {
	timer      protocols.TimerID
	timeout    time.Duration  // option new_view_timeout
	count      uint           // number of recent joins; each doubles the timeout
	lastJoinAt protocols.Time // time of the last join
}

// maxViewsAhead is the number of future views for which votes are counted.
const maxViewsAhead = 8

const never protocols.Time = -1 << 62

func newVotes(c *protocols.Config) instanceChangeVotes {
	v := instanceChangeVotes{
		cfg: c, quorum: protocols.Quorum(c.N, c.F), durable: c.Options.Bool("log"),
		weakQuorum:     protocols.WeakQuorum(c.F),
		join:           joinBackoff{timeout: c.Options.Duration("new_view_timeout"), lastJoinAt: never},
		resendInterval: c.Options.Duration("resend"), expiry: c.Options.Duration("vote_expiry"),
		latestVote: make([]uint64, c.N),
	}
	for i := range v.tallies {
		v.tallies[i] = make([]protocols.Time, c.N)
		v.clearTally(i)
	}
	return v
}

func (v *instanceChangeVotes) clearTally(i int) {
	for j := range v.tallies[i] {
		v.tallies[i][j] = never
	}
}

// start restores the view and this node's vote from the log. A restored vote is not irrevocable: it is withdrawn if the
// master performs well.
func (v *instanceChangeVotes) start(env protocols.Env, boot protocols.Boot) {
	v.env = env
	for _, r := range boot.Records {
		if m, ok := r.Message.(*VoteRecord); ok {
			v.view, v.own.voted = m.CPI, m.Voted
		}
	}
	if v.own.voted {
		v.own.suspecting = true
		v.cast()
	}
}

// vote logs and sends this node's vote to leave the current view.
func (v *instanceChangeVotes) vote() {
	v.own.suspecting = true
	first := !v.own.voted
	if first {
		v.own.voted = true
		if v.durable {
			v.env.Log(&VoteRecord{CPI: v.view, Voted: true})
		}
	}
	if first || v.resendTimer == 0 {
		v.cast()
	}
}

// voteToSkip votes to leave the current view and the given number of following views.
func (v *instanceChangeVotes) voteToSkip(skip int) {
	if skip > v.own.skipViews && skip <= maxViewsAhead {
		v.own.skipViews = skip
		v.cast()
	}
}

func (v *instanceChangeVotes) cast() {
	v.castAt = v.env.Now()
	if v.own.voted && v.own.suspecting {
		v.tallies[0][v.cfg.Self] = v.env.Now()
		v.env.Multicast(v.cfg.Replicas, &InstanceChange{CPI: v.view})
	}
	if v.own.skipViews > 0 {
		v.tallies[v.own.skipViews][v.cfg.Self] = v.env.Now()
		v.env.Multicast(v.cfg.Replicas, &InstanceChange{CPI: v.view + uint64(v.own.skipViews)})
	}
	if v.resendTimer == 0 {
		v.resendTimer = v.env.SetTimer(v.resendInterval, timerVote, 0)
	}
}

// onResendTimeout retransmits the vote while the master is still suspected, unless the previous copy is still queued.
func (v *instanceChangeVotes) onResendTimeout() {
	v.resendTimer = 0
	switch {
	case !(v.own.voted && v.own.suspecting) && v.own.skipViews == 0:
	case v.env.Now().Sub(v.castAt) < max(v.repeatInterval, 2*sendQueueDelay(v.env, v.cfg)):
		v.resendTimer = v.env.SetTimer(v.resendInterval, timerVote, 0)
	default:
		v.cast()
	}
}

// withdraw withdraws this node's vote after the master has passed a throughput or latency test. Otherwise votes caused
// by unrelated incidents at different times could accumulate into a quorum.
func (v *instanceChangeVotes) withdraw() {
	if v.own.joinedOtherVoters && v.hasWeakQuorum() {
		return // the vote supports other nodes and never depended on local measurements
	}
	v.own.suspecting = false
	if !v.own.voted || v.own.irrevocable {
		return
	}
	v.own.voted, v.own.joinedOtherVoters, v.own.withdrawn = false, false, true
	v.tallies[0][v.cfg.Self] = never
	if v.durable {
		v.env.Log(&VoteRecord{CPI: v.view})
	}
	v.env.Multicast(v.cfg.Replicas, &InstanceChange{CPI: v.view, Stays: true})
}

// reinstate is called when another node has left view cpi. It reports whether this node must cast a withdrawn vote
// again: the other node may have counted that vote, and would be alone in the next view.
func (v *instanceChangeVotes) reinstate(cpi uint64) bool {
	if cpi != v.view || !v.own.withdrawn {
		return false
	}
	v.own.withdrawn, v.own.irrevocable = false, true
	return true
}

// remove removes a vote that another node has withdrawn.
func (v *instanceChangeVotes) remove(node int, cpi uint64) {
	if d := cpi - v.view; d <= maxViewsAhead {
		v.tallies[d][node] = never
	}
	v.latestVote[node] = cpi // the node has left all views below cpi
}

// add counts another node's vote. If a quorum has voted to leave that view, it returns the view and true.
func (v *instanceChangeVotes) add(node int, cpi uint64) (leave uint64, ok bool) {
	if cpi < v.view || cpi == ^uint64(0) {
		return 0, false
	}
	v.latestVote[node] = cpi + 1
	if d := cpi - v.view; d <= maxViewsAhead {
		v.tallies[d][node] = v.env.Now()
		return cpi, v.hasQuorum(int(d))
	}
	// The view is too far ahead to have its own tally, so the latest votes of a quorum must match exactly.
	count := 0
	for _, c := range v.latestVote {
		if c == cpi+1 {
			count++
		}
	}
	return cpi, count >= v.quorum
}

// hasWeakQuorum reports whether f+1 other nodes, and thus at least one correct node, have recently voted to leave the
// current view.
func (v *instanceChangeVotes) hasWeakQuorum() bool {
	count, now := 0, v.env.Now()
	for node, at := range v.tallies[0] {
		if node != int(v.cfg.Self) && at != never && now.Sub(at) < 8*max(v.resendInterval, v.repeatInterval) {
			count++
		}
	}
	return count >= v.weakQuorum
}

// armJoinTimer starts the timer after which this node joins f+1 voters. A faulty primary can serve f+1 correct nodes
// and starve the other f, so that no quorum ever suspects it (see decision 11 in doc.go).
func (v *instanceChangeVotes) armJoinTimer() {
	if v.join.timer == 0 && !v.own.voted && v.hasWeakQuorum() {
		if v.env.Now().Sub(v.join.lastJoinAt) > 64*v.join.timeout {
			v.join.count = 0
		}
		v.join.timer = v.env.SetTimer(v.join.timeout<<min(v.join.count, 6), timerJoin, 0)
	}
}

// onJoinTimeout handles the join timeout, and reports whether this node should now join the f+1 voters.
func (v *instanceChangeVotes) onJoinTimeout() bool {
	v.join.timer = 0
	if v.own.voted || !v.hasWeakQuorum() {
		return false
	}
	v.join.count++
	v.join.lastJoinAt, v.own.joinedOtherVoters = v.env.Now(), true
	return true
}

// hasQuorum reports whether there is a quorum of unexpired votes to leave the d-th view after the current one.
func (v *instanceChangeVotes) hasQuorum(d int) bool {
	count, now := 0, v.env.Now()
	for _, at := range v.tallies[d] {
		if at != never && now.Sub(at) < v.expiry {
			count++
		}
	}
	return count >= v.quorum
}

// advance moves to a higher view and discards the votes for earlier views.
func (v *instanceChangeVotes) advance(cpi uint64) {
	d := min(cpi-v.view, maxViewsAhead+1)
	for range d { // shift the tallies by one view at a time; d is small
		first := v.tallies[0]
		copy(v.tallies[:], v.tallies[1:])
		v.tallies[maxViewsAhead] = first
		v.clearTally(maxViewsAhead)
	}
	v.view, v.own = cpi, ownVote{}
	v.env.CancelTimer(v.resendTimer)
	v.env.CancelTimer(v.join.timer)
	v.resendTimer, v.join.timer = 0, 0
	if v.durable {
		v.env.Compact(&VoteRecord{CPI: cpi})
	}
}
