// SPDX-License-Identifier: Apache-2.0

package gateway

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// MaxBytes bounds the transactions of one request together, their overhead included.
const MaxBytes = protocols.MaxOperation - len(magic)

// Gateway gathers the transactions of devices and sends them through the protocol's client that it wraps: one
// request at a time, and meanwhile the next one fills up. It implements protocols.Client, but Invoke is never
// called.
type Gateway struct {
	// OnCommit, if set, is called for each committed request with the view or instance that committed it and the
	// number of the devices' transactions or readings in it.
	OnCommit func(view uint64, transactions int)

	cfg   *Config
	inner protocols.Client
	env   protocols.Env // of Path
	index uint32

	queue  []question // oldest first; at most one per device
	bytes  int        // of the queue
	flight []question // in the request that is under way
	tree   tree       // of the readings in it
	state  []asked    // by device
	timer  protocols.TimerID
	last   uint64 // request
	slot   uint64 // of the last anchor

	transactions int // of devices in flight
}

// question of a device.
type question struct {
	device uint32
	number uint64
	at     protocols.Time
	entry  entry
}

func (q *question) size() int { return Overhead + len(q.entry.body) }

// asked holds the numbers of a device's questions that wait and that are under way; 0 is none.
type asked struct{ waits, flies uint64 }

var (
	_ protocols.Client  = (*Gateway)(nil)
	_ protocols.Bounded = (*Gateway)(nil)
)

// NewGateway returns the gateway with this id around the protocol's client.
func NewGateway(cfg *Config, id protocols.NodeID, inner protocols.Client) *Gateway {
	return &Gateway{cfg: cfg, inner: inner, index: uint32(id - First), state: make([]asked, cfg.senders())}
}

// Bounds implements protocols.Bounded.
func (g *Gateway) Bounds(dst []protocols.Bound) []protocols.Bound {
	if b, ok := g.inner.(protocols.Bounded); ok {
		dst = b.Bounds(dst)
	}
	return append(dst,
		protocols.Bound{Quantity: "questions of devices that wait", Value: uint64(len(g.queue)), Max: uint64(g.cfg.senders())},
		protocols.Bound{Quantity: "questions of devices under way", Value: uint64(len(g.flight)), Max: uint64(g.cfg.Batch)})
}

// Start implements protocols.Node. The slots of an earlier life are not used again.
func (g *Gateway) Start(env protocols.Env, boot protocols.Boot) {
	g.env, g.slot = env.Sub(Path), boot.Timestamp()
	g.inner.Start(&tap{env, g}, boot)
}

// Invoke implements protocols.Client.
func (g *Gateway) Invoke(id uint64, op []byte) { g.inner.Invoke(id, op) }

// Timeout implements protocols.Node.
func (g *Gateway) Timeout(t protocols.Timer) {
	if t.Path != g.env.Path() {
		g.inner.Timeout(t)
		return
	}
	if t.ID == g.timer {
		g.timer = 0
		g.pump()
	}
}

// Receive implements protocols.Node.
func (g *Gateway) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if e.Local || e.Path != g.env.Path() {
		g.inner.Receive(e, m, v)
		return
	}
	if e.From < protocols.FirstClient || int(e.From-protocols.FirstClient) >= g.cfg.senders() {
		return
	}
	device := uint32(e.From - protocols.FirstClient)
	switch m := m.(type) {
	case *Submit:
		g.ask(question{device: device, number: m.Number, entry: entry{kind: transaction, who: device, number: m.Number, body: m.Op, signature: m.Signature}})
	case *Lookup:
		g.ask(question{device: device, number: m.Number, entry: entry{kind: lookup, who: m.Gateway, number: m.Slot}})
	}
}

// ask queues a question. A device with a new question has given up its waiting one.
func (g *Gateway) ask(q question) {
	s := &g.state[q.device]
	if q.number == 0 || q.number == s.waits || q.number == s.flies || q.size() > MaxBytes {
		return
	}
	q.at = g.env.Now()
	g.bytes += q.size()
	if s.waits == 0 {
		g.queue = append(g.queue, q)
	} else {
		for i := range g.queue {
			if g.queue[i].device == q.device {
				g.bytes -= g.queue[i].size()
				q.at, g.queue[i] = g.queue[i].at, q
			}
		}
	}
	s.waits = q.number
	g.pump()
}

// pump sends the next request if none is under way and it is full, or its first transaction
// waited long enough, or no device is left to wait for. Lookups do not wait for others.
func (g *Gateway) pump() {
	if len(g.flight) > 0 || len(g.queue) == 0 {
		return
	}
	wait := g.queue[0].at.Add(g.cfg.Delay).Sub(g.env.Now())
	due := wait <= 0 || len(g.queue) >= g.cfg.Batch || g.bytes >= MaxBytes || g.allWait()
	if due {
		g.env.CancelTimer(g.timer)
		g.timer = 0
	} else if g.timer == 0 {
		g.timer = g.env.SetTimer(wait, 0, 0)
	}
	size, room, rest := 0, true, g.queue[:0]
	for _, q := range g.queue {
		room = room && len(g.flight) < g.cfg.Batch && size+q.size() <= MaxBytes
		if !room || !due && q.entry.kind != lookup {
			rest = append(rest, q)
			continue
		}
		size += q.size()
		g.state[q.device] = asked{flies: q.number}
		g.flight = append(g.flight, q)
	}
	clear(g.queue[len(rest):])
	g.queue = rest
	if g.bytes -= size; len(g.flight) == 0 {
		return
	}
	g.last++
	g.cfg.stats.Requests++
	op := g.request()
	g.cfg.stats.Bytes += uint64(len(op))
	g.inner.Invoke(g.last, op)
}

// allWait reports whether every device has a question in the queue.
func (g *Gateway) allWait() bool {
	devices := len(g.queue)
	if g.cfg.Collector && g.state[g.cfg.Devices].waits != 0 {
		devices--
	}
	return devices >= g.cfg.Devices
}

// request encodes the questions under way. In anchored mode readings become one root, which comes first.
func (g *Gateway) request() []byte {
	op := []byte(magic)
	if g.cfg.Anchored {
		var leaves []protocols.Digest
		for i := range g.flight {
			if q := &g.flight[i]; q.entry.kind == transaction {
				leaves = append(leaves, leaf(g.env.Auth(), q.device, q.number, q.entry.body))
			}
		}
		if g.tree = nil; len(leaves) > 0 {
			g.tree = newTree(g.env.Auth(), leaves)
			g.slot++
			e := entry{kind: anchor, who: g.index, number: g.slot, body: anchorBody(uint32(len(leaves)), g.tree.root())}
			g.cfg.sign(g.env.Auth(), &e)
			op = e.append(op)
		}
	}
	g.transactions = 0
	for i := range g.flight {
		e := &g.flight[i].entry
		if e.kind == transaction && int(e.who) < g.cfg.Devices {
			g.cfg.stats.Transactions++
			g.transactions++
		}
		if e.kind != transaction || !g.cfg.Anchored {
			op = e.append(op)
		}
	}
	return op
}

// completed passes the results of the ledger to the devices. Devices without a result are not answered, and
// ask again.
func (g *Gateway) completed(result []byte) {
	anchored := g.tree != nil
	if anchored {
		var ok bool
		var status uint8
		status, _, result, ok = nextResult(result)
		anchored = ok && status == statusOK
	}
	place := 0
	for i := range g.flight {
		q := &g.flight[i]
		if s := &g.state[q.device]; s.flies == q.number {
			s.flies = 0
		}
		to := protocols.FirstClient + protocols.NodeID(q.device)
		if q.entry.kind == transaction && g.cfg.Anchored {
			if anchored {
				g.env.Send(to, &Inclusion{Number: q.number, Slot: g.slot, Index: uint32(place), Count: uint32(len(g.tree[0])), Path: g.tree.path(place)})
			}
			place++
			continue
		}
		status, part, rest, ok := nextResult(result)
		if !ok {
			break
		}
		g.env.Send(to, &Answer{Number: q.number, Status: status, Result: part})
		result = rest
	}
	clear(g.flight)
	g.flight = g.flight[:0]
	g.pump()
}

// tap is the Env of the inner client: its results are those of the gateway's requests.
type tap struct {
	protocols.Env
	g *Gateway
}

func (t *tap) Complete(c protocols.Completion) {
	if g := t.g; g.OnCommit != nil {
		g.OnCommit(c.View, g.transactions)
	}
	t.g.completed(c.Result)
}

func (t *tap) Sub(label string) protocols.Env { return &tap{t.Env.Sub(label), t.g} }

// QueueDelay implements protocols.QueueEnv.
func (t *tap) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(t.Env, to)
}
