// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// Client is a client of a composition. It has one outstanding request at a time. It switches to the next instance with
// 2f+1 signed ABORTs, or to a later instance that f+1 replicas report, because one of them is correct and has the
// proof.
type Client struct {
	cfg        *protocols.Config
	delta      time.Duration
	maxTimeout time.Duration
	proofRules proofRules
	env        protocols.Env
	// host is shared with the other clients of the process. It is nil unless switching is adaptive, because clients
	// otherwise have to start and find each instance themselves.
	host *probe.Host

	kinds           []Kind
	callers         []Caller // the client side of each kind of instance, indexed like kinds
	backupKindIndex int      // index of the Backup in kinds, or -1 if there is no Backup

	timestamp uint64 // the latest request's timestamp; the upper 32 bits are the incarnation
	current   clientInstance
	pending   pendingRequest
	attempt   attempt
	timers    requestTimers
	latencies latencies

	reportedInstances   []uint64         // the highest instance that each replica has reported in HERE
	replicaSilent       []bool           // replicas that have sent nothing since this client last entered a Backup
	primaryHint         protocols.NodeID // the replica that claims to be the inner protocol's new primary, or 0
	switchesSinceCommit int
	// backupsHaveQuota is set once the client has received an ABORT, which replicas send to clients only if switching
	// is not adaptive. A Backup then ends after a quota of requests, possibly before it orders this client's request.
	backupsHaveQuota bool
}

// pendingRequest is the client's outstanding request. It is kept across switches until it commits.
//
// Invariant: request is nil exactly when no request is outstanding.
type pendingRequest struct {
	id              uint64 // the id passed to Invoke
	request         *protocols.Request
	invokedAt       protocols.Time
	retransmissions int
	starved         bool           // a fast instance has ignored the request
	backstopFiredAt protocols.Time // 0 until the backstop has expired
	// backupReplies collects replies from Backups other than the current instance; see decision 13 in doc.go.
	backupReplies Answers
}

// attempt is the submission of the pending request to one instance.
//
// Invariant: aborts[i] is nil or a well-formed ABORT for req.Instance, signed by replica i.
type attempt struct {
	req                  *Req
	startedAt            protocols.Time
	lastSentAt           protocols.Time // time of the last PANIC, or startedAt if there was none
	called               bool           // set once req has been passed to the Caller
	retryStarted         bool           // set once requestTimers.retry belongs to this attempt
	panicked             bool
	contactedAllReplicas bool // set once a probe or a conditional PANIC has been sent
	aborts               []*Abort
	proofSent            []bool          // replicas whose WHERE has been answered since the last PANIC
	standBySenders       protocols.Group // replicas that have sent STAND-BY
}

// start begins a new attempt to commit req.
func (a *attempt) start(req *Req, now protocols.Time) {
	a.req, a.startedAt, a.lastSentAt, a.called, a.retryStarted = req, now, now, false, false
	a.panicked, a.contactedAllReplicas, a.standBySenders = false, false, a.standBySenders[:0]
	clear(a.aborts)
}

func newClient(c *protocols.Config, kinds []Kind) *Client {
	x := &Client{
		cfg: c, kinds: kinds, backupKindIndex: -1, proofRules: standardProofRules,
		delta: c.Options.Duration("delta"), maxTimeout: c.Options.Duration("client_timeout_max"),
		current: clientInstance{number: 1},
		pending: pendingRequest{backupReplies: NewAnswers(c.N, protocols.WeakQuorum(c.F))},
		attempt: attempt{aborts: make([]*Abort, c.N), proofSent: make([]bool, c.N)},
		latencies: latencies{
			smoothedByKind: make([]time.Duration, len(kinds)), probeAnsweredBy: make([]bool, c.N),
		},
		reportedInstances: make([]uint64, c.N),
		replicaSilent:     make([]bool, c.N),
	}
	x.timers.untilBackstop = x.untilBackstop
	for i := range kinds {
		if kinds[i].Inner != nil {
			x.backupKindIndex = i
		}
		x.callers = append(x.callers, kinds[i].NewCaller(x))
	}
	return x
}

// Config returns the configuration.
func (c *Client) Config() *protocols.Config { return c.cfg }

// Env returns the client's environment.
func (c *Client) Env() protocols.Env { return c.env }

// Waited returns how long the outstanding request has waited, in all instances together.
func (c *Client) Waited() time.Duration { return c.env.Now().Sub(c.pending.invokedAt) }

// Start implements protocols.Node.
func (c *Client) Start(env protocols.Env, boot protocols.Boot) {
	c.env = env
	c.timestamp = boot.Timestamp()
	if o := c.cfg.Options; o.Has("switching") && o.Choice("switching") == "adaptive" {
		c.host = probe.HostOf(env, boot)
	}
	for _, caller := range c.callers {
		caller.Start(env, boot)
	}
}

// kind returns the kind of the current instance.
func (c *Client) kind() *Kind { return &c.kinds[c.kindIndex()] }

func (c *Client) kindIndex() int { return c.kindIndexOf(c.current.number) }

func (c *Client) kindIndexOf(instance uint64) int { return int((instance - 1) % uint64(len(c.kinds))) }

// Invoke implements protocols.Client.
func (c *Client) Invoke(id uint64, op []byte) {
	c.timestamp++
	r := &protocols.Request{Client: c.env.Self(), Timestamp: c.timestamp, Op: op}
	c.pending.id, c.pending.request, c.pending.retransmissions, c.pending.invokedAt = id, r, 0, c.env.Now()
	c.pending.starved, c.pending.backstopFiredAt = false, 0
	c.pending.backupReplies.Reset()
	c.env.Emit(protocols.Event{
		Kind: protocols.EventInvoked, Client: r.Client, Timestamp: r.Timestamp, Digest: r.Digest(c.env.Auth()),
	})
	if !c.followHost() {
		c.sendRequest()
	}
}

// sendRequest sends the pending request to the current instance. It attaches the instance's proof until the client has
// committed a request there.
func (c *Client) sendRequest() {
	req := &Req{Instance: c.current.number, Request: *c.pending.request}
	if !c.current.committed {
		req.Init = c.current.proof
	}
	c.attempt.start(req, c.env.Now())
	// Requests for a stopped instance, and the answers to them, would only delay the switch.
	if c.host == nil || c.host.Stopped < c.current.number || c.kind().Final {
		c.call()
	}
	c.startTimers()
	c.hintPrimary()
}

// call transmits or retransmits the current attempt.
func (c *Client) call() {
	again := c.attempt.called
	c.attempt.called = true
	if again {
		c.pending.retransmissions++
	}
	c.callers[c.kindIndex()].Call(c.attempt.req, again)
}

// passToCaller passes a message to the current instance's Caller, if that is working on the pending request.
func (c *Client) passToCaller(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if c.pending.request != nil && c.attempt.called {
		c.handleOutcome(c.callers[c.kindIndex()].Receive(e, m, v))
	}
}

// Receive implements protocols.Node.
func (c *Client) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	replica := e.From.IsReplica() && int(e.From) < c.cfg.N
	if replica {
		c.replicaSilent[e.From] = false
	}
	if e.Path != c.env.Path() {
		if c.backupKindIndex >= 0 {
			c.handleOutcome(c.callers[c.backupKindIndex].Receive(e, m, v))
		}
		return
	}
	if !replica {
		return
	}
	switch m := m.(type) {
	case *Abort:
		if v.OK(0) && m.Replica == e.From {
			c.noteBackupsHaveQuota()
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
		c.passToCaller(e, m, v)
	}
}

func (c *Client) handleOutcome(o Outcome) {
	switch {
	case c.pending.request == nil:
	case o.Committed:
		c.commit(o, c.current.number)
	case o.Hopeless:
		c.sendPanic(true)
	}
}

// onResp handles RESP from the current instance, or from a finished Backup that has committed the request (see decision
// 13 in doc.go).
func (c *Client) onResp(e *protocols.Envelope, m *Resp, v protocols.Verdicts) {
	switch {
	case c.pending.request == nil || m.Instance == 0:
	case m.Instance == c.current.number || !c.kinds[c.kindIndexOf(m.Instance)].Final:
		c.passToCaller(e, m, v)
	default:
		req := &Req{Instance: m.Instance, Request: *c.pending.request}
		if o := c.pending.backupReplies.Add(c.env.Auth(), e.From, m, req); o.Committed {
			c.commit(o, m.Instance)
		}
	}
}

// commit completes the pending request with the result from the given instance.
func (c *Client) commit(o Outcome, instance uint64) {
	if c.attempt.retryStarted {
		c.timers.retry.Stop(false)
	}
	c.timers.stop(c.env)
	if c.host != nil {
		c.host.View = max(c.host.View, instance)
	}
	c.switchesSinceCommit = 0
	if instance == c.current.number {
		c.current.committed = true
		c.recordLatency(o.Position)
	}
	r := c.pending.request
	c.pending.request = nil
	c.env.Emit(protocols.Event{
		Kind: protocols.EventAccepted, View: instance, Index: o.Position, Client: r.Client, Timestamp: r.Timestamp,
		Digest: r.Known(c.env.Auth()),
	})
	c.env.Complete(protocols.Completion{
		ID: c.pending.id, Result: o.Result, View: instance, Retransmissions: c.pending.retransmissions,
	})
}

// Timeout implements protocols.Node.
func (c *Client) Timeout(t protocols.Timer) {
	if t.Path != c.env.Path() {
		if c.backupKindIndex >= 0 {
			c.callers[c.backupKindIndex].InnerTimeout(t)
		}
		return
	}
	if c.pending.request == nil || t.Arg != c.pending.request.Timestamp || c.followHost() {
		return
	}
	switch {
	case c.untilBackstop() <= 0:
		c.fireBackstop()
	case t.Kind == timerResend:
		c.onResendTimer(t)
	case t.Kind == timerPanic:
		c.onPanicTimer()
	}
}
