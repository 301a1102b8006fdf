// SPDX-License-Identifier: Apache-2.0

package slots

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// catchUpState is the state with which a replica detects that it has stalled, and catches up.
type catchUpState struct {
	peers       []peer
	incarnation uint32
	recovering  bool
	epochEnded  bool // see EndEpoch
	peerWaiting bool // another replica waits for a decision

	resyncing  bool       // messages were lost, or this replica was down
	responders smr.Bitset // replicas that have answered since the resync started

	nextCatchUpAt protocols.Time // the earliest time at which CatchUp may send its next query

	tickTimer      Timer
	stalledPeriods uint // periods without progress
	// The replica's progress at the start of the period.
	prevPosition, prevDecided, prevDelivered uint64
}

// peer is the state that a replica keeps about another replica.
type peer struct {
	checkpoints []*tally // the peer's latest checkpoints, ascending
	// position is the first progress value (Status.Position) that the peer reported after this replica lost its disk.
	position    uint64
	hasPosition bool
	// When the peer was last queried, and this replica's decided slot at that time.
	askedAt          protocols.Time
	decidedWhenAsked uint64
	asked            bool
	// queryCount counts the peer's queries since intervalStart, for rate limiting.
	queryCount    int
	intervalStart protocols.Time
}

func (p *peer) latestCheckpointSlot() uint64 {
	if len(p.checkpoints) == 0 {
		return 0
	}
	return p.checkpoints[len(p.checkpoints)-1].Slot
}

// maxPeriodFactor limits the interval between STATUS messages, in multiples of the option "resend".
// maxAnswersPerInterval is the maximum number of queries that are answered per peer and resend interval.
const (
	maxPeriodFactor       = 64
	maxAnswersPerInterval = 64
)

// Allow counts a peer's query, and reports whether the peer is within its rate limit. The size of the answers is
// limited separately, by Base.Budget.
func (b *Base) Allow(from protocols.NodeID) bool {
	p, now := &b.peers[from], b.Env.Now()
	if p.queryCount == 0 || now.Sub(p.intervalStart) >= b.Resend {
		p.queryCount, p.intervalStart = 0, now
	}
	p.queryCount++
	if p.queryCount > maxAnswersPerInterval {
		b.Budget.Refused(from)
	}
	return p.queryCount <= maxAnswersPerInterval
}

// startResync makes the replica send STATUS until all but f replicas have answered.
func (b *Base) startResync() {
	b.resyncing = b.N-b.F > 1
	b.responders.Clear()
}

// awaitsDecision reports whether this replica waits for a decision.
func (b *Base) awaitsDecision() bool { return b.Wanted() || b.recovering || b.protocol.Busy() }

// scheduleTick starts the timer for the next period if work is pending.
func (b *Base) scheduleTick() {
	wasIdle := b.idle
	if b.idle = !b.awaitsDecision(); wasIdle && !b.idle {
		b.waitStartedAt = b.Env.Now()
	}
	if b.tickTimer.Runs() || b.idle && !b.resyncing && len(b.ownCheckpoints) == 0 && b.delivered == b.decided &&
		b.Ahead().Slot <= b.delivered {
		return
	}
	b.prevPosition, _ = b.protocol.Position()
	b.prevDecided, b.prevDelivered = b.decided, b.delivered
	period := backoff.Doubled(b.basePeriod(), b.stalledPeriods, b.maxPeriod())
	if b.stalledPeriods > 0 {
		period = max(backoff.Jitter(b.Env.Rand(), period), b.Resend)
	}
	b.tickTimer.Set(b.Env, period, timerTick)
}

// basePeriod returns the STATUS interval without backoff: the option "resend", or a multiple of the round trip if that
// is longer.
func (b *Base) basePeriod() time.Duration {
	return min(max(b.Resend, roundTripsPerPeriod*b.roundTrip), b.maxPeriod())
}

func (b *Base) maxPeriod() time.Duration {
	return min(maxPeriodFactor*b.Resend, max(b.MaxPatience, b.Resend))
}

// resetBackoff returns the STATUS interval to its base value when progress resumes.
func (b *Base) resetBackoff() {
	if b.stalledPeriods > 0 {
		b.stalledPeriods = 0
		b.tickTimer.Stop(b.Env)
	}
}

// onTick runs at the end of each STATUS interval, and checks whether the replica has made progress.
func (b *Base) onTick() {
	b.tickTimer.Stop(b.Env)
	at, _ := b.protocol.Position()
	b.measureQueues()
	b.sendReminderIfDue()
	b.protocol.Tick()
	if b.delivered == b.prevDelivered {
		b.fetchState()
	}
	// Advancing through views does not count as progress while the log window is full. The replica needs CHECKPOINTs to
	// move the window, and those messages may have been lost.
	stuck := at == b.prevPosition && b.decided == b.prevDecided || b.delivered == b.prevDelivered && (!b.Room(true) || b.delivered != b.decided)
	if b.resyncing || b.recovering || stuck &&
		(b.awaitsDecision() || len(b.ownCheckpoints) > 0 || b.delivered != b.decided || b.Ahead().Slot > b.delivered) {
		b.broadcastStatus()
	}
	if stuck {
		b.stalledPeriods = min(b.stalledPeriods+1, maxPeriodFactor)
	} else {
		b.stalledPeriods = 0
	}
}

func (b *Base) currentStatus() *Status {
	s := &Status{Decided: b.decided, Stable: min(b.stable.Slot, b.delivered), Life: b.incarnation, Learns: b.recovering}
	s.Position, s.Detail = b.protocol.Position()
	return s
}

func (b *Base) broadcastStatus() {
	s := b.currentStatus()
	s.Urges = b.awaitsDecision()
	b.Env.Multicast(slices.DeleteFunc(slices.Clone(b.Replicas), func(to protocols.NodeID) bool {
		return to != b.Self && !b.tryStartProbe(to)
	}), s)
}

// Ask sends STATUS to a peer that seems to be ahead. It does so at most once per retransmission period, unless this
// replica has since decided a slot.
func (b *Base) Ask(of protocols.NodeID) {
	p, now := &b.peers[of], b.Env.Now()
	if p.asked && p.decidedWhenAsked == b.decided && now.Sub(p.askedAt) < b.basePeriod() || !b.tryStartProbe(of) {
		return
	}
	p.asked, p.askedAt, p.decidedWhenAsked = true, now, b.decided
	b.Env.Send(of, b.currentStatus())
}

// CatchUp sends STATUS to a peer that seems to be ahead. It sends at most four such queries per retransmission period,
// summed over all peers.
func (b *Base) CatchUp(with protocols.NodeID) {
	if now := b.Env.Now(); now >= b.nextCatchUpAt {
		b.nextCatchUpAt = now.Add(b.basePeriod() / 4)
		b.Ask(with)
	}
}

// Burst is the maximum number of decisions that are sent in answer to one query.
const Burst = 8

// SendDecided sends the next decisions to a lagging replica. It is for protocols whose decision records carry their own
// proof.
func (b *Base) SendDecided(to protocols.NodeID, after uint64) {
	for slot := after + 1; b.entryAt(slot) != nil; slot++ {
		if !b.Budget.Send(to, b.entryAt(slot).record, slot, 0) || slot%Burst == 0 {
			return
		}
	}
}

// GotDecided requests more decisions once the last decision of a burst from SendDecided has arrived.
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
	if m.Answer && m.Life == b.incarnation {
		b.recordProbeAnswer(from)
		if b.responders.Add(int(from)); b.responders.Len()+1 >= b.N-b.F {
			b.resyncing = false
		}
		if p := &b.peers[from]; !p.hasPosition && !m.Learns {
			p.position, p.hasPosition = m.Position, true
		}
	}
	if !b.Allow(from) {
		return
	}
	if !b.isProbablyInFlight(from, m) {
		b.probes[from].retransmittedAt = b.Env.Now()
		b.protocol.Help(from, m)
	}
	if m.Answer {
		return
	}
	b.peerWaiting = b.peerWaiting || m.Urges
	answer := b.currentStatus()
	answer.Life, answer.Answer = m.Life, true
	// A peer that lost its disk ignores the position in an answer that has the flag Status.Learns. Once the epoch has
	// ended, also set that flag in answers to such a peer, so that the peer cannot finish its recovery in this epoch.
	answer.Learns = b.recovering || b.epochEnded && m.Learns
	if b.stable.Slot > m.Stable && b.stable.Slot <= b.delivered {
		answer.Marks = append(answer.Marks, b.stable)
	}
	for _, own := range b.ownCheckpoints {
		if own.Slot > m.Stable {
			answer.Marks = append(answer.Marks, own)
		}
	}
	b.Budget.SendCharged(from, answer)
}

// Learns reports whether this replica is recovering from disk loss and must not vote yet.
func (b *Base) Learns() bool { return b.recovering }

// EndEpoch is called before this replica signs the end of its epoch (membership). From then on, peers that lost their
// disks do not count this replica's position when they compute [Base.Horizon].
func (b *Base) EndEpoch() { b.epochEnded = true }

// Horizon returns the recovery horizon: a position that a quorum of peers had not passed when this replica lost its
// disk. ok is false until enough peers have answered.
func (b *Base) Horizon() (position uint64, ok bool) {
	var told []uint64
	for i := range b.peers {
		if b.peers[i].hasPosition {
			told = append(told, b.peers[i].position)
		}
	}
	need := min(b.Quorum, b.N-1)
	if !b.recovering || len(told) < need {
		return 0, false
	}
	if need == 0 {
		return 0, true
	}
	slices.Sort(told)
	return told[need-1], true
}

// Graduate ends the recovery from disk loss; the replica resumes voting in the given view. The protocol must already
// have logged its voting restrictions.
func (b *Base) Graduate(view uint64, leader protocols.NodeID) {
	b.recovering = false
	b.Settle()
	b.Env.Post(b.Env.Lane(), &recovered{})
	b.Entered(view, leader)
}

// recovered is a message that a replica posts to itself. It arrives once the end of the recovery from disk loss is
// durable. Only then may an operator replace the disk of another replica.
type recovered struct{}

func (*recovered) Tag() protocols.Tag { return 0 }
