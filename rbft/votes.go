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
	// latestVoteByNode is the view that each node last voted to enter. It lets this node catch up by more than
	// maxViewsAhead views.
	latestVoteByNode []uint64

	own    ownVote
	castAt protocols.Time // when this node last sent its vote
	// repeatInterval is the measured interval for retransmitting this node's vote. The node uses the longer of
	// repeatInterval and resendInterval.
	repeatInterval time.Duration
	resendTimer    protocols.TimerID
	joinBackoff    joinBackoff
}

// ownVote is this node's vote in the current view. Every instance change resets it.
type ownVote struct {
	voted       bool // this node has voted to leave the view
	suspecting  bool // the reason for the vote persists, so the vote is retransmitted
	viewsToSkip int  // number of following views that this node also votes to leave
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
	count      uint           // how often this node recently joined other voters; each time doubles the timeout
	lastJoinAt protocols.Time // when this node last joined other voters
}

// maxViewsAhead is the number of future views for which votes are counted.
const maxViewsAhead = 8

const never protocols.Time = -1 << 62

func newVotes(c *protocols.Config) instanceChangeVotes {
	v := instanceChangeVotes{
		cfg: c, quorum: protocols.Quorum(c.N, c.F), durable: c.Options.Bool("log"),
		weakQuorum:     protocols.WeakQuorum(c.F),
		joinBackoff:    joinBackoff{timeout: c.Options.Duration("new_view_timeout"), lastJoinAt: never},
		resendInterval: c.Options.Duration("resend"), expiry: c.Options.Duration("vote_expiry"),
		latestVoteByNode: make([]uint64, c.N),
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

// start restores the view and this node's vote from the log. The node can still withdraw a restored vote if the master
// performs well.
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

// voteToSkipViews votes to leave the current view and the given number of following views.
func (v *instanceChangeVotes) voteToSkipViews(skip int) {
	if skip > v.own.viewsToSkip && skip <= maxViewsAhead {
		v.own.viewsToSkip = skip
		v.cast()
	}
}

func (v *instanceChangeVotes) cast() {
	v.castAt = v.env.Now()
	if v.own.voted && v.own.suspecting {
		v.tallies[0][v.cfg.Self] = v.env.Now()
		v.env.Multicast(v.cfg.Replicas, &InstanceChange{CPI: v.view})
	}
	if v.own.viewsToSkip > 0 {
		v.tallies[v.own.viewsToSkip][v.cfg.Self] = v.env.Now()
		v.env.Multicast(v.cfg.Replicas, &InstanceChange{CPI: v.view + uint64(v.own.viewsToSkip)})
	}
	if v.resendTimer == 0 {
		v.resendTimer = v.env.SetTimer(v.resendInterval, timerVote, 0)
	}
}

// onResendTimeout retransmits the vote while the master is still suspected, unless the previous copy is still queued.
func (v *instanceChangeVotes) onResendTimeout() {
	v.resendTimer = 0
	switch {
	case !(v.own.voted && v.own.suspecting) && v.own.viewsToSkip == 0:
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
		// This node voted to support f+1 other nodes, not because of its own measurements, and they are still voting.
		return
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

// reinstate is called when another node has left view cpi. It returns true if this node withdrew its vote to leave that
// view and must now vote again. The other node may have counted the vote before the withdrawal arrived, and would
// otherwise be alone in the next view.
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
	// The node no longer votes to enter view cpi+1, but it still counts as having left all views below cpi.
	v.latestVoteByNode[node] = cpi
}

// add counts another node's vote. If a quorum has voted to leave that view, it returns the view and true.
func (v *instanceChangeVotes) add(node int, cpi uint64) (leave uint64, ok bool) {
	if cpi < v.view || cpi == ^uint64(0) {
		return 0, false
	}
	v.latestVoteByNode[node] = cpi + 1
	if d := cpi - v.view; d <= maxViewsAhead {
		v.tallies[d][node] = v.env.Now()
		return cpi, v.hasQuorum(int(d))
	}
	// The view is too far ahead to have an entry in tallies. Instead, count the nodes whose latest vote is to leave
	// exactly this view.
	count := 0
	for _, c := range v.latestVoteByNode {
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
		// A node that has already left this view repeats only its vote to leave a later one.
		for d := 1; d <= maxViewsAhead; d++ {
			at = max(at, v.tallies[d][node])
		}
		if node != int(v.cfg.Self) && at != never && now.Sub(at) < 8*max(v.resendInterval, v.repeatInterval) {
			count++
		}
	}
	return count >= v.weakQuorum
}

// armJoinTimer starts the timer after which this node joins f+1 voters. A faulty primary can serve f+1 correct nodes
// and starve the other f, so that no quorum ever suspects it (see decision 11 in doc.go).
func (v *instanceChangeVotes) armJoinTimer() {
	if v.joinBackoff.timer == 0 && !v.own.voted && v.hasWeakQuorum() {
		if v.env.Now().Sub(v.joinBackoff.lastJoinAt) > 64*v.joinBackoff.timeout {
			v.joinBackoff.count = 0
		}
		v.joinBackoff.timer = v.env.SetTimer(v.joinBackoff.timeout<<min(v.joinBackoff.count, 6), timerJoinVoters, 0)
	}
}

// onJoinTimeout handles the join timeout, and reports whether this node should now join the f+1 voters.
func (v *instanceChangeVotes) onJoinTimeout() bool {
	v.joinBackoff.timer = 0
	if v.own.voted || !v.hasWeakQuorum() {
		return false
	}
	v.joinBackoff.count++
	v.joinBackoff.lastJoinAt, v.own.joinedOtherVoters = v.env.Now(), true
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

// advanceToView moves to a higher view and discards the votes for earlier views.
func (v *instanceChangeVotes) advanceToView(cpi uint64) {
	d := min(cpi-v.view, maxViewsAhead+1)
	for range d { // shift the tallies by one view at a time; d is small
		first := v.tallies[0]
		copy(v.tallies[:], v.tallies[1:])
		v.tallies[maxViewsAhead] = first
		v.clearTally(maxViewsAhead)
	}
	v.view, v.own = cpi, ownVote{}
	v.env.CancelTimer(v.resendTimer)
	v.env.CancelTimer(v.joinBackoff.timer)
	v.resendTimer, v.joinBackoff.timer = 0, 0
	if v.durable {
		v.env.Compact(&VoteRecord{CPI: cpi})
	}
}
