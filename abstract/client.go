// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// Caller is the client side of one kind of instance.
type Caller interface {
	// Start is called once per incarnation.
	Start(env protocols.Env, boot protocols.Boot)
	// Call sends or retransmits a request to the current instance.
	Call(m *Req, again bool)
	// Receive handles a reply from the current instance, and all messages of an inner protocol.
	Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) Outcome
	// InnerTimeout handles timers of an inner protocol.
	InnerTimeout(t protocols.Timer)
}

// Outcome is the status of a client's request after a reply.
type Outcome struct {
	// Committed indicates that the request is committed, with Result, at Position of a history with the digest History.
	Committed bool
	Result    []byte
	Position  uint64
	History   protocols.Digest
	// Hopeless indicates that the replies can no longer match.
	Hopeless bool
}

// Client is a client of a composition. It has one outstanding request at a time. It goes from one instance to the next
// with 2f+1 signed ABORTs, or to a later one that f+1 replicas report as current: one of them is correct, and has the
// proof.
type Client struct {
	cfg     *protocols.Config
	kinds   []Kind
	callers []Caller
	inner   int
	delta   time.Duration
	most    time.Duration
	proofs  reading

	env     protocols.Env
	counter uint64 // incarnation in the upper half

	number    uint64 // the present instance
	proof     []Abort
	committed bool // here, so that the proof need not be sent any more
	quotas    bool // an ABORT has arrived, so Backups have a quota and may end before the request is ordered
	failures  int  // instances in a row without a commit

	id      uint64
	current *protocols.Request
	request *Req
	aborts  []*Abort // of the present instance, per replica
	settled Answers  // of a Backup that has ended, whatever the present instance is
	further []uint64 // the latest instance that each replica says to be in
	asked   bool     // all replicas know of this call, by a probe or a conditional PANIC
	shown   []bool   // replicas that got the proof because they asked for it
	invoked protocols.Time
	called  protocols.Time // when the request was sent to the present instance
	sent    protocols.Time // when it, or the last PANIC, was
	panics  bool
	resent  int
	standBy protocols.Group  // replicas that have sent STAND-BY for this call
	primary protocols.NodeID // see hintPrimary; 0 is none
	silent  []bool           // replicas that have sent nothing since this client last entered a Backup

	retry     probe.Retry // runs until the request is sent again, while probing is set; then timer runs
	probing   bool
	missing   bool // the replica that orders has reported that it lacks the request
	probed    bool // in the current round of retry
	postponed bool // a round of this call was extended
	unheard   int  // probes of this call that at most f replicas answered
	timer     protocols.TimerID
	wait      time.Duration // until the first PANIC, and then between two
	latencies latencies
}

func newClient(c *protocols.Config, kinds []Kind) *Client {
	x := &Client{
		cfg: c, kinds: kinds, inner: -1, number: 1, delta: c.Options.Duration("delta"), most: c.Options.Duration("client_timeout_max"),
		aborts: make([]*Abort, c.N), further: make([]uint64, c.N), shown: make([]bool, c.N), silent: make([]bool, c.N),
		latencies: latencies{usual: make([]time.Duration, len(kinds)), answered: make([]bool, c.N)},
		proofs:    correctly,
		settled:   NewAnswers(c.N, protocols.WeakQuorum(c.F)),
	}
	for i := range kinds {
		if kinds[i].Inner != nil {
			x.inner = i
		}
		x.callers = append(x.callers, kinds[i].NewCaller(x))
	}
	return x
}

// Config returns the configuration.
func (c *Client) Config() *protocols.Config { return c.cfg }

// Env returns the client's environment.
func (c *Client) Env() protocols.Env { return c.env }

// Start implements protocols.Node.
func (c *Client) Start(env protocols.Env, boot protocols.Boot) {
	c.env = env
	c.counter = boot.Timestamp()
	for _, caller := range c.callers {
		caller.Start(env, boot)
	}
}

func (c *Client) place() int { return c.placeOf(c.number) }

func (c *Client) placeOf(instance uint64) int { return int((instance - 1) % uint64(len(c.kinds))) }

// Invoke implements protocols.Client.
func (c *Client) Invoke(id uint64, op []byte) {
	c.counter++
	r := &protocols.Request{Client: c.env.Self(), Timestamp: c.counter, Op: op}
	c.id, c.current, c.resent, c.invoked = id, r, 0, c.env.Now()
	c.settled.Reset()
	c.env.Emit(protocols.Event{Kind: protocols.EventInvoked, Client: r.Client, Timestamp: r.Timestamp, Digest: r.Digest(c.env.Auth())})
	c.call()
}

// call sends the open request to the present instance, with the proof that begins it until
// something was committed there.
func (c *Client) call() {
	c.request = &Req{Instance: c.number, Request: *c.current}
	if !c.committed {
		c.request.Init = c.proof
	}
	c.panics, c.asked, c.called, c.sent = false, false, c.env.Now(), c.env.Now()
	clear(c.aborts)
	c.standBy = c.standBy[:0]
	c.callers[c.place()].Call(c.request, false)
	c.arm()
	c.hintPrimary()
}

// Receive implements protocols.Node.
func (c *Client) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	replica := e.From.IsReplica() && int(e.From) < c.cfg.N
	if replica {
		c.silent[e.From] = false
	}
	if e.Path != c.env.Path() {
		if c.inner >= 0 {
			c.outcome(c.callers[c.inner].Receive(e, m, v))
		}
		return
	}
	if !replica {
		return
	}
	switch m := m.(type) {
	case *Abort:
		if v.OK(0) && m.Replica == e.From {
			c.quotas = true
			c.onAbort(m)
		}
	case *Here:
		c.onHere(e.From, m)
	case *Where:
		c.onWhere(e.From, m)
	case *standBy:
		c.onStandBy(e.From, m)
	case *probe.Busy:
		c.onBusy(e.From, m)
	case *Resp:
		c.onResp(e, m, v)
	default:
		if c.current != nil {
			c.outcome(c.callers[c.place()].Receive(e, m, v))
		}
	}
}

func (c *Client) outcome(o Outcome) {
	switch {
	case c.current == nil:
	case o.Committed:
		c.commit(o, c.number)
	case o.Hopeless:
		c.giveUp(true)
	}
}

// onResp handles RESP: of the present instance, or of a Backup that has ended with the request
// in its history, which all correct replicas have for good.
func (c *Client) onResp(e *protocols.Envelope, m *Resp, v protocols.Verdicts) {
	switch {
	case c.current == nil || m.Instance == 0:
	case m.Instance == c.number || !c.kinds[c.placeOf(m.Instance)].Final:
		c.outcome(c.callers[c.place()].Receive(e, m, v))
	default:
		if o := c.settled.Add(c.env.Auth(), e.From, m, &Req{Instance: m.Instance, Request: *c.current}); o.Committed {
			c.commit(o, m.Instance)
		}
	}
}

// commit ends the request with its result, which an instance gave.
func (c *Client) commit(o Outcome, instance uint64) {
	c.disarm()
	c.failures = 0
	if instance == c.number {
		c.committed = true
		c.measure(o.Position)
	}
	r := c.current
	c.current = nil
	c.env.Emit(protocols.Event{Kind: protocols.EventAccepted, View: instance, Index: o.Position, Client: r.Client, Timestamp: r.Timestamp, Digest: r.Known(c.env.Auth())})
	c.env.Complete(protocols.Completion{ID: c.id, Result: o.Result, View: instance, Retransmissions: c.resent})
}

// Timeout implements protocols.Node.
func (c *Client) Timeout(t protocols.Timer) {
	if t.Path != c.env.Path() {
		if c.inner >= 0 {
			c.callers[c.inner].InnerTimeout(t)
		}
		return
	}
	if c.current == nil || t.Arg != c.current.Timestamp {
		return
	}
	switch t.Kind {
	case timerResend:
		c.onResendTime(t)
	case timerPanic:
		c.onPanicTime()
	}
}

// giveUp sends PANIC: it asks all replicas to stop the present instance, and repeats that until the
// instance has ended for this client. The first PANIC comes without the proof of the instance: nearly
// always all replicas know it, and a replica that does not asks for it. PANIC does not stop a Backup. But
// replicas that know its end answer even if their part of the total order is behind, and the request is
// sent again with the PANIC. If the client is sure that waiting does not help, its first PANIC says so by calling
// itself a repeated one.
func (c *Client) giveUp(sure bool) {
	if c.panics && c.env.Now().Sub(c.sent) < c.wait/2 {
		return // the timer repeats it
	}
	m := &Panic{Instance: c.number, Timestamp: c.current.Timestamp, Again: c.panics || sure}
	if c.kinds[c.place()].Final {
		c.resent++
		c.callers[c.place()].Call(c.request, true)
	} else if !c.panics {
		c.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: protocols.Nobody, View: c.number, Timestamp: c.current.Timestamp, Note: "PANIC"})
	} else {
		m.Init = c.request.Init
	}
	to, wait := c.cfg.Replicas, c.wait
	if c.panics {
		c.wait = backoff.Doubled(c.wait, 1, c.bound())
		to, wait = c.drained(c.sent), backoff.Jitter(c.env.Rand(), c.wait)
	}
	c.env.Multicast(to, m)
	clear(c.shown)
	c.panics, c.sent = true, c.env.Now()
	c.disarm()
	c.timer = c.env.SetTimer(wait, timerPanic, c.current.Timestamp)
}

// onAbort handles ABORT: with 2f+1 of them the client knows what the next instance begins
// with, and goes there. A single one says that the present instance will not commit
// the request, where that takes all replicas.
func (c *Client) onAbort(m *Abort) {
	if c.current == nil || m.Instance != c.number || m.Next != m.Instance+1 || c.aborts[m.Replica] != nil || m.History.check() != nil {
		return
	}
	c.aborts[m.Replica] = m
	proof := make([]Abort, 0, c.proofs.size(c.cfg.F))
	for _, a := range c.aborts {
		if a != nil && len(proof) < cap(proof) {
			proof = append(proof, *a)
		}
	}
	if len(proof) == cap(proof) {
		proof = condensed(c.env.Auth(), proof)
		if _, err := c.proofs.follow(c.env.Auth(), proof, c.cfg.F); c.isProof(err) { // the signatures were checked one by one
			c.goTo(m.Next, proof)
			return
		}
	}
	c.hurry()
}

// hurry panics at once where all replicas are needed and one will not answer.
func (c *Client) hurry() {
	if !c.kinds[c.place()].Final && !c.panics {
		c.giveUp(true)
	}
}

// onHere handles HERE: the replica is in a later instance. With f+1 that are, a correct one has
// the proof and gives it to the others. The present instance may be so old that nobody can
// prove how it ended; then the proof of the later one comes with the message. One replica alone
// cannot end an instance, which may be in good health: the client sends a conditional PANIC, and
// other replicas that are further answer with HERE, too.
func (c *Client) onHere(from protocols.NodeID, m *Here) {
	if c.current == nil || m.Instance <= c.number {
		return
	}
	c.further[from] = max(c.further[from], m.Instance)
	sorted := slices.Sorted(slices.Values(c.further))
	if latest := sorted[len(sorted)-protocols.WeakQuorum(c.cfg.F)]; latest > c.number {
		c.goTo(latest, nil)
		return
	}
	if len(m.Init) > 0 && m.Init[0].Next == m.Instance {
		if _, err := c.proofs.check(c.env.Auth(), c.env.Path(), m.Init, c.cfg.N, c.cfg.F); c.isProof(err) {
			c.goTo(m.Instance, m.Init)
			return
		}
	}
	if !c.asked && !c.panics && c.kinds[c.place()].Queues && len(c.drained(c.called)) == c.cfg.N {
		c.asked = true
		c.env.Multicast(c.cfg.Replicas.Without(from), &Panic{Instance: c.number}) // in other kinds all have the request
	}
}

// isProof reports whether a proof is valid, and notes one that is not.
func (c *Client) isProof(err error) bool {
	if err != nil {
		c.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: protocols.Nobody, View: c.number, Note: err.Error()})
	}
	return err == nil
}

// onWhere handles WHERE: a replica cannot stop an instance that it has not seen begin. It gets
// the proof once per PANIC.
func (c *Client) onWhere(from protocols.NodeID, m *Where) {
	if c.current != nil && c.panics && len(c.request.Init) > 0 && m.Instance < c.number && !c.shown[from] {
		c.shown[from] = true
		c.env.Send(from, &Panic{Instance: c.number, Timestamp: c.current.Timestamp, Init: c.request.Init})
	}
}

func (c *Client) goTo(instance uint64, proof []Abort) {
	c.number, c.proof, c.committed = instance, proof, false
	c.failures++
	if c.kinds[c.place()].Final {
		for i := range c.silent {
			c.silent[i] = true
		}
	} else if slices.Contains(c.silent, true) {
		c.env.Multicast(c.cfg.Replicas, &Panic{Instance: instance, Init: proof}) // conditional: it has no timestamp
	}
	c.call()
}

// PlainCaller provides no-op defaults for a Caller to embed.
type PlainCaller struct{}

// Start implements Caller.
func (PlainCaller) Start(protocols.Env, protocols.Boot) {}

// Receive implements Caller.
func (PlainCaller) Receive(*protocols.Envelope, protocols.Message, protocols.Verdicts) Outcome {
	return Outcome{}
}

// InnerTimeout implements Caller.
func (PlainCaller) InnerTimeout(protocols.Timer) {}
