// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"cmp"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// propagation exchanges PROPAGATE with the other nodes, counts copies, and keeps the bodies
// until nobody needs them any more.
type propagation struct {
	cfg    *protocols.Config
	env    protocols.Env
	weak   int // f+1
	others protocols.Group
	log    bool
	// delay is how long PROPAGATE waits to fill, resend how long a request waits for its
	// copies before it is sent again.
	delay, resend time.Duration
	most          int // requests that are not executed

	requests map[protocols.RequestKey]*request
	open     int                      // of them, those that are not executed
	clients  map[protocols.NodeID]int // likewise, by client
	bytes    int                      // of their operations
	done     marks

	announced ready // by the current handler

	out      []protocols.Request // of the next PROPAGATE
	outBytes int
	timer    protocols.TimerID // of that
	waiting  []*request        // for copies, oldest first
	late     protocols.TimerID
	fetched  map[Ident]inquiry
	lag      time.Duration    // how long requests have recently waited for their copies, at most
	latency  time.Duration    // moving average of the time from propagation to execution
	reported protocols.Time   // when the monitor was last told that copies arrive
	queried  smr.Bitset       // nodes that are known to answer QUERY-REQUESTS
	answered []protocols.Time // FETCH-REQUESTS of each node
	budget   *budget.Budget   // for the answers

	passed []executed // in order, not released yet
	stable uint64     // last state that all can be at
	blames []uint64   // requests with bad signatures, by the node that handed them on

	throttled bool         // the execution is behind
	parked    *smr.Pending // what clients have sent since, or while the link is busy
	enough    int          // open requests that fill the pipeline of an instance twice
	congested bool         // the link, when it was sampled
	sampled   protocols.Time
	intake    protocols.TimerID
	hold      bool // until the execution has said what is done
	recovered []protocols.Request
}

// request is what the node knows of a request. A client that signs several bodies for one
// timestamp has several of them, of which at most one is executed.
type request struct {
	id       Ident
	body     *protocols.Request // nil while only the name is known
	other    *request           // body for the same timestamp
	copies   smr.Bitset
	size     int            // what it counts for in propagation.bytes
	sent     protocols.Time // when this node propagated it, or the reply once it is executed
	reminded inquiry
	ready    bool
	logged   bool
	wanted   bool // the master has ordered it
	executed uint64
}

const (
	timerPropagate uint32 = 0x0501
	timerLate      uint32 = 0x0502
	timerIntake    uint32 = 0x0503

	// propagateMax bounds PROPAGATE and FETCH-REQUESTS in requests, propagateBytes in bytes.
	propagateMax   = 256
	propagateBytes = 64 << 10
	fetchedMax     = 1 << 14
	// recordMax and recordBytes bound what one record holds.
	recordMax   = 1 << 12
	recordBytes = 4 << 20
)

func newPropagation(c *protocols.Config) *propagation {
	return &propagation{
		cfg: c, weak: protocols.WeakQuorum(c.F), others: c.Replicas.Without(c.Self), log: c.Options.Bool("log"),
		delay: c.Options.Duration("propagate_delay"), resend: c.Options.Duration("resend"), most: c.Options.Int("pending_max"),
		requests: make(map[protocols.RequestKey]*request), clients: make(map[protocols.NodeID]int), done: make(marks),
		enough:  2 * c.Options.Int("pipeline") * c.Options.Int("batch_max"),
		parked:  smr.NewPending(c.Options.Int("pending_max"), window),
		fetched: make(map[Ident]inquiry), answered: make([]protocols.Time, c.N), blames: make([]uint64, c.N),
	}
}

// Start implements protocols.Node.
func (x *propagation) Start(env protocols.Env, boot protocols.Boot) {
	x.env, x.budget = env, budget.New(env, x.cfg.N, x.resend)
	for i := range x.answered {
		x.answered[i] = never
	}
	x.hold = boot.Kind != protocols.Fresh
	for _, rec := range boot.For(env.Path()).Records {
		if b, ok := rec.Message.(*BodiesRecord); ok {
			x.recovered = append(x.recovered, b.Requests...)
		}
	}
}

// Receive implements protocols.Node.
func (x *propagation) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	if e.Path != x.env.Path() || !e.Local && (!e.From.IsReplica() || int(e.From) >= x.cfg.N) {
		return
	}
	switch m := m.(type) {
	case *Propagate:
		x.onPropagate(int(e.From), m)
	case *Have:
		x.onHave(int(e.From), m)
	case *Fetch:
		x.onFetch(e.From, m)
	case *query:
		x.onQuery(e.From, m)
	case *protocols.Notice:
		x.onNotice(m)
	case *probed:
		x.onProbe(m.key, m.round)
	case *accepted:
		x.onAccepted(m.request)
	case *wanted:
		x.onWanted(m)
	case *executed:
		x.onExecuted(m)
		x.admitParked(0)
	case *stable:
		x.onStable(m.slot)
	case *saved:
		x.onSaved(m.slot)
	case *known:
		x.onKnown(m)
	case *throttle:
		x.throttled = m.on
		x.admitParked(x.parked.Len())
	}
	x.postAnnounced()
}

// Timeout implements protocols.Node.
func (x *propagation) Timeout(t protocols.Timer) {
	switch t.Kind {
	case timerPropagate:
		x.timer = 0
		x.flush()
	case timerLate:
		x.late = 0
		x.remind()
	case timerIntake:
		x.intake = 0
		x.admitParked(1 + x.enough/8)
	}
	x.postAnnounced()
}

func (x *propagation) get(id Ident) *request {
	q := x.requests[id.key()]
	for q != nil && q.id != id {
		q = q.other
	}
	return q
}

func (x *propagation) add(id Ident) *request {
	k := id.key()
	q := &request{id: id, other: x.requests[k]}
	x.requests[k] = q
	x.open++
	x.clients[id.Client]++
	return q
}

// closed notes that a request does not count as open any more.
func (x *propagation) closed(q *request) {
	x.open--
	x.bytes -= q.size
	if x.clients[q.id.Client]--; x.clients[q.id.Client] == 0 {
		delete(x.clients, q.id.Client)
	}
}

// drop forgets all bodies of a request that was executed, and appends their names.
func (x *propagation) drop(k protocols.RequestKey, dst []Ident) []Ident {
	for q := x.requests[k]; q != nil; q = q.other {
		if q.executed == 0 {
			x.closed(q)
		}
		q.ready = true // waits for nothing
		dst = append(dst, q.id)
	}
	delete(x.requests, k)
	x.done.add(k)
	return dst
}

// verified notes a body with a good signature: this node has a copy, and tells the others.
func (x *propagation) verified(id Ident, q *request, r *protocols.Request) *request {
	if q == nil {
		q = x.add(id)
	}
	x.setBody(q, r)
	q.sent, q.reminded.at = x.env.Now(), x.env.Now()
	x.propagate(q)
	x.waiting = append(x.waiting, q)
	x.remindLater()
	if q.wanted {
		x.supply(q)
	}
	x.copy(q, int(x.cfg.Self))
	return q
}

func (x *propagation) setBody(q *request, r *protocols.Request) {
	if q.body == nil && q.executed == 0 {
		q.size = len(r.Op)
		x.bytes += q.size
	}
	q.body = r
}

// copy counts a node that has the request. With f+1, this node among them, it goes to the
// instances, once.
func (x *propagation) copy(q *request, node int) {
	if now := x.env.Now(); !q.copies.Has(node) && q.executed == 0 && now.Sub(x.reported) >= x.resend {
		x.reported = now
		x.env.Post(laneMonitor, &receiving{})
	}
	q.copies.Add(node)
	if q.ready || q.body == nil || q.copies.Len() < x.weak {
		return
	}
	q.ready = true
	x.lag = min(max(x.env.Now().Sub(q.sent), x.lag-x.lag/32), maxLag*x.resend)
	delete(x.fetched, q.id)
	x.keep(q)
	x.announce(q)
}

// keep logs a body, once. The next promise that rests on it makes it durable: the log is one sequence.
func (x *propagation) keep(q *request) {
	if x.log && !q.logged {
		q.logged = true
		x.env.LogLazily(&BodiesRecord{Requests: []protocols.Request{*q.body}})
	}
}

// supply gives the execution a body that the master has ordered, with or without f+1 copies here. A node that signs the end of an epoch
// must come to that end again from its log alone.
func (x *propagation) supply(q *request) {
	if !q.ready {
		x.keep(q)
	}
	x.env.Post(laneExecution, &ready{idents: []Ident{q.id}, requests: []*protocols.Request{q.body}})
}

// announce passes a request to the execution and the instances at the end of the current handler.
func (x *propagation) announce(q *request) {
	x.announced.idents, x.announced.requests = append(x.announced.idents, q.id), append(x.announced.requests, q.body)
}

func (x *propagation) postAnnounced() {
	if len(x.announced.idents) > 0 {
		m := x.announced
		x.announced = ready{}
		x.env.Post(laneExecution, &m)
		x.env.Post(laneMonitor, &m)
	}
}

// propagate puts a request into the next PROPAGATE.
func (x *propagation) propagate(q *request) {
	x.out = append(x.out, *q.body)
	x.outBytes += len(q.body.Op) + len(q.body.Auth)
	if len(x.out) >= propagateMax || x.outBytes >= propagateBytes {
		x.flush()
	} else if x.timer == 0 {
		x.timer = x.env.SetTimer(x.fillTime(), timerPropagate, 0)
	}
}

// fillShare is the inverse of the share of a request's latency that PROPAGATE may take to fill.
const fillShare = 32

// fillTime is how long the next PROPAGATE collects requests. A longer wait pays only if further requests are likely to
// arrive during it, which by Little's law takes fillShare open requests.
func (x *propagation) fillTime() time.Duration {
	if x.open < fillShare {
		return x.delay
	}
	return max(x.delay, min(x.latency/fillShare, x.resend/8))
}

func (x *propagation) flush() {
	x.env.CancelTimer(x.timer)
	x.timer = 0
	if len(x.out) > 0 {
		x.env.Multicast(x.others, &Propagate{Requests: x.out})
		x.out, x.outBytes = nil, 0
	}
}

// onPropagate handles PROPAGATE (step 2): a copy of each request counts for the sender, and
// new ones are checked and handed on. A node that sends one again, after a restart, lacks copies, and
// is told of this node's.
func (x *propagation) onPropagate(from int, m *Propagate) {
	var again []Ident
	for i := range m.Requests {
		r := &m.Requests[i]
		if !r.Client.IsClient() || len(r.Ident) != 0 || !r.Signed || x.done.has(r.Key()) {
			continue
		}
		id := ident(r, x.env.Auth())
		q := x.get(id)
		if q == nil && !x.room(r.Client) {
			if _, asked := x.fetched[id]; !asked { // by an instance, which waits for it
				continue
			}
		}
		if q == nil || q.body == nil {
			if !signed(x.env, r) {
				// The client has not signed it: whoever hands it on is to blame.
				x.blame(from)
				continue
			}
			q = x.verified(id, q, r)
		} else if q.copies.Has(from) && len(again) < propagateMax {
			again = append(again, id)
		}
		x.copy(q, from)
	}
	if len(again) > 0 {
		x.env.Send(protocols.NodeID(from), &Have{Again: true, Idents: again})
	}
}

func (x *propagation) blame(from int) {
	if x.blames[from]++; x.blames[from]&(x.blames[from]-1) == 0 { // 1, 2, 4, 8, ...
		x.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: protocols.NodeID(from), Seq: x.blames[from], Note: "forwards requests with bad signatures"})
	}
}

// onFetch handles FETCH-REQUESTS, once per node in a sixteenth of a resend period. The answer is
// this node's copy, too.
func (x *propagation) onFetch(from protocols.NodeID, m *Fetch) {
	now := x.env.Now()
	if now.Sub(x.answered[from]) < x.resend/16 {
		x.budget.Refused(from)
		return
	}
	x.answered[from] = now
	var out []protocols.Request
	size := 0
	for _, id := range m.Idents[:min(len(m.Idents), propagateMax)] {
		if q := x.get(id); q != nil && q.body != nil {
			if size += len(q.body.Op) + len(q.body.Auth); len(out) > 0 && size > 16*propagateBytes {
				break
			}
			if x.budget.Allow(from, budget.Of(TagPropagate, q.id.Digest), q.body.Msgsize()) {
				out = append(out, *q.body)
			}
		}
	}
	if len(out) > 0 {
		x.env.Send(from, &Propagate{Requests: out})
	}
}

func (x *propagation) onExecuted(m *executed) {
	for _, id := range m.idents {
		if q := x.get(id); q != nil && q.executed == 0 {
			if q.sent != 0 {
				x.latency += (x.env.Now().Sub(q.sent) - x.latency) / 16
			}
			q.executed, q.sent = m.slot, x.env.Now()
			if q.body != nil {
				x.budget.Ordered(*q.body)
			}
			x.closed(q)
		}
	}
	if len(m.idents) > 0 {
		x.passed = append(x.passed, *m)
	}
}

// onStable forgets what was executed before the last but one state that is proven: until then
// others may ask for it, and instances that are slower than the master may order it.
func (x *propagation) onStable(slot uint64) {
	if slot <= x.stable {
		return
	}
	before := x.stable
	x.stable = slot
	var out []Ident
	n := 0
	for ; n < len(x.passed) && x.passed[n].slot <= before; n++ {
		for _, id := range x.passed[n].idents {
			out = x.drop(id.key(), out)
		}
	}
	x.passed = append(x.passed[:0], x.passed[n:]...)
	for _, k := range x.overtaken() {
		out = x.drop(k, out)
	}
	x.tell(out)
}

// overtaken lists requests that will never be executed, since their clients are a window past
// them. A client that wants to fill the nodes with them gets no further than that.
func (x *propagation) overtaken() []protocols.RequestKey {
	var list []protocols.RequestKey
	for k, q := range x.requests {
		if q.executed == 0 && x.done.has(k) {
			list = append(list, k)
		}
	}
	slices.SortFunc(list, compareKeys)
	return list
}

func compareKeys(a, b protocols.RequestKey) int {
	return cmp.Or(cmp.Compare(a.Client, b.Client), cmp.Compare(a.Timestamp, b.Timestamp))
}

// tell says to all lanes that nobody needs these any more.
func (x *propagation) tell(idents []Ident) {
	if len(idents) == 0 {
		return
	}
	m := &released{idents}
	x.env.Post(laneExecution, m)
	x.env.Post(laneMonitor, m)
	for k := range instances(x.cfg) {
		x.env.Post(laneInstances+k, m)
	}
}

// onSaved compacts the log: what was executed before a durable state is in that.
func (x *propagation) onSaved(slot uint64) {
	if !x.log || x.hold {
		return
	}
	rec, size, first := new(BodiesRecord), 0, true
	write := func() {
		if first {
			x.env.Compact(rec)
		} else {
			x.env.Log(rec)
		}
		rec, size, first = new(BodiesRecord), 0, false
	}
	for _, k := range x.keys() {
		for q := x.requests[k]; q != nil; q = q.other {
			if (q.ready || q.logged) && q.body != nil && (q.executed == 0 || q.executed > slot) {
				if size > 0 && (size+len(q.body.Op) > recordBytes || len(rec.Requests) >= recordMax) {
					write()
				}
				size += len(q.body.Op) + len(q.body.Auth)
				rec.Requests = append(rec.Requests, *q.body)
			}
		}
	}
	write()
}

// onKnown learns what was executed, and goes on with the rest of what the log holds. Bodies of
// what was executed stay for others, as if it had been just now.
func (x *propagation) onKnown(m *known) {
	x.done.merge(m.done)
	x.hold = false
	list := x.recovered
	x.recovered = nil
	for i := range list {
		r := &list[i]
		r.Digest(x.env.Auth())
		id := ident(r, x.env.Auth())
		q := x.get(id)
		if q != nil && q.ready {
			continue
		}
		if q == nil {
			q = x.add(id)
		}
		x.setBody(q, r)
		q.ready = true
		q.copies.Add(int(x.cfg.Self))
		if !x.done.has(r.Key()) {
			x.announce(q)
		}
	}
	for i := range x.passed { // a state that came from others may be an earlier one
		x.passed[i].slot = min(x.passed[i].slot, m.slot)
	}
	past := executed{slot: m.slot}
	for _, k := range x.keys() {
		for q := x.requests[k]; q != nil && x.done.has(k); q = q.other {
			q.ready = true // waits for nothing
			if q.executed == 0 {
				past.idents = append(past.idents, q.id)
			}
		}
	}
	x.onExecuted(&past)
	x.tell(past.idents)
}

// keys lists what is known, in an order that does not depend on a map.
func (x *propagation) keys() []protocols.RequestKey {
	list := make([]protocols.RequestKey, 0, len(x.requests))
	for k := range x.requests {
		list = append(list, k)
	}
	slices.SortFunc(list, compareKeys)
	return list
}

// Bounds implements protocols.Bounded.
func (x *propagation) Bounds(dst []protocols.Bound) []protocols.Bound {
	return append(dst,
		protocols.Bound{Quantity: "requests that nodes were asked for", Value: uint64(len(x.fetched)), Max: fetchedMax},
		protocols.Bound{Quantity: "requests that wait for the execution or the link", Value: uint64(x.parked.Len()), Max: uint64(x.most)},
	)
}
