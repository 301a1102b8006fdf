// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// votes counts INSTANCE_CHANGE: one set per value of the counter, one vote per node in it.
type votes struct {
	cfg            *protocols.Config
	env            protocols.Env
	quorum         int
	log            bool
	resend, expiry time.Duration
	period         time.Duration // between two repetitions of a vote, if that is longer than resend
	castAt         protocols.Time

	cpi   uint64
	voted bool // this node wants to leave cpi
	still bool // and was of that opinion when it judged last
	skip  int  // it wants to leave so many further views as well
	// Whether masterDoesWell may withdraw the vote: if joined not while the others insist, if bound not until
	// all have left. withdrawn says that the last vote was.
	joined, bound, withdrawn bool
	sets                     [votesAhead + 1][]protocols.Time
	latest                   []uint64 // highest vote of each node plus 1, for one that has missed changes
	timer                    protocols.TimerID

	// support runs while f+1 nodes repeat their votes for leaving cpi; followed is how often
	// this node has joined such nodes lately.
	support    protocols.TimerID
	followed   uint
	followedAt protocols.Time
	patience   time.Duration
	weak       int
}

// votesAhead is how far above the own counter votes are counted.
const votesAhead = 8

const never protocols.Time = -1 << 62

func newVotes(c *protocols.Config) votes {
	v := votes{
		cfg: c, quorum: protocols.Quorum(c.N, c.F), log: c.Options.Bool("log"),
		weak: protocols.WeakQuorum(c.F), patience: c.Options.Duration("new_view_timeout"), followedAt: never,
		resend: c.Options.Duration("resend"), expiry: c.Options.Duration("vote_expiry"), latest: make([]uint64, c.N),
	}
	for i := range v.sets {
		v.sets[i] = make([]protocols.Time, c.N)
		v.clear(i)
	}
	return v
}

func (v *votes) clear(i int) {
	for j := range v.sets[i] {
		v.sets[i][j] = never
	}
}

// start takes up what the log says. A vote is no promise: it is given again only if there
// still is a reason.
func (v *votes) start(env protocols.Env, boot protocols.Boot) {
	v.env = env
	for _, r := range boot.Records {
		if m, ok := r.Message.(*VoteRecord); ok {
			v.cpi, v.voted = m.CPI, m.Voted
		}
	}
	if v.voted {
		v.still = true
		v.cast()
	}
}

// vote says that this node wants to leave the present views.
func (v *votes) vote() {
	v.still = true
	first := !v.voted
	if first {
		v.voted = true
		if v.log {
			v.env.Log(&VoteRecord{CPI: v.cpi, Voted: true})
		}
	}
	if first || v.timer == 0 {
		v.cast()
	}
}

// voteFurther says that this node wants to leave so many views above the present one as well.
func (v *votes) voteFurther(skip int) {
	if skip > v.skip && skip <= votesAhead {
		v.skip = skip
		v.cast()
	}
}

func (v *votes) cast() {
	v.castAt = v.env.Now()
	if v.voted && v.still {
		v.sets[0][v.cfg.Self] = v.env.Now()
		v.env.Multicast(v.cfg.Replicas, &InstanceChange{CPI: v.cpi})
	}
	if v.skip > 0 {
		v.sets[v.skip][v.cfg.Self] = v.env.Now()
		v.env.Multicast(v.cfg.Replicas, &InstanceChange{CPI: v.cpi + uint64(v.skip)})
	}
	if v.timer == 0 {
		v.timer = v.env.SetTimer(v.resend, timerVote, 0)
	}
}

// again repeats the vote while there is a reason for it, but not while the last copy is queued.
func (v *votes) again() {
	v.timer = 0
	switch {
	case !(v.voted && v.still) && v.skip == 0:
	case v.env.Now().Sub(v.castAt) < max(v.period, 2*congestion(v.env, v.cfg)):
		v.timer = v.env.SetTimer(v.resend, timerVote, 0)
	default:
		v.cast()
	}
}

// masterDoesWell says that the master did well enough in the last period, by its throughput or its latency. This
// node withdraws its vote then: votes for troubles that each node saw at another time must not add up.
func (v *votes) masterDoesWell() {
	if v.joined && v.fresh() {
		return // it never had a reason of its own
	}
	v.still = false
	if !v.voted || v.bound {
		return
	}
	v.voted, v.joined, v.withdrawn = false, false, true
	v.sets[0][v.cfg.Self] = never
	if v.log {
		v.env.Log(&VoteRecord{CPI: v.cpi})
	}
	v.env.Multicast(v.cfg.Replicas, &InstanceChange{CPI: v.cpi, Stays: true})
}

// recall reports whether this node has to stand by a vote that it has withdrawn: another one has left
// cpi, perhaps with that vote, and would wait for the others alone.
func (v *votes) recall(cpi uint64) bool {
	if cpi != v.cpi || !v.withdrawn {
		return false
	}
	v.withdrawn, v.bound = false, true
	return true
}

// drop notes that another node stays where it is.
func (v *votes) drop(node int, cpi uint64) {
	if d := cpi - v.cpi; d <= votesAhead {
		v.sets[d][node] = never
	}
	v.latest[node] = cpi // it has left what is below
}

// add counts a vote of another node and reports whether a quorum wants to leave, and what.
func (v *votes) add(node int, cpi uint64) (leave uint64, ok bool) {
	if cpi < v.cpi || cpi == ^uint64(0) {
		return 0, false
	}
	v.latest[node] = cpi + 1
	if d := cpi - v.cpi; d <= votesAhead {
		v.sets[d][node] = v.env.Now()
		return cpi, v.enough(int(d))
	}
	// Far ahead: only what a quorum says in their last votes helps, and that must be one value.
	count := 0
	for _, c := range v.latest {
		if c == cpi+1 {
			count++
		}
	}
	return cpi, count >= v.quorum
}

// fresh reports whether f+1 nodes keep saying that they want to leave cpi. One of them is
// correct.
func (v *votes) fresh() bool {
	count, now := 0, v.env.Now()
	for node, at := range v.sets[0] {
		if node != int(v.cfg.Self) && at != never && now.Sub(at) < 8*max(v.resend, v.period) {
			count++
		}
	}
	return count >= v.weak
}

// watchMinority watches over votes that do not suffice: a faulty primary can serve f+1 correct nodes
// and none of the f others, so that no quorum ever sees a reason.
func (v *votes) watchMinority() {
	if v.support == 0 && !v.voted && v.fresh() {
		if v.env.Now().Sub(v.followedAt) > 64*v.patience {
			v.followed = 0
		}
		v.support = v.env.SetTimer(v.patience<<min(v.followed, 6), timerSupport, 0)
	}
}

// follow reports whether this node joins the nodes that want to leave.
func (v *votes) follow() bool {
	v.support = 0
	if v.voted || !v.fresh() {
		return false
	}
	v.followed++
	v.followedAt, v.joined = v.env.Now(), true
	return true
}

// enough reports whether a quorum has voted for leaving cpi+d, lately.
func (v *votes) enough(d int) bool {
	count, now := 0, v.env.Now()
	for _, at := range v.sets[d] {
		if at != never && now.Sub(at) < v.expiry {
			count++
		}
	}
	return count >= v.quorum
}

// move sets the counter, which never falls.
func (v *votes) move(cpi uint64) {
	d := min(cpi-v.cpi, votesAhead+1)
	for range d { // the sets are few
		first := v.sets[0]
		copy(v.sets[:], v.sets[1:])
		v.sets[votesAhead] = first
		v.clear(votesAhead)
	}
	v.cpi, v.voted, v.still, v.skip = cpi, false, false, 0
	v.joined, v.bound, v.withdrawn = false, false, false
	v.env.CancelTimer(v.timer)
	v.env.CancelTimer(v.support)
	v.timer, v.support = 0, 0
	if v.log {
		v.env.Compact(&VoteRecord{CPI: cpi})
	}
}

// vote asks for an instance change.
func (x *monitor) vote(why string) {
	x.doubted = max(x.doubted, x.env.Now())
	if !x.votes.voted {
		x.env.Emit(protocols.Event{Kind: protocols.EventSuspect, View: x.votes.cpi, Peer: primary(x.cfg, 0, x.votes.cpi), Note: why})
	}
	x.votes.vote()
	if x.votes.enough(0) {
		x.change(x.votes.cpi + 1)
	}
}

// masterDoesWell notes that the master does well, unless there was a reason for doubt lately.
func (x *monitor) masterDoesWell(now protocols.Time) {
	if now.Sub(x.doubted) > x.limits.period+x.limits.lambda {
		x.votes.masterDoesWell()
	}
}

// onLostPrimary leaves a view in which a node leads an instance that has lost its disk: it proposes nothing
// until it has recovered, for which others have to propose. Without load nothing else would show
// that. It is to lead no other instance in the next view either.
func (x *monitor) onLostPrimary(m *lostPrimary) {
	if m.view != x.votes.cpi {
		return
	}
	if m.instance == 0 {
		x.vote("the master's primary lost its disk")
		return
	}
	x.votes.voteFurther(m.instance)
	if m.instance <= votesAhead && x.votes.enough(m.instance) {
		x.change(m.view + uint64(m.instance) + 1)
	}
}

// onInstanceChange handles INSTANCE_CHANGE. One for views that were left is answered: its
// sender lacks votes, and this node stands by having left them.
func (x *monitor) onInstanceChange(from int, m *InstanceChange) {
	if m.Stays && m.CPI >= x.votes.cpi {
		x.votes.drop(from, m.CPI)
		return
	}
	if last := x.votes.cpi; m.CPI < last && !m.Again {
		x.env.Send(protocols.NodeID(from), &InstanceChange{CPI: m.CPI, Again: true})
		if m.CPI < last-1 {
			x.env.Send(protocols.NodeID(from), &InstanceChange{CPI: last - 1, Again: true})
		}
	}
	if c, ok := x.votes.add(from, m.CPI); ok {
		x.change(c + 1)
	} else if m.Again && x.votes.recall(m.CPI) {
		x.vote("another node has left, perhaps on this one's word")
	} else {
		x.votes.watchMinority()
	}
}

// change moves all instances to a view, which is the counter.
func (x *monitor) change(cpi uint64) {
	now := x.env.Now()
	if !x.fresh {
		x.failed = min(x.failed+1, 32)
	}
	x.votes.move(cpi)
	x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, View: cpi, Peer: primary(x.cfg, 0, cpi), Note: NoteChange})
	x.changing, x.fresh, x.changed, x.beginBy = true, false, now, 0
	x.reset(now)
	x.follow()
	x.watch()
}

// reset begins everything anew that is measured.
func (x *monitor) reset(now protocols.Time) {
	clear(x.counts)
	clear(x.clients)
	x.everybody = newLatencies(x.instances, now)
	x.batch, x.began, x.idle, x.silent, x.doubted = 0, now, now, now, now
	for _, k := range x.pending {
		if t := x.requests[k]; t != nil && t.by&1 == 0 {
			t.at, t.limit = now, 0
		}
	}
}

func (x *monitor) follow() {
	for k := range x.instances {
		x.env.Post(laneInstances+k, &leave{x.votes.cpi})
	}
}

// onEntered hears in which view an instance is. One that is ahead was convinced by f+1 nodes,
// or by a NEW-VIEW, that the others have changed: all instances follow.
func (x *monitor) onEntered(m *entered) {
	switch {
	case m.view > x.votes.cpi:
		x.change(m.view)
	case m.view < x.votes.cpi:
		x.env.Post(laneInstances+m.instance, &leave{x.votes.cpi})
		return
	}
	if m.instance > 0 && m.active && x.changing && x.beginBy == 0 {
		x.beginBy = x.changed.Add(x.beginTimeout(x.env.Now().Sub(x.changed)))
	}
	if m.instance == 0 && m.active && x.changing {
		now := x.env.Now()
		x.changing, x.grace = false, now.Add(x.limits.grace)
		x.reset(now)
	}
}
