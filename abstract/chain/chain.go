// SPDX-License-Identifier: Apache-2.0

package chain

import (
	"time"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/protocols"
)

// Kind returns Chain. lowLoad is the default of the option low_load: Chain aborts after serving a single client for
// that long. Pass 0 if the composition has no instance with lower latency.
func Kind(lowLoad time.Duration) abstract.Kind {
	return abstract.Kind{
		Name: "chain", Doc: "requests pass through all replicas in sequence: the least work per request, but the most message delays",
		Queues: true, Delays: func(_, f int) int { return 3*f + 2 }, Messages: messages(), Attacks: attacks(),
		SharesBatches: true, Sequential: true,
		Options: []protocols.Option{
			{
				Name: "chain_batch", Kind: protocols.OptionInt, Default: 64,
				Min: 1, Max: 4096, Tune: []int64{4, 16, 64, 128, 400, 1024},
				Doc: "maximum requests per CHAIN; 1 disables batching",
			},
			{
				Name: "low_load", Kind: protocols.OptionDuration, Default: int64(lowLoad),
				Min: 0, Max: int64(time.Hour),
				Doc: "Chain aborts after serving a single client for this long, " +
					"so that a lower-latency instance takes over; 0 means never",
			},
		},
		NewInstance: func(x *abstract.Replica) abstract.Instance {
			o := x.Config().Options
			return &instance{
				replica: x, f: x.Config().F, n: x.Config().N, batch: abstract.NewBatch(x, o.Int("chain_batch")), lowLoadPeriod: o.Duration("low_load"),
				edge: edge.On(o),
			}
		},
		NewCaller: func(c *abstract.Client) abstract.Caller { return &caller{client: c} },
	}
}

// successors returns the inclusive range of replicas for which replica j computes MACs. The client is j = -1.
func successors(j, n, f int) (from, to int) { return j + 1, min(j+f+1, n-1) }

// predecessors returns the inclusive range of replicas whose MACs replica j verifies. If j <= f, it also verifies the
// client's MAC.
func predecessors(j, f int) (from, to int) { return max(0, j-f-1), j - 1 }

type instance struct {
	abstract.Plain
	replica       *abstract.Replica
	n, f          int
	edge          bool
	batch         abstract.Batch // the requests for the head's next CHAIN
	pacer         pacer
	lowLoadPeriod time.Duration
	soleClient    soleClientRun
	// lastRetransmitted holds, per client, the timestamp of the last duplicate that this replica forwarded.
	lastRetransmitted map[protocols.NodeID]uint64
}

// soleClientRun tracks the latest run of consecutive requests from a single client. Chain aborts for low load if such a
// run lasts long enough.
type soleClientRun struct {
	client         protocols.NodeID
	since          protocols.Time
	firstTimestamp uint64
	servedTwice    bool // the client has sent a second request, so its first one committed
}

// Begin implements abstract.Instance.
func (c *instance) Begin(bool) {
	c.batch.Reset()
	c.pacer = newPacer(c.replica.Config())
	c.soleClient, c.lastRetransmitted = soleClientRun{client: protocols.Nobody}, make(map[protocols.NodeID]uint64)
}

// NeedsRetransmission reports whether the client must resend an executed request in order to get another reply. At the
// tail, this is true once the tail has sent RESP. At the head, it is true for a request of the init history that the
// head has not received in this instance.
func (c *instance) NeedsRetransmission(k protocols.RequestKey) bool {
	d, known, _ := c.replica.Repeated(&protocols.Request{Client: k.Client, Timestamp: k.Timestamp})
	passed := !known || d.Position > c.replica.Begun() || c.lastRetransmitted[k.Client] == k.Timestamp
	self := int(c.replica.Env().Self())
	return self == c.n-1 && passed || self == 0 && !passed
}

// trackLoad records an ordered request, so that isLowLoad can detect that only one client is active.
func (c *instance) trackLoad(r *protocols.Request) {
	if r.Client != c.soleClient.client {
		c.soleClient = soleClientRun{client: r.Client, since: c.replica.Env().Now(), firstTimestamp: r.Timestamp}
	} else if r.Timestamp != c.soleClient.firstTimestamp {
		c.soleClient.servedTwice = true
	}
}

// isLowLoad reports whether Chain has successfully served one client, and no other, for the low-load period.
func (c *instance) isLowLoad() bool {
	return c.lowLoadPeriod > 0 && c.soleClient.servedTwice &&
		c.replica.Env().Now().Sub(c.soleClient.since) >= c.lowLoadPeriod
}

// Why implements abstract.Instance.
func (c *instance) Why(r abstract.Reason) abstract.Reason {
	if r == abstract.Panicked && c.isLowLoad() {
		return abstract.LowLoad
	}
	return r
}

// Request handles REQ, which clients send to the head.
func (c *instance) Request(e *protocols.Envelope, m *abstract.Req) {
	if c.replica.Env().Self() != 0 || len(m.Auth) != (c.f+1)*protocols.MACSize {
		return
	}
	if c.isLowLoad() {
		c.replica.Stop(abstract.LowLoad)
		c.replica.Receive(e, m, protocols.Verdicts{}) // the stopped replica now answers the request with ABORT
		return
	}
	req := abstract.Req{Instance: m.Instance, Request: m.Request, Auth: m.Auth[protocols.MACSize:]}
	if d, again, done := c.replica.Repeated(&m.Request); done {
		if again {
			c.lastRetransmitted[m.Request.Client] = m.Request.Timestamp
			out := Chain{
				Instance: m.Instance, Position: d.Position, History: d.History, Again: true,
				Items: []Item{{Request: req}},
			}
			if d.Position == c.replica.Begun() && len(m.Init) > 0 {
				// Attach the proof, because this may be the only message that brings it to the successors.
				out.Init = c.replica.Proof()
			}
			c.forward(&out, out.Digest(c.replica.Env().Auth()), nil)
		}
		return
	}
	c.hold(m)
	c.batch.Add(m)
	if m.BundleBytes() >= minUnmergedBundleBytes {
		c.Flush()
	}
}

// minUnmergedBundleBytes is the size from which a bundle ends its batch. Such a bundle already spreads the cost of a
// CHAIN over dozens of transactions. A portal has only eight bundles in flight, so merging them would leave most of the
// chain idle.
const minUnmergedBundleBytes = 4 << 10

// Flush appends the head's batch to its history and forwards it, unless the head still holds it.
func (c *instance) Flush() {
	now := c.replica.Env().Now()
	if now < c.pacer.holdUntil {
		return
	}
	m := &Chain{Instance: c.replica.Number(), Position: c.replica.Length(), History: c.replica.History()}
	if m.Position == c.replica.Begun() {
		m.Init = c.replica.Proof()
	}
	requests := c.batch.Append(nil)
	if len(requests) == 0 {
		return
	}
	c.pacer.sent(now, requests, c.replica.Length())
	m.Items = make([]Item, len(requests))
	for i := range requests {
		requests[i].Auth = requests[i].Auth[protocols.MACSize:]
		m.Items[i].Request = requests[i]
		c.trackLoad(&requests[i].Request)
	}
	c.forward(m, m.Digest(c.replica.Env().Auth()), nil)
}

// Receive handles CHAIN from the predecessor, or a receipt at the head.
func (c *instance) Receive(e *protocols.Envelope, message protocols.Message, v protocols.Verdicts) {
	m := unpack(message)
	self := int(c.replica.Env().Self())
	if m != nil && len(m.Items) == 0 {
		c.onReceipt(e.From, m)
		return
	}
	if m == nil || self == 0 || int(e.From) != self-1 || !v.All() {
		return
	}
	digest := m.Digest(c.replica.Env().Auth())
	rest, ok := c.check(m, digest, self)
	if !ok {
		return
	}
	out := Chain{
		Instance: m.Instance, Position: m.Position, History: m.History, Again: m.Again, Init: m.Init,
		Items: make([]Item, len(m.Items)),
	}
	for i := range m.Items {
		out.Items[i] = m.Items[i]
		if self <= c.f {
			out.Items[i].Request.Auth = m.Items[i].Request.Auth[protocols.MACSize:]
		}
	}
	if m.Again {
		if d, again, _ := c.replica.Repeated(&m.Items[0].Request.Request); again && d.Position == m.Position &&
			d.History == m.History {
			c.lastRetransmitted[d.Request.Client] = d.Request.Timestamp
			c.authenticateReply(&out.Items[0], &d, self)
			c.forward(&out, digest, rest)
		}
		return
	}
	if m.Position != c.replica.Length() || m.History != c.replica.History() {
		return
	}
	batch := make([]abstract.Req, len(m.Items))
	for i := range m.Items {
		batch[i] = m.Items[i].Request
	}
	if !c.replica.Fresh(batch) {
		return
	}
	for i := range batch {
		c.trackLoad(&batch[i].Request)
	}
	// Only the last f+1 replicas authenticate results. An earlier replica can therefore forward the batch before
	// executing it.
	if !c.authenticatesReplies(self) {
		c.replica.AppendAll(batch, nil)
		c.forward(&out, digest, rest)
		return
	}
	c.replica.AppendAll(batch, func(done []abstract.Done) {
		for i := range done {
			c.authenticateReply(&out.Items[i], &done[i], self)
		}
		c.forward(&out, digest, rest)
	})
	if self == c.n-1 && c.pacer.enabled {
		c.sendReceipt()
	}
}

// authenticatesReplies reports whether a replica is one of the last f+1, which authenticate results for the client.
func (c *instance) authenticatesReplies(replica int) bool { return replica >= c.n-1-c.f }

// check verifies the MACs of all predecessors and the form of the requests. It returns the rest of the chain
// authenticator, which is meant for later replicas.
func (c *instance) check(m *Chain, digest protocols.Digest, self int) (rest []byte, ok bool) {
	from, to := predecessors(self, c.f)
	mine := (to - from + 1) * protocols.MACSize
	if len(m.MACs) < mine || len(m.Items) != 1 && m.Again {
		return nil, false
	}
	auth, path := c.replica.Env().Auth(), c.replica.Env().Path()
	for s := from; s <= to; s++ {
		p := protocols.Part{
			Kind: protocols.PartMAC, Signer: protocols.NodeID(s), Path: path, Type: TagChain, Digest: digest,
			Proof: m.MACs[:mine], Index: s - from, Size: to - from + 1,
		}
		if !auth.VerifyPart(&p, 0, 0) {
			return nil, false
		}
	}
	for i := range m.Items {
		r := &m.Items[i].Request
		if len(r.Request.Ident) != 0 {
			// Reject a request that carries only its digest. The MACs would not reveal that its operation was removed.
			return nil, false
		}
		// The host has verified the client's MAC if there is one, so only the number of MACs is checked here.
		if r.Instance != m.Instance || !r.Request.Client.IsClient() ||
			len(r.Auth) != max(0, c.f+1-self)*protocols.MACSize {
			return nil, false
		}
		// An oversized Answer would make this replica send a message that its receiver cannot decode.
		if len(m.Items[i].Answer) > c.f*protocols.MACSize {
			return nil, false
		}
	}
	return m.MACs[mine:], true
}

// authenticateReply adds this replica's MAC for the client, if it is one of the last f+1. The tail also sends RESP.
func (c *instance) authenticateReply(i *Item, d *abstract.Done, self int) {
	if !c.authenticatesReplies(self) {
		return
	}
	env := c.replica.Env()
	auth, r, history := env.Auth(), d.Request, d.History
	if c.edge {
		history = protocols.Digest{}
	}
	digest := answerDigest(auth, c.replica.Number(), r.Timestamp, d.Position, history, d.Reply)
	i.Answer = append(i.Answer[:len(i.Answer):len(i.Answer)], auth.MACs(TagResp, protocols.Group{r.Client}, digest)...)
	switch {
	case self < c.n-1:
	case c.edge:
		env.Send(r.Client, &shortResp{Position: d.Position, Result: d.Reply, MACs: i.Answer})
	default:
		env.Send(r.Client, &Resp{
			Instance: c.replica.Number(), Timestamp: r.Timestamp, Position: d.Position, History: d.History,
			Result: d.Reply,
			MACs:   i.Answer,
		})
	}
}

// forward adds this replica's MACs to the chain authenticator and sends CHAIN to the successor. others are the MACs of
// predecessors for replicas further on.
func (c *instance) forward(m *Chain, digest protocols.Digest, others []byte) {
	env := c.replica.Env()
	self := int(env.Self())
	if self == c.n-1 {
		return
	}
	from, to := successors(self, c.n, c.f)
	own := env.Auth().MACs(TagChain, c.replica.Config().Replicas[from:to+1], digest)
	m.MACs = make([]byte, 0, len(others)+len(own))
	for t := from; t <= to; t++ {
		first, _ := predecessors(t, c.f)
		if n := min((self-first)*protocols.MACSize, len(others)); n > 0 {
			m.MACs = append(m.MACs, others[:n]...)
			others = others[n:]
		}
		m.MACs = append(m.MACs, own[(t-from)*protocols.MACSize:][:protocols.MACSize]...)
	}
	if c.edge && !m.Again && len(m.Init) == 0 {
		env.Send(protocols.NodeID(from), pack(m))
	} else {
		env.Send(protocols.NodeID(from), m)
	}
}

type caller struct {
	abstract.PlainCaller
	client  *abstract.Client
	request *abstract.Req
}

// Call sends REQ to the head, with MACs for the first f+1 replicas.
func (c *caller) Call(m *abstract.Req, again bool) {
	env, config := c.client.Env(), c.client.Config()
	if !again {
		m.Auth = env.Auth().MACs(abstract.TagReq, config.Replicas[:config.F+1], m.Digest(env.Auth()))
		c.request = m
	}
	env.Send(0, m)
}

// Receive handles RESP from the tail. The request commits if all f+1 MACs are valid.
func (c *caller) Receive(_ *protocols.Envelope, message protocols.Message, _ protocols.Verdicts) abstract.Outcome {
	if m, ok := message.(*shortResp); ok {
		message = &Resp{
			Instance: c.request.Instance, Timestamp: c.request.Request.Timestamp, Position: m.Position, Result: m.Result,
			MACs: m.MACs,
		}
	}
	m, ok := message.(*Resp)
	if !ok || m.Instance != c.request.Instance || m.Timestamp != c.request.Request.Timestamp {
		return abstract.Outcome{}
	}
	env, config := c.client.Env(), c.client.Config()
	auth := env.Auth()
	digest := answerDigest(auth, m.Instance, m.Timestamp, m.Position, m.History, m.Result)
	for i := range config.F + 1 {
		p := protocols.Part{
			Kind: protocols.PartMAC, Signer: protocols.NodeID(config.N - 1 - config.F + i), Path: env.Path(),
			Type: TagResp, Digest: digest,
			Proof: m.MACs, Index: i, Size: config.F + 1,
		}
		if !auth.VerifyPart(&p, 0, 0) {
			return abstract.Outcome{}
		}
	}
	return abstract.Outcome{Committed: true, Result: m.Result, Position: m.Position, History: m.History}
}
