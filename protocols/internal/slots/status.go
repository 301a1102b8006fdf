// SPDX-License-Identifier: Apache-2.0

package slots

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// status is what a replica needs to notice that it is stuck, and to get on.
type status struct {
	peers  []peer
	life   uint32
	learns bool
	ended  bool // see EndEpoch
	urged  bool // another replica waits for a decision

	doubts bool       // messages were lost, or this replica was down
	heard  smr.Bitset // replicas that have answered since

	caughtAt protocols.Time // when CatchUp may ask next

	tick   Timer
	stalls uint // periods without progress
	// How far the replica was when the period began.
	wasAt, wasDecided, wasDelivered uint64
}

// peer is what a replica knows of another one.
type peer struct {
	marks []*tally // its last ones, ascending
	// told is its position after this replica had lost its disk.
	told    uint64
	hasTold bool
	// When it was asked last, and what this replica had decided then.
	askedAt   protocols.Time
	askedWith uint64
	asked     bool
	// answers counts what it was given on request since then.
	answers int
	since   protocols.Time
}

func (p *peer) top() uint64 {
	if len(p.marks) == 0 {
		return 0
	}
	return p.marks[len(p.marks)-1].Slot
}

// Bounds of the period, in times of option resend, and of the questions of a replica that are answered within that option.
const (
	longestPeriod = 64
	maxAnswers    = 64
)

// Allow reports whether a question of a replica is processed, and counts it. It bounds the work; Budget bounds the bytes.
func (b *Base) Allow(from protocols.NodeID) bool {
	p, now := &b.peers[from], b.Env.Now()
	if p.answers == 0 || now.Sub(p.since) >= b.Resend {
		p.answers, p.since = 0, now
	}
	p.answers++
	if p.answers > maxAnswers {
		b.Budget.Refused(from)
	}
	return p.answers <= maxAnswers
}

// doubt has the replica ask until all but f have answered.
func (b *Base) doubt() {
	b.doubts = b.N-b.F > 1
	b.heard.Clear()
}

// waits reports whether this replica waits for a decision.
func (b *Base) waits() bool { return b.Wanted() || b.learns || b.p.Busy() }

// watch begins a period, if there is work.
func (b *Base) watch() {
	wasIdle := b.idle
	if b.idle = !b.waits(); wasIdle && !b.idle {
		b.began = b.Env.Now()
	}
	if b.tick.Runs() || b.idle && !b.doubts && len(b.own) == 0 && b.delivered == b.decided && b.Ahead().Slot <= b.delivered {
		return
	}
	b.wasAt, _ = b.p.Position()
	b.wasDecided, b.wasDelivered = b.decided, b.delivered
	period := backoff.Doubled(b.basePeriod(), b.stalls, b.maxPeriod())
	if b.stalls > 0 {
		period = max(backoff.Jitter(b.Env.Rand(), period), b.Resend)
	}
	b.tick.Set(b.Env, period, timerTick)
}

// basePeriod is option resend, or a multiple of the round trip if that is longer.
func (b *Base) basePeriod() time.Duration {
	return min(max(b.Resend, periodTrips*b.trip), b.maxPeriod())
}

func (b *Base) maxPeriod() time.Duration {
	return min(longestPeriod*b.Resend, max(b.MaxPatience, b.Resend))
}

// hurry ends a long period when things move again.
func (b *Base) hurry() {
	if b.stalls > 0 {
		b.stalls = 0
		b.tick.Stop(b.Env)
	}
}

// onTick ends a period.
func (b *Base) onTick() {
	b.tick.Stop(b.Env)
	at, _ := b.p.Position()
	b.measureQueues()
	b.remind()
	b.p.Tick()
	if b.delivered == b.wasDelivered {
		b.fetchState()
	}
	// Without room a replica sees progress, and waits for CHECKPOINTs that may have been lost.
	stuck := at == b.wasAt && b.decided == b.wasDecided || b.delivered == b.wasDelivered && (!b.Room(true) || b.delivered != b.decided)
	if b.doubts || b.learns || stuck && (b.waits() || len(b.own) > 0 || b.delivered != b.decided || b.Ahead().Slot > b.delivered) {
		b.askAll()
	}
	if stuck {
		b.stalls = min(b.stalls+1, longestPeriod)
	} else {
		b.stalls = 0
	}
}

func (b *Base) standing() *Status {
	s := &Status{Decided: b.decided, Stable: min(b.stable.Slot, b.delivered), Life: b.life, Learns: b.learns}
	s.Position, s.Detail = b.p.Position()
	return s
}

func (b *Base) askAll() {
	s := b.standing()
	s.Urges = b.waits()
	b.Env.Multicast(slices.DeleteFunc(slices.Clone(b.Replicas), func(to protocols.NodeID) bool {
		return to != b.Self && !b.mayProbe(to)
	}), s)
}

// Ask asks a replica that seems to be ahead: once in a period, and again after each own decision.
func (b *Base) Ask(of protocols.NodeID) {
	p, now := &b.peers[of], b.Env.Now()
	if p.asked && p.askedWith == b.decided && now.Sub(p.askedAt) < b.basePeriod() || !b.mayProbe(of) {
		return
	}
	p.asked, p.askedAt, p.askedWith = true, now, b.decided
	b.Env.Send(of, b.standing())
}

// CatchUp asks one of the replicas that seem to be ahead, four times in a period at most.
func (b *Base) CatchUp(with protocols.NodeID) {
	if now := b.Env.Now(); now >= b.caughtAt {
		b.caughtAt = now.Add(b.basePeriod() / 4)
		b.Ask(with)
	}
}

// Burst is how many decisions are sent for one question, at most.
const Burst = 8

// SendDecided sends the next decisions to a replica that is behind. It is for protocols whose records prove themselves.
func (b *Base) SendDecided(to protocols.NodeID, after uint64) {
	for slot := after + 1; b.at(slot) != nil; slot++ {
		if !b.Budget.Send(to, b.at(slot).record, slot, 0) || slot%Burst == 0 {
			return
		}
	}
}

// GotDecided asks for more after the last decision that SendDecided has sent.
func (b *Base) GotDecided(from protocols.NodeID) {
	if b.decided%Burst == 0 {
		b.Ask(from)
	}
}

// onStatus handles STATUS.
func (b *Base) onStatus(from protocols.NodeID, m *Status) {
	for i := range m.Marks {
		b.onMark(from, &m.Marks[i])
	}
	if m.Answer && m.Life == b.life {
		b.probeAnswered(from)
		if b.heard.Add(int(from)); b.heard.Len()+1 >= b.N-b.F {
			b.doubts = false
		}
		if p := &b.peers[from]; !p.hasTold && !m.Learns {
			p.told, p.hasTold = m.Position, true
		}
	}
	if !b.Allow(from) {
		return
	}
	if !b.inFlight(from, m) {
		b.probes[from].helpedAt = b.Env.Now()
		b.p.Help(from, m)
	}
	if m.Answer {
		return
	}
	b.urged = b.urged || m.Urges
	answer := b.standing()
	answer.Life, answer.Answer = m.Life, true
	answer.Learns = b.learns || b.ended && m.Learns // such an answer does not count for the horizon
	if b.stable.Slot > m.Stable && b.stable.Slot <= b.delivered {
		answer.Marks = append(answer.Marks, b.stable)
	}
	for _, own := range b.own {
		if own.Slot > m.Stable {
			answer.Marks = append(answer.Marks, own)
		}
	}
	b.Budget.SendCharged(from, answer)
}

// Learns reports whether this replica lost its disk and may promise nothing yet.
func (b *Base) Learns() bool { return b.learns }

// EndEpoch is called before this replica signs the end of its epoch. From then on it contributes to no recovery horizon.
func (b *Base) EndEpoch() { b.ended = true }

// Horizon returns a position that a quorum of others had not passed when this replica had lost its disk. ok is false until it knows one.
func (b *Base) Horizon() (position uint64, ok bool) {
	var told []uint64
	for i := range b.peers {
		if b.peers[i].hasTold {
			told = append(told, b.peers[i].told)
		}
	}
	need := min(b.Quorum, b.N-1)
	if !b.learns || len(told) < need {
		return 0, false
	}
	if need == 0 {
		return 0, true
	}
	slices.Sort(told)
	return told[need-1], true
}

// Graduate says that the replica takes part again, in a view. The protocol has logged what it must not vote for.
func (b *Base) Graduate(view uint64, leader protocols.NodeID) {
	b.learns = false
	b.Settle()
	b.Env.Post(b.Env.Lane(), &recovered{})
	b.Entered(view, leader)
}

// recovered is posted by a replica to itself, and arrives once its recovery is durable. Only then may an operator
// replace the next disk.
type recovered struct{}

func (*recovered) Tag() protocols.Tag { return 0 }
