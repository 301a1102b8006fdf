// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"math"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Copier is the backup client: it copies the state of a running cluster, with a certificate. It must be listed in
// protocols.Config.Keepers. See copying for the replica side.
//
//	look    ask all replicas how far they are, twice, to see how fast they go
//	sign    ask them to sign the state at a position that all of them have yet to reach, or are at if nothing moves, and one of
//	        them, the holder, to keep it; f+1 equal answers are the certificate
//	fetch   get the state from the holder (Transfer)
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

	env      protocols.Env
	phase    copyPhase
	attempt  int
	exact    bool      // see signExact
	stalled  bool      // the last two looks found the same position
	expected int       // answers that end a look: n-f, or the number of survivors
	said     []Certify // by replica; those that have not answered have no signature
	asked    protocols.Time
	first    uint64 // how far they were at the first look, at firstAt
	firstAt  protocols.Time
	at       uint64
	timer    protocols.TimerID
	cert     Certificate
	transfer *Transfer
	came     bool // something did since the timer was set
	next     *FetchState
	fetched  protocols.Time // when the last one was sent
}

type copyPhase uint8

const (
	copyLook copyPhase = iota
	copyLookAgain
	copySign
	copyFetch
	copyDone
)

// Timers of a Copier; the second is for the next FETCH-STATE.
const (
	timerCopy uint32 = 0x5305 + iota
	timerPace
)

// pace is the least time between two requests for chunksPerFetch chunks: a state comes with at most 16 MiB/s, so that processor, disk and
// network of the holder have time for what they are there for.
const pace = chunksPerFetch * chunkSize * time.Second / (16 << 20)

// lookApart is the time between two looks, and copyPatience how long replicas may be silent. To write its state a holder has
// holderPatience at first, and between two pieces of it always, since it may have to write a GB to a slow disk for itself.
const (
	lookApart      = 50 * time.Millisecond
	copyPatience   = 3 * time.Second
	holderPatience = 30 * time.Second
	maxAttempts    = 6 // after so many, patience does not grow
)

var _ protocols.Client = (*Copier)(nil)

// Start implements protocols.Node.
func (c *Copier) Start(env protocols.Env, _ protocols.Boot) {
	c.env = env
	c.look(copyLook)
}

// Invoke implements protocols.Client.
func (*Copier) Invoke(uint64, []byte) {}

// Again restarts the copy from another replica.
func (c *Copier) Again() {
	if c.transfer != nil {
		c.transfer.Done()
		c.transfer = nil
	}
	// The two kinds of attempt alternate, because replicas of older releases ignore signExact.
	c.exact = !c.exact && (c.phase == copyLook && c.answers() <= c.Config.F || c.phase == copySign && c.stalled && c.attempt > 0)
	c.attempt = min(c.attempt+1, maxAttempts)
	c.Holder = (c.Holder + 1) % protocols.NodeID(c.Config.N)
	c.look(copyLook)
}

func (c *Copier) look(phase copyPhase) {
	if phase == copyLook {
		c.expected = c.Config.N - c.Config.F
	}
	c.ask(phase, 0)
	c.wait(copyPatience)
}

// ask asks all replicas to sign at a position, and in phase copySign the holder to keep the state.
func (c *Copier) ask(phase copyPhase, at uint64) {
	c.phase, c.at, c.asked = phase, at, c.env.Now()
	c.said = make([]Certify, c.Config.N)
	sign, keep := uint32(signState), uint32(keepState)
	if c.exact {
		sign, keep = signExact, keepExact
	}
	for _, r := range c.Config.Replicas {
		m := &FetchState{Slot: at, Chunk: sign}
		if phase == copySign && r == c.Holder {
			m.Chunk = keep
		}
		c.env.Send(r, m)
	}
}

func (c *Copier) wait(d time.Duration) {
	c.env.CancelTimer(c.timer)
	c.timer, c.came = c.env.SetTimer(d, timerCopy, 0), false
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
	if c.phase >= copyFetch || c.phase == copySign && m.Applied < c.at {
		return
	}
	c.said[from] = *m
	if c.phase == copySign {
		c.certify()
		return
	}
	if c.answers() >= c.expected {
		c.endLook()
	}
}

// endLook evaluates the heights that the replicas have reported.
func (c *Copier) endLook() {
	heights := []uint64{}
	for i := range c.said {
		if c.said[i].Signature != nil {
			heights = append(heights, c.said[i].Applied)
		}
	}
	slices.Sort(heights)
	// Of the f+1 replicas that answered the last request, one at least is among these, and it may be the only one that has got that far. But a liar can
	// name a position that nobody will reach. Then the next attempt takes one where a correct replica has been for certain.
	top := heights[len(heights)-1]
	if c.attempt > 0 {
		top = heights[len(heights)-protocols.WeakQuorum(c.Config.F)]
	}
	now := c.env.Now()
	if c.phase == copyLook {
		c.first, c.firstAt, c.phase = top, now, copyDone // until the next look
		c.env.CancelTimer(c.timer)
		c.timer = c.env.SetTimer(lookApart, timerCopy, 1)
		return
	}
	// The question has to be everywhere before the position is reached.
	lead := (2*now.Sub(c.asked) + lookApart/2) << c.attempt
	ahead := uint64(0)
	if gone := now.Sub(c.firstAt); top > c.first && gone > 0 {
		ahead = (top-c.first)*uint64(lead/time.Microsecond)/uint64(gone/time.Microsecond+1) + 1
	}
	c.exact = c.exact && ahead == 0
	c.stalled = ahead == 0
	if c.expected < c.Config.N-c.Config.F || c.exact { // the holder must be a survivor that has reached the position
		for c.said[c.Holder].Signature == nil || c.said[c.Holder].Applied < top {
			c.Holder = (c.Holder + 1) % protocols.NodeID(c.Config.N)
		}
	}
	c.ask(copySign, top+ahead)
	c.wait(copyPatience/4 + 8*lead)
}

// useSurvivors continues with the replicas that have answered, which are fewer than a quorum but enough to sign.
func (c *Copier) useSurvivors() {
	c.expected = c.answers()
	c.endLook()
}

// answers is how many replicas have answered.
func (c *Copier) answers() (n int) {
	for i := range c.said {
		if c.said[i].Signature != nil {
			n++
		}
	}
	return n
}

// holds reports whether only the holder is missing, which may be writing its state.
func (c *Copier) holds() bool {
	return c.phase == copySign && c.said[c.Holder].Signature == nil && c.answers() >= c.expected-1 &&
		c.env.Now().Sub(c.asked) < holderPatience<<c.attempt
}

// certify fetches the state when f others agree with the holder on it.
func (c *Copier) certify() {
	m := &c.said[c.Holder]
	if m.Signature == nil {
		return
	}
	if m.State == (protocols.Digest{}) { // it has to do too much of that
		c.Again()
		return
	}
	cert := Certificate{Epoch: m.Epoch, Applied: m.Applied, Root: m.Root, State: m.State}
	for i := range c.said {
		if s := &c.said[i]; s.Signature != nil && s.Applied == m.Applied && s.Root == m.Root && s.State == m.State && s.Epoch == m.Epoch {
			cert.Signers = append(cert.Signers, protocols.NodeID(i))
			cert.Signatures = append(cert.Signatures, s.Signature)
		}
	}
	if len(cert.Signers) < protocols.WeakQuorum(c.Config.F) {
		if c.answers() == c.Config.N { // they had passed the position when they were asked
			c.Again()
		}
		return
	}
	c.phase, c.cert = copyFetch, cert
	c.transfer = NewTransfer(&unhurried{c.env, c}, holderPatience, func() uint64 { return cert.Applied })
	c.transfer.StoreLarge()
	c.transfer.Fetch(cert.Applied, cert.State, []int{int(c.Holder)})
	// There is one holder only, however large its state and slow the way to it, and it goes to a disk.
	c.transfer.limit, c.transfer.patience = maxChunks, math.MaxInt
	c.wait(holderPatience)
}

func (c *Copier) onState(from protocols.NodeID, m *StateChunk) {
	if c.phase != copyFetch || from != c.Holder {
		return
	}
	c.came = true
	_, _, state := c.transfer.OnState(from, m)
	if c.Tell != nil && c.transfer.state != nil {
		c.Tell(c.transfer.state.Size())
	}
	if state == nil {
		return
	}
	c.transfer.Done()
	c.transfer, c.phase = nil, copyDone
	c.env.CancelTimer(c.timer)
	c.env.Send(from, &FetchState{Chunk: dropState})
	stored := state.stored
	if stored == nil {
		stored = c.NewState()
		_, _ = stored.Write(state.bytes()) // whoever reads it hears of an error
	}
	cert := c.cert
	c.Done(&cert, stored)
}

// Timeout implements protocols.Node.
func (c *Copier) Timeout(t protocols.Timer) {
	switch {
	case t.Kind == timerTransfer && c.transfer != nil:
		c.transfer.OnTimeout()
	case t.Kind == timerPace:
		c.fetch()
	case t.Kind != timerCopy || t.ID != c.timer:
	case t.Arg == 1:
		c.look(copyLookAgain)
	case c.phase == copyFetch && c.came:
		c.wait(holderPatience)
	case c.phase == copyLook && c.attempt > 0 && c.answers() > c.Config.F:
		c.useSurvivors()
	case c.holds():
		c.wait(copyPatience / 4)
	default:
		c.Again()
	}
}

// fetch asks the holder for more of its state.
func (c *Copier) fetch() {
	if c.next != nil && c.phase == copyFetch {
		c.env.Send(c.Holder, c.next)
		c.fetched = c.env.Now()
	}
	c.next = nil
}

// unhurried is the Env of the transfer: it keeps the pace, and has the caller's place for states.
type unhurried struct {
	protocols.Env
	c *Copier
}

// NewState implements protocols.StateEnv.
func (e *unhurried) NewState() protocols.State { return e.c.NewState() }

// QueueDelay implements protocols.QueueEnv.
func (e *unhurried) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(e.Env, to)
}

// Send implements protocols.Env. A transfer sends nothing but FETCH-STATE, to its holder.
func (e *unhurried) Send(_ protocols.NodeID, m protocols.WireMessage) {
	c, waits := e.c, e.c.next != nil
	c.next = m.(*FetchState)
	if rest := pace - c.env.Now().Sub(c.fetched); rest <= 0 {
		c.fetch()
	} else if !waits {
		c.env.SetTimer(rest, timerPace, 0)
	}
}
