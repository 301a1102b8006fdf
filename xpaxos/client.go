// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// client is an XPaxos client. It has at most one outstanding request.
type client struct {
	cfg    *protocols.Config
	opt    options
	groups Groups
	order  viewOrder
	env    protocols.Env
	retry  probe.Retry
	host   *probe.Host

	view      uint64
	timestamp uint64 // the last request's timestamp; its upper half is the incarnation

	invocationID    uint64
	request         *protocols.Request
	replies         []*Reply // each replica's latest REPLY; used only if t >= 2
	retransmissions int
	sentInView      uint64 // the client's view when it sent the request
	// The following fields describe the outstanding request. probeAnswered is set once any replica has answered a
	// PROBE, and primaryAnswered once the primary has. resentTo lists the replicas that were sent RE-SEND.
	timeoutCount                   int
	probeAnswered, primaryAnswered bool
	resentTo                       protocols.Group
}

const timerClient uint32 = 0x0610

func newClient(c *protocols.Config) *client {
	opt := newOptions(c.Options)
	return &client{
		cfg: c, opt: opt, groups: Groups{N: c.N, T: c.F, Rotate: opt.rotatePrimary}, replies: make([]*Reply, c.N),
		order: newViewOrder(c),
	}
}

// Start implements protocols.Node.
func (c *client) Start(env protocols.Env, boot protocols.Boot) {
	c.env, c.timestamp, c.host = env, boot.Timestamp(), probe.HostOf(env, boot)
	c.retry = probe.NewRetry(env, probe.Config{
		Replicas: c.cfg.Replicas, Timeout: c.opt.clientTimeout, Max: c.opt.maxClientTimeout, Need: c.cfg.F + 1,
		Reports: true, Timer: timerClient, Host: c.host,
	})
}

// Invoke implements protocols.Client: REPLICATE goes to the primary.
func (c *client) Invoke(id uint64, op []byte) {
	c.timestamp++
	c.view = max(c.view, c.host.View)
	auth := c.env.Auth()
	r := &protocols.Request{Client: c.env.Self(), Timestamp: c.timestamp, Op: op, Signed: true}
	d := r.Digest(auth)
	r.Auth = auth.Sign(protocols.TagRequest, d)
	c.invocationID, c.request, c.retransmissions, c.sentInView = id, r, 0, c.view
	c.timeoutCount, c.resentTo, c.probeAnswered, c.primaryAnswered = 0, nil, false, false
	clear(c.replies)
	c.env.Emit(protocols.Event{Kind: protocols.EventInvoked, Client: r.Client, Timestamp: r.Timestamp, Digest: d})
	primary := c.groups.At(c.view).Primary
	c.env.Send(primary, r)
	c.retry.Start(r.Timestamp, primary, 0)
}

// redirect sends the outstanding request to the primary of the client's new view, unless that replica was already sent
// a RE-SEND.
func (c *client) redirect() {
	if primary := c.groups.At(c.view).Primary; !slices.Contains(c.resentTo, primary) {
		c.env.Send(primary, c.request)
		c.retry.Redirect(primary)
	}
}

// Timeout implements protocols.Node: it sends PROBE, and RE-SEND unless the cluster is only busy.
func (c *client) Timeout(t protocols.Timer) {
	if c.request != nil && c.host.View > c.view && c.resentTo == nil { // another client has found a new view
		c.view = c.host.View
		c.retransmissions++
		c.redirect()
		return
	}
	if c.retry.Postpone(t) {
		return
	}
	c.timeoutCount++
	if to := c.retry.OnTimeout(t, c.resendTargets()); len(to) > 0 {
		c.retransmissions++
		for _, id := range to {
			if !slices.Contains(c.resentTo, id) {
				c.resentTo = append(c.resentTo, id)
			}
		}
		c.env.Multicast(to, &ReSend{View: c.view, Request: *c.request})
	}
}

// resendTargets returns the replicas that may get RE-SEND. The first RE-SEND goes to the active replicas, and later
// ones to all replicas, since the client's view may be out of date. A replica's answer to PROBE indicates whether it
// needs a RE-SEND.
func (c *client) resendTargets() protocols.Group {
	const twoRounds = 4 // the timer fires twice per retry round
	switch g := c.groups.At(c.view); {
	case c.resentTo == nil && !c.probeAnswered:
		return g.Members
	case c.resentTo == nil && !c.primaryAnswered && c.timeoutCount <= twoRounds:
		// The primary has not answered PROBE, so it is either down or still working through its received messages.
		// Sending it the request again would not help.
		return c.cfg.Replicas.Without(g.Primary)
	}
	return c.cfg.Replicas
}

// Receive implements protocols.Node.
func (c *client) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	switch m := m.(type) {
	case *packedReply:
		c.Receive(e, m.Unpack(), v)
	case *macReply:
		c.onMACReply(e.From, m)
	case *Reply:
		if v.All() && e.From.IsReplica() && int(e.From) < c.cfg.N {
			c.onReply(e.From, m)
		}
	case *SignedReply:
		if v.All() {
			c.onSignedReply(m)
		}
	case *Suspect:
		if v.All() {
			c.onSuspect(m)
		}
	case *Chain:
		if v.All() {
			c.onChain(m)
		}
	case *probe.Busy:
		if c.request != nil && m.Timestamp == c.request.Timestamp {
			c.probeAnswered, c.primaryAnswered = true, c.primaryAnswered || e.From == c.groups.At(c.view).Primary
		}
		// Resend the request only to a primary that lacks it. A follower would just forward another copy to the
		// primary.
		if c.retry.OnBusy(e.From, m) && m.Leads {
			c.retransmissions++
			c.env.Send(e.From, c.request)
		}
	}
}

// onReply handles REPLY.
func (c *client) onReply(from protocols.NodeID, m *Reply) {
	// The view is not checked, because a reply from an earlier view is valid too.
	if c.request == nil || m.Timestamp != c.request.Timestamp {
		return
	}
	g := c.groups.At(m.View)
	if c.cfg.F == 1 {
		// The follower's COMMIT must cover this exact request. A Byzantine primary could otherwise present the COMMIT
		// for another client's request with an equal reply.
		if from == g.Primary && m.Count > 0 && m.Follower == g.Followers[0] &&
			m.Request == c.request.Known(c.env.Auth()) {
			c.accept(m.View, m.Seq, m.Result)
		}
		return
	}
	c.replies[from] = m
	var result []byte
	var digest protocols.Digest
	full := false
	for _, r := range g.Members { // every active replica must send a matching reply
		a := c.replies[r]
		if a == nil || a.View != m.View || a.Seq != m.Seq {
			return
		}
		if !a.Short && !full {
			result, digest, full = a.Result, c.env.Auth().Digest(a.Result), true
		}
	}
	if !full {
		return
	}
	for _, r := range g.Members {
		a := c.replies[r]
		if a.Short && !slices.Equal(a.Result, digest[:]) || !a.Short && !slices.Equal(a.Result, result) {
			return
		}
	}
	c.accept(m.View, m.Seq, result)
}

// onSignedReply handles SIGNED-REPLY.
func (c *client) onSignedReply(m *SignedReply) {
	if c.request == nil || m.Client != c.env.Self() || m.Timestamp != c.request.Timestamp ||
		len(m.Signatures) != len(m.Replicas) || !slices.Equal(m.Replicas, c.groups.At(m.View).Members) {
		return
	}
	c.accept(m.View, 0, m.Result)
}

// accept completes the outstanding request. seq is 0 if the result came by SIGNED-REPLY.
func (c *client) accept(view, seq uint64, result []byte) {
	c.view, c.host.View = max(c.view, view), max(c.host.View, view)
	// A latency that includes SIGNED-REPLY or a view change is caused by a fault. It is not sampled, because a raised
	// timeout would delay the detection of the next fault.
	c.retry.Stop(seq > 0 && view <= c.sentInView)
	c.env.Emit(protocols.Event{
		Kind: protocols.EventAccepted, View: view, Seq: seq, Client: c.env.Self(), Timestamp: c.request.Timestamp,
		Digest: c.request.Known(c.env.Auth()),
	})
	c.request = nil
	c.env.Complete(protocols.Completion{
		ID: c.invocationID, Result: result, View: view, Retransmissions: c.retransmissions,
	})
}

// onSuspect handles SUSPECT: the client moves to the next view and forwards the SUSPECT to its active replicas.
func (c *client) onSuspect(s *Suspect) {
	if s.View != c.view || !c.groups.At(s.View).Has(s.Replica) {
		return
	}
	c.view = c.order.after(c.view, 1)
	c.env.Multicast(c.groups.At(c.view).Members, s)
	if c.request != nil {
		c.redirect()
	}
}

// onChain advances the client's view along a SUSPECT chain.
func (c *client) onChain(m *Chain) {
	before := c.view
	if p := &m.Proof; p.Seq > 0 && p.valid(&c.groups) {
		c.view = max(c.view, p.View)
	}
	for i := range m.Suspects {
		if s := &m.Suspects[i]; s.View == c.view && c.groups.At(s.View).Has(s.Replica) {
			c.view = c.order.after(c.view, 1)
		}
	}
	if c.view > before && c.request != nil {
		c.redirect()
	}
}
