// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"math"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Copier is the backup client: it copies the state of a running cluster, with a certificate. It must be listed in
// protocols.Config.Keepers. backup_server.go has the replica side. A copy has three phases:
//
//	poll   query the position of all replicas twice, to estimate their execution rate
//	sign   have them sign the state at a future position (the current one if they are idle), and have one replica,
//	       the holder, keep a snapshot; f+1 matching signatures form the certificate
//	fetch  transfer the snapshot from the holder
//
// If no replica is Byzantine, the copy includes every request that was answered before the Copier started. If a phase
// times out, the Copier restarts with another source replica and a longer timeout. From the second attempt on, f+1
// replicas are enough; the copy may then lack requests that only the others have executed. If a cluster that makes no
// progress signs no final state, the Copier settles for a state that f+1 replicas have executed. The Root of its
// certificate is zero if the protocol may still roll that state back.
type Copier struct {
	Config *protocols.Config
	// Holder is the replica that is asked for its state first, preferably not the primary.
	Holder protocols.NodeID
	// NewState returns storage for the state.
	NewState func() protocols.State
	// Done receives the state. The source may be Byzantine, so the caller must compare the state's digest with the
	// certificate and call Again on a mismatch.
	Done func(c *Certificate, state protocols.State)
	// Tell, if not nil, is called with the number of bytes received.
	Tell func(bytes int64)
	// OnConflict, if not nil, is called when an attempt fails because correct replicas have signed different states at
	// this position. The Copier still retries.
	OnConflict func(position uint64)

	env            protocols.Env
	phase          backupPhase
	attempt        int
	allowTentative bool // request states that may not be final; see opSignTentative
	stalled        bool // the replicas made no progress between the last two polls
	// answersNeeded is the number of replicas that must answer a poll of their positions. It is n-f, unless
	// endPollWithoutQuorum has lowered it.
	answersNeeded       int
	answers             []Certify // indexed by replica; Signature is nil until the replica answers
	requestedAt         protocols.Time
	positionAtFirstPoll uint64 // number of executed requests, according to the first poll of the replicas
	firstPollAt         protocols.Time
	targetPosition      uint64
	lastConflictAt      uint64 // position of the last conflict; see reportConflict
	timer               protocols.TimerID
	cert                Certificate
	transfer            *Transfer
	receivedChunk       bool // a chunk has arrived since the timer was set
	delayedFetch        *FetchState
	lastFetchAt         protocols.Time // when chunks were last requested
}

type backupPhase uint8

const (
	backupFirstPoll backupPhase = iota
	backupSecondPoll
	backupSigning
	backupFetching
	backupIdle
)

// Timers of a Copier: the timeout of the current phase, and the delay of the next FETCH-STATE.
const (
	timerBackupPhase uint32 = 0x5305 + iota
	timerNextFetch
)

// backupFetchInterval is the minimum time between two requests for chunks. It limits a backup to 16 MiB/s, which leaves
// the source enough CPU, disk and bandwidth to serve clients.
const backupFetchInterval = chunksPerFetch * chunkSize * time.Second / (16 << 20)

// pollInterval is the time between two polls, and pollTimeout is the wait for their answers. snapshotSourceTimeout is
// the initial wait for the holder to write its snapshot. It also applies between chunks, since the holder may be
// writing a large snapshot of its own to a slow disk.
const (
	pollInterval          = 50 * time.Millisecond
	pollTimeout           = 3 * time.Second
	snapshotSourceTimeout = 30 * time.Second
	maxTimeoutDoublings   = 6 // timeouts stop doubling after this many attempts
)

var _ protocols.Client = (*Copier)(nil)

// Start implements protocols.Node.
func (c *Copier) Start(env protocols.Env, _ protocols.Boot) {
	c.env = env
	c.poll(backupFirstPoll)
}

// Invoke implements protocols.Client.
func (*Copier) Invoke(uint64, []byte) {}

// Again restarts the copy from another replica.
func (c *Copier) Again() {
	if c.transfer != nil {
		c.transfer.Done()
		c.transfer = nil
	}
	if c.phase == backupSigning && c.OnConflict != nil {
		c.reportConflict()
	}
	// Attempts that allow tentative states alternate with attempts that require final ones. Replicas of older releases
	// answer only the latter.
	c.allowTentative = !c.allowTentative &&
		(c.phase == backupFirstPoll && c.answerCount() <= c.Config.F ||
			c.phase == backupSigning && c.stalled && c.attempt > 0)
	c.attempt = min(c.attempt+1, maxTimeoutDoublings)
	c.Holder = (c.Holder + 1) % protocols.NodeID(c.Config.N)
	c.poll(backupFirstPoll)
}

// reportConflict calls OnConflict if no state at the target position has f+1 signatures, and f Byzantine replicas
// cannot explain the differences. Tentative states may differ until a rollback, so their conflict must occur twice.
func (c *Copier) reportConflict() {
	signers, total, largest := make(map[protocols.Digest]int), 0, 0
	for i := range c.answers {
		if m := &c.answers[i]; m.Applied == c.targetPosition && !m.State.IsZero() {
			signers[m.State]++
			total, largest = total+1, max(largest, signers[m.State])
		}
	}
	if largest > c.Config.F || total-largest <= c.Config.F {
		return
	}
	if !c.allowTentative || c.lastConflictAt == c.targetPosition {
		c.OnConflict(c.targetPosition)
	}
	c.lastConflictAt = c.targetPosition
}

func (c *Copier) poll(phase backupPhase) {
	if phase == backupFirstPoll {
		c.answersNeeded = c.Config.N - c.Config.F
	}
	c.requestSignatures(phase, 0)
	c.setTimeout(pollTimeout)
}

// requestSignatures asks all replicas to sign their state at a position. In phase backupSigning it also asks the holder
// to keep a snapshot.
func (c *Copier) requestSignatures(phase backupPhase, at uint64) {
	c.phase, c.targetPosition, c.requestedAt = phase, at, c.env.Now()
	c.answers = make([]Certify, c.Config.N)
	sign, keep := uint32(opSignState), uint32(opSignAndSnapshot)
	if c.allowTentative {
		sign, keep = opSignTentative, opSignAndSnapshotTentative
	}
	for _, r := range c.Config.Replicas {
		m := &FetchState{Slot: at, Chunk: sign}
		if phase == backupSigning && r == c.Holder {
			m.Chunk = keep
		}
		c.env.Send(r, m)
	}
}

func (c *Copier) setTimeout(d time.Duration) {
	c.env.CancelTimer(c.timer)
	c.timer, c.receivedChunk = c.env.SetTimer(d, timerBackupPhase, 0), false
}

// Receive implements protocols.Node.
func (c *Copier) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if !e.From.IsReplica() || int(e.From) >= c.Config.N || e.Path != c.env.Path() {
		return
	}
	switch m := m.(type) {
	case *Certify:
		if v.OK(0) && m.Block == (protocols.Digest{}) {
			c.onCertify(e.From, m)
		}
	case *StateChunk:
		c.onState(e.From, m)
	}
}

func (c *Copier) onCertify(from protocols.NodeID, m *Certify) {
	if c.phase >= backupFetching || c.phase == backupSigning && m.Applied < c.targetPosition {
		return
	}
	c.answers[from] = *m
	if c.phase == backupSigning {
		c.tryStartTransfer()
		return
	}
	if c.answerCount() >= c.answersNeeded {
		c.endPoll()
	}
}

// endPoll evaluates the positions that the replicas have reported, and starts the next phase.
func (c *Copier) endPoll() {
	heights := []uint64{}
	for i := range c.answers {
		if c.answers[i].Signature != nil {
			heights = append(heights, c.answers[i].Applied)
		}
	}
	slices.Sort(heights)
	// The backup should include the last completed request. Of the f+1 replicas that replied to that request, at least
	// one has answered this poll, but perhaps no more. The first attempt therefore uses the highest reported position.
	// That position may come from a Byzantine replica and never be reached, so later attempts use the (f+1)-th highest,
	// which a correct replica has reached.
	top := heights[len(heights)-1]
	if c.attempt > 0 {
		top = heights[len(heights)-protocols.WeakQuorum(c.Config.F)]
	}
	now := c.env.Now()
	if c.phase == backupFirstPoll {
		c.positionAtFirstPoll, c.firstPollAt, c.phase = top, now, backupIdle // ignore answers until the next poll
		c.env.CancelTimer(c.timer)
		c.timer = c.env.SetTimer(pollInterval, timerBackupPhase, 1)
		return
	}
	// Choose a position far enough ahead that the request reaches every replica in time.
	lead := (2*now.Sub(c.requestedAt) + pollInterval/2) << c.attempt
	ahead := uint64(0)
	if elapsed := now.Sub(c.firstPollAt); top > c.positionAtFirstPoll && elapsed > 0 {
		ahead = (top-c.positionAtFirstPoll)*uint64(lead/time.Microsecond)/uint64(elapsed/time.Microsecond+1) + 1
	}
	c.allowTentative = c.allowTentative && ahead == 0
	c.stalled = ahead == 0
	if c.answersNeeded < c.Config.N-c.Config.F || c.allowTentative {
		// Fetch the snapshot from a replica that has answered the poll and has reached position top.
		for c.answers[c.Holder].Signature == nil || c.answers[c.Holder].Applied < top {
			c.Holder = (c.Holder + 1) % protocols.NodeID(c.Config.N)
		}
	}
	c.requestSignatures(backupSigning, top+ahead)
	c.setTimeout(pollTimeout/4 + 8*lead)
}

// endPollWithoutQuorum ends a poll that fewer than n-f replicas have answered. The backup continues with those
// replicas, since its certificate needs only f+1 signatures.
func (c *Copier) endPollWithoutQuorum() {
	c.answersNeeded = c.answerCount()
	c.endPoll()
}

// answerCount returns the number of replicas that have answered.
func (c *Copier) answerCount() (n int) {
	for i := range c.answers {
		if c.answers[i].Signature != nil {
			n++
		}
	}
	return n
}

// awaitingSnapshotSource reports whether the Copier is waiting only for the signature of c.Holder, the replica that was
// asked for a snapshot, and that replica still has time to write the snapshot.
func (c *Copier) awaitingSnapshotSource() bool {
	return c.phase == backupSigning && c.answers[c.Holder].Signature == nil && c.answerCount() >= c.answersNeeded-1 &&
		c.env.Now().Sub(c.requestedAt) < snapshotSourceTimeout<<c.attempt
}

// tryStartTransfer builds the certificate and starts fetching the snapshot from c.Holder, once that replica and f
// others have signed the same state.
func (c *Copier) tryStartTransfer() {
	m := &c.answers[c.Holder]
	if m.Signature == nil {
		return
	}
	if m.State == (protocols.Digest{}) { // the holder could not take a snapshot, usually because of its rate limit
		c.Again()
		return
	}
	cert := Certificate{Epoch: m.Epoch, Applied: m.Applied, Root: m.Root, State: m.State}
	for i := range c.answers {
		if s := &c.answers[i]; s.Signature != nil && s.Applied == m.Applied && s.Root == m.Root &&
			s.State == m.State && s.Epoch == m.Epoch {
			cert.Signers = append(cert.Signers, protocols.NodeID(i))
			cert.Signatures = append(cert.Signatures, s.Signature)
		}
	}
	if len(cert.Signers) < protocols.WeakQuorum(c.Config.F) {
		if c.answerCount() == c.Config.N { // the replicas had already passed the position, and signed different states
			c.Again()
		}
		return
	}
	c.phase, c.cert = backupFetching, cert
	c.transfer = NewTransfer(&rateLimitedEnv{c.env, c}, snapshotSourceTimeout, func() uint64 { return cert.Applied })
	c.transfer.StoreLarge()
	c.transfer.Fetch(cert.Applied, cert.State, []int{int(c.Holder)})
	// Lift the limits on size and duration: there is no other source, and the state is written to disk.
	c.transfer.sources.chunkLimit, c.transfer.sources.maxSlowPeriods = maxChunks, math.MaxInt
	c.setTimeout(snapshotSourceTimeout)
}

func (c *Copier) onState(from protocols.NodeID, m *StateChunk) {
	if c.phase != backupFetching || from != c.Holder {
		return
	}
	written := c.transfer.download.writtenCount
	_, _, state := c.transfer.OnState(from, m)
	if m.exceedsMaxSize() {
		c.env.Send(from, &FetchState{Chunk: opReleaseSnapshot})
		c.Again()
		return
	}
	// A holder that is still writing its snapshot counts as progressing only for a limited time.
	c.receivedChunk = c.receivedChunk || c.transfer.download.writtenCount > written ||
		c.env.Now().Sub(c.requestedAt) < snapshotSourceTimeout<<c.attempt
	if c.Tell != nil && c.transfer.download.state != nil {
		c.Tell(c.transfer.download.state.Size())
	}
	if state == nil {
		return
	}
	c.transfer.Done()
	c.transfer, c.phase = nil, backupIdle
	c.env.CancelTimer(c.timer)
	c.env.Send(from, &FetchState{Chunk: opReleaseSnapshot})
	stored := state.stored
	if stored == nil {
		stored = c.NewState()
		_, _ = stored.Write(state.bytes()) // a write error is reported when the state is read
	}
	cert := c.cert
	c.Done(&cert, stored)
}

// Timeout implements protocols.Node.
func (c *Copier) Timeout(t protocols.Timer) {
	switch {
	case t.Kind == timerTransfer && c.transfer != nil:
		c.transfer.OnTimeout()
	case t.Kind == timerNextFetch:
		c.sendFetch()
	case t.Kind != timerBackupPhase || t.ID != c.timer:
	case t.Arg == 1:
		c.poll(backupSecondPoll)
	case c.phase == backupFetching && c.receivedChunk:
		c.setTimeout(snapshotSourceTimeout)
	case c.phase == backupFirstPoll && c.attempt > 0 && c.answerCount() > c.Config.F:
		c.endPollWithoutQuorum()
	case c.awaitingSnapshotSource():
		c.setTimeout(pollTimeout / 4)
	default:
		c.Again()
	}
}

// sendFetch sends the delayed FETCH-STATE, if there is one, to the holder.
func (c *Copier) sendFetch() {
	if c.delayedFetch != nil && c.phase == backupFetching {
		c.env.Send(c.Holder, c.delayedFetch)
		c.lastFetchAt = c.env.Now()
	}
	c.delayedFetch = nil
}

// rateLimitedEnv is the Env of a Copier's transfer. It rate-limits FETCH-STATE and stores the state through
// Copier.NewState.
type rateLimitedEnv struct {
	protocols.Env
	copier *Copier
}

// NewState implements protocols.StateEnv.
func (e *rateLimitedEnv) NewState() protocols.State { return e.copier.NewState() }

// QueueDelay implements protocols.QueueEnv.
func (e *rateLimitedEnv) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(e.Env, to)
}

// Send implements protocols.Env. A transfer sends nothing but FETCH-STATE, to its holder.
func (e *rateLimitedEnv) Send(_ protocols.NodeID, m protocols.WireMessage) {
	c, waits := e.copier, e.copier.delayedFetch != nil
	c.delayedFetch = m.(*FetchState)
	if rest := backupFetchInterval - c.env.Now().Sub(c.lastFetchAt); rest <= 0 {
		c.sendFetch()
	} else if !waits {
		c.env.SetTimer(rest, timerNextFetch, 0)
	}
}
