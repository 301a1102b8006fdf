// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"bytes"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// ClientOptions tunes a Client.
type ClientOptions struct {
	// Quorum is the number of matching replies from different replicas that complete a request.
	Quorum int
	// Timeout is the minimum wait before the first retransmission, in addition to SendTime. It doubles up to
	// MaxTimeout, with jitter. If requests are usually slow, the client waits four times their usual latency:
	// retransmissions are signed, and verifying them would add to an overload.
	Timeout, MaxTimeout time.Duration
	// Primary gives the replica that a new request is sent to, unless AskAll sends it to all of them.
	Primary func(view uint64) protocols.NodeID
	AskAll  bool
	// Moves lets the client switch to another replica, for protocols in which any replica accepts requests. The
	// function Primary is then called with the number of switches so far instead of a view.
	Moves bool
	// Sign makes the client sign every request, not only retransmissions.
	Sign bool
	// Trusting makes the client send requests without authenticators; see ReplicaOptions.Trusting.
	Trusting bool
	// Probe makes the client check whether the cluster is only busy before it retransmits. The protocol's message table
	// must contain MessageTypes, and its replicas should answer PROBE, as Replica does.
	Probe bool
}

// Client is the client of a protocol with a primary: it sends a request to the last known primary, accepts a result
// that Quorum replicas agree on, and retransmits, signed, to all replicas. It has one outstanding request at a time.
type Client struct {
	cfg   *protocols.Config
	opt   ClientOptions
	env   protocols.Env
	retry probe.Retry
	host  *probe.Host

	view            uint64
	replicaSwitches uint64
	lastTimestamp   uint64 // last timestamp issued; its upper 32 bits are the incarnation

	invocationID    uint64
	currentRequest  *protocols.Request
	votes           []replyVote // latest reply of each replica to the current request
	retransmissions int
	switchedReplica bool // the current request has already caused a switch of replica
	probeAnswers    probeAnswers
}

// SendTime returns the extra client timeout for a request of the given size: 4 µs per byte. A large request takes
// longer to reach all replicas. Retransmitting it too early would delay all other traffic on the links.
func SendTime(bytes int) time.Duration { return time.Duration(bytes) * 4 * time.Microsecond }

type replyVote struct {
	from   protocols.NodeID
	view   uint64
	result []byte
}

const timerRetransmit uint32 = 0x5302

// NewClient returns a client.
func NewClient(cfg *protocols.Config, opt ClientOptions) *Client {
	return &Client{cfg: cfg, opt: opt}
}

// Start implements protocols.Node.
func (c *Client) Start(env protocols.Env, boot protocols.Boot) {
	c.host = probe.HostOf(env, boot)
	cfg := probe.Config{
		Replicas: c.cfg.Replicas, Timeout: c.opt.Timeout, Max: c.opt.MaxTimeout, Strict: c.opt.Moves,
		Timer: timerRetransmit, Early: &pointRetransmitEarly, Host: c.host,
	}
	if c.opt.Probe {
		cfg.Need, cfg.Reports = c.opt.Quorum, true
	}
	c.env, c.retry, c.lastTimestamp = env, probe.NewRetry(env, cfg), boot.Timestamp()
}

// Invoke implements protocols.Client.
func (c *Client) Invoke(id uint64, op []byte) {
	c.lastTimestamp++
	r := &protocols.Request{Client: c.env.Self(), Timestamp: c.lastTimestamp, Op: op}
	auth := c.env.Auth()
	d := r.Digest(auth)
	switch {
	case c.opt.Sign:
		r.Signed, r.Auth = true, auth.Sign(protocols.TagRequest, d)
	case !c.opt.Trusting:
		r.Auth = auth.MACs(protocols.TagRequest, c.cfg.Replicas, d)
	}
	c.invocationID, c.currentRequest, c.retransmissions, c.switchedReplica = id, r, 0, false
	c.probeAnswers = probeAnswers{}
	clear(c.votes)
	c.votes = c.votes[:0]
	c.env.Emit(protocols.Event{Kind: protocols.EventInvoked, Client: c.env.Self(), Timestamp: r.Timestamp, Digest: d})
	to := protocols.Nobody
	switch {
	case c.opt.AskAll:
		c.env.Multicast(c.cfg.Replicas, r)
	case c.opt.Moves:
		to = c.opt.Primary(c.replicaSwitches)
		c.env.Send(to, r)
	default:
		c.view = max(c.view, c.host.View)
		to = c.opt.Primary(c.view)
		c.env.Send(to, r)
	}
	c.retry.Start(r.Timestamp, to, SendTime(len(op)))
}

// Backdate declares that the outstanding request had already waited for d elsewhere when it was invoked. A primary that
// ignores it is then detected earlier.
func (c *Client) Backdate(d time.Duration) { c.retry.Backdate(d) }

// followHost sends a late request to a new primary that another client of the process has found, and reports whether it
// did. A request follows only once, because the primary of some protocols changes all the time.
func (c *Client) followHost() bool {
	if c.currentRequest == nil || c.opt.AskAll || c.opt.Moves || c.retransmissions > 0 || c.host.View <= c.view {
		return false
	}
	to := c.opt.Primary(c.host.View)
	if to == c.opt.Primary(c.view) {
		return false
	}
	c.retransmissions++
	c.env.Send(to, c.currentRequest)
	c.retry.Redirect(to)
	return true
}

// Receive implements protocols.Node.
func (c *Client) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	switch m := m.(type) {
	case *protocols.Reply:
		if e.From.IsReplica() && int(e.From) < c.cfg.N && m.Replica == e.From {
			c.onReply(m)
		}
	case *probe.Busy:
		if c.retry.OnBusy(e.From, m) {
			c.retransmissions++
			c.env.Send(e.From, c.currentRequest)
		}
		c.recordProbeAnswer(e.From, m)
	}
}

// onReply handles REPLY. Only a replica's latest reply counts, since a restarted replica may reply again from a later
// view.
func (c *Client) onReply(r *protocols.Reply) {
	if c.currentRequest == nil || r.Client != c.env.Self() || r.Timestamp != c.currentRequest.Timestamp {
		return
	}
	vote := replyVote{r.Replica, r.View, r.Result}
	if at := slices.IndexFunc(c.votes, func(v replyVote) bool { return v.from == r.Replica }); at >= 0 {
		c.votes[at] = vote
	} else {
		c.votes = append(c.votes, vote)
	}
	equal := 0
	views := make([]uint64, 0, 8)
	for i := range c.votes {
		if v := &c.votes[i]; bytes.Equal(v.result, r.Result) {
			equal++
			views = append(views, v.view)
		}
	}
	if equal < c.opt.Quorum {
		return
	}
	// Use the lowest view of the quorum, which a faulty replica cannot inflate.
	low := views[0]
	for _, v := range views {
		low = min(low, v)
	}
	c.view = max(c.view, low)
	c.host.View = max(c.host.View, low)
	c.retry.Stop(true)
	c.env.Emit(protocols.Event{
		Kind: protocols.EventAccepted, View: c.view, Client: c.env.Self(), Timestamp: c.currentRequest.Timestamp,
		Digest: c.currentRequest.Known(c.env.Auth()),
	})
	c.currentRequest = nil
	c.env.Complete(protocols.Completion{ID: c.invocationID, Result: r.Result, View: c.view, Retransmissions: c.retransmissions})
}

// Timeout implements protocols.Node: unless the cluster is only busy, it retransmits to all replicas. The
// retransmission is signed, so that it is valid at every replica or none.
func (c *Client) Timeout(t protocols.Timer) {
	if t.Kind == timerFailover {
		c.failOverToNextReplica(t.Arg)
		return
	}
	if c.followHost() || c.retry.Postpone(t) {
		return
	}
	if c.probeAnswers.probedAt == 0 {
		c.probeAnswers.probedAt = c.env.Now()
	}
	to := c.retry.OnTimeout(t, c.cfg.Replicas)
	if len(to) == 0 {
		return
	}
	if !c.currentRequest.Signed && !c.opt.Trusting {
		r := *c.currentRequest
		r.Signed = true
		r.Auth = c.env.Auth().Sign(protocols.TagRequest, r.Known(c.env.Auth()))
		c.currentRequest = &r
	}
	c.retransmissions++
	if !c.switchedReplica {
		c.replicaSwitches, c.switchedReplica = c.replicaSwitches+1, true
	}
	c.env.Multicast(to, c.currentRequest)
}
