// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"bytes"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// ClientOptions tunes a Client.
type ClientOptions struct {
	// Quorum is the number of equal replies from different replicas that make a
	// result.
	Quorum int
	// Timeout is the least wait before the first retransmission, beside SendTime; it doubles
	// up to MaxTimeout. A client whose requests usually take long waits patience times as
	// long: retransmissions are signed, and a service that is just overloaded would
	// spend its time on checking them.
	Timeout, MaxTimeout time.Duration
	// Primary gives the replica that a new request is sent to, unless AskAll sends it to all of them.
	Primary func(view uint64) protocols.NodeID
	AskAll  bool
	// Moves is for protocols in which any replica takes a request. Primary is given no view then, but how many requests had to be sent again.
	Moves bool
	// Sign has every request signed, and not only one that is sent again.
	Sign bool
	// Trusting leaves authenticators out: see ReplicaOptions.
	Trusting bool
}

// Client is the client of a protocol with a primary: it sends a request to the
// primary it knows, accepts a result that Quorum replicas agree on, and
// retransmits, signed, to all replicas. It has one request open at a time.
type Client struct {
	cfg    *protocols.Config
	opt    ClientOptions
	env    protocols.Env
	points *protocols.Points

	view    uint64
	moves   uint64
	counter uint64 // incarnation in the upper half

	id      uint64
	current *protocols.Request
	votes   []replyVote // of the replicas that have answered
	resent  int
	wait    time.Duration
	timer   protocols.TimerID
	sent    protocols.Time
	usual   time.Duration // from sending to the result, smoothed
}

// patience is how many times its usual latency a client waits.
const patience = 4

// SendTime is how much longer a client waits because a request has so many bytes: 4 µs for each. All
// replicas have to get the request, and a retransmission delays everything else on the links.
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
	c.env, c.points = env, protocols.PointsOf(env)
	c.counter = boot.Timestamp()
}

// Invoke implements protocols.Client.
func (c *Client) Invoke(id uint64, op []byte) {
	c.counter++
	r := &protocols.Request{Client: c.env.Self(), Timestamp: c.counter, Op: op}
	auth := c.env.Auth()
	d := r.Digest(auth)
	switch {
	case c.opt.Sign:
		r.Signed, r.Auth = true, auth.Sign(protocols.TagRequest, d)
	case !c.opt.Trusting:
		r.Auth = auth.MACs(protocols.TagRequest, c.cfg.Replicas, d)
	}
	c.id, c.current, c.resent, c.sent = id, r, 0, c.env.Now()
	c.wait = min(max(c.opt.Timeout+SendTime(len(op)), patience*c.usual), c.opt.MaxTimeout)
	clear(c.votes)
	c.votes = c.votes[:0]
	c.env.Emit(protocols.Event{Kind: protocols.EventInvoked, Client: c.env.Self(), Timestamp: r.Timestamp, Digest: d})
	switch {
	case c.opt.AskAll:
		c.env.Multicast(c.cfg.Replicas, r)
	case c.opt.Moves:
		c.env.Send(c.opt.Primary(c.moves), r)
	default:
		c.env.Send(c.opt.Primary(c.view), r)
	}
	c.watch(r.Timestamp)
}

// watch sets the timer for the next retransmission.
func (c *Client) watch(timestamp uint64) {
	wait := c.wait
	if c.points.Hit(&pointImpatient) {
		wait /= 4
	}
	c.timer = c.env.SetTimer(wait, timerRetransmit, timestamp)
}

// Receive implements protocols.Node.
func (c *Client) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	if r, ok := m.(*protocols.Reply); ok && e.From.IsReplica() && int(e.From) < c.cfg.N && r.Replica == e.From {
		c.onReply(r)
	}
}

// onReply handles REPLY. A replica may correct itself: a replica that restarted
// may answer again from a later view; its last answer counts.
func (c *Client) onReply(r *protocols.Reply) {
	if c.current == nil || r.Client != c.env.Self() || r.Timestamp != c.current.Timestamp {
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
	// The smallest view in a set that holds a correct replica cannot be inflated
	// by a faulty one.
	low := views[0]
	for _, v := range views {
		low = min(low, v)
	}
	c.view = max(c.view, low)
	c.env.CancelTimer(c.timer)
	c.usual = (c.usual + c.env.Now().Sub(c.sent)) / 2
	c.env.Emit(protocols.Event{Kind: protocols.EventAccepted, View: c.view, Client: c.env.Self(), Timestamp: c.current.Timestamp, Digest: c.current.Known(c.env.Auth())})
	c.current = nil
	c.env.Complete(protocols.Completion{ID: c.id, Result: r.Result, View: c.view, Retransmissions: c.resent})
}

// Timeout implements protocols.Node: it retransmits to all replicas. The
// retransmission is signed, so that it convinces every replica or none.
func (c *Client) Timeout(t protocols.Timer) {
	if t.Kind != timerRetransmit || c.current == nil || t.Arg != c.current.Timestamp {
		return
	}
	if !c.current.Signed && !c.opt.Trusting {
		r := *c.current
		r.Signed = true
		r.Auth = c.env.Auth().Sign(protocols.TagRequest, r.Known(c.env.Auth()))
		c.current = &r
	}
	if c.resent++; c.resent == 1 {
		c.moves++
	}
	c.env.Multicast(c.cfg.Replicas, c.current)
	c.wait = min(2*c.wait, c.opt.MaxTimeout)
	c.watch(t.Arg)
}
