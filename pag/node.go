// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/pag/internal/announce"
	"github.com/edgebft/edgebft/pag/sethash"
	"github.com/edgebft/edgebft/protocols"
)

// Node is a member, or a source.
type Node struct {
	rules
	env  protocols.Env
	self protocols.NodeID

	// round and step say where the node is. While it is away it takes part in nothing: it was
	// down or paused, or is no member, and the epoch that lets it in has not begun.
	round uint64
	step  int
	away  bool

	rounds []round
	held   map[protocols.Digest]*held
	order  []*held // those held, by the round of their arrival
	early  []early // of the next round, from nodes whose clock is ahead

	heard     protocols.Time                // when the last message came, by the wall clock
	guilty    map[protocols.NodeID]uint64   // of whom a proof is known, and since which round
	void      map[protocols.NodeID]uint32   // accusations that were answered, by accuser
	ignored   map[protocols.NodeID]struct{} // nodes that sent a verdict which proves nothing
	said      []ownStatement
	announced []announcement
	traffic   Traffic      // by Config.Sizes
	metered   Traffic      // as encoded
	nothing   sethash.Hash // that of the empty set
}

// New returns a node. Config.Check must have been called.
func New(c *Config) *Node { return &Node{rules: rules{Config: c}} }

// held is an update that the node has.
type held struct {
	*Update
	arrived uint64 // last time that it came as content
	owed    int    // 1 + its place in what is owed for that round
}

// round is all that a node knows of one round.
type round struct {
	number uint64
	open   bool
	plan   *Plan
	at     *Round

	keys   sethash.Keys
	listed []*held   // the buffermap
	in     []inbound // by predecessor
	owed   [2]owed   // what came in time, and what came late
	out    []outbound
	due    []*owed // what has to be served in this round
	sums   []Sum   // how that has to be acknowledged
	report *Report
	// probed says that those whom the node watches were asked whether they hear it; reached that one does, or
	// that there was no time for answers.
	probed, reached bool
	// deaf says that nothing came for as long as a round takes, up to some moment of this one.
	deaf bool

	watch []watch // by node that this one watches over
}

// owed is what a node received in one round and has to forward.
type owed struct {
	round uint64
	late  bool
	items []owedItem
	keys  *sethash.Keys
	hash  sethash.Hash // under the key
}

type owedItem struct {
	*held
	count uint32
}

// inbound is the exchange with a predecessor.
type inbound struct {
	response *KeyResponse
	receipt  *Receipt
	ack      protocols.Digest // its digest
	answer   *Answer
	proof    *Verdict // against the predecessor
}

// outbound is the exchange with a successor.
type outbound struct {
	to       protocols.NodeID
	response *KeyResponse
	serve    *Serve
	content  protocols.Digest // digest of its attestation
	ack      *Ack
	digest   protocols.Digest // of ack
	sent     int              // how often the present message was
	accuse   *Accuse
	private  []byte // belongs to accuse.Public
	proof    *Verdict
}

// Steps of a round, in thousandths of it. What was not answered is sent again with every
// step, up to resends times; with closingStep the round is over for exchanges.
var steps = [...]int64{0, 150, 250, 350, 450, 550, 650, 750, 850, 950}

const (
	closingStep = 8
	resends     = 3
)

// depth is how many rounds a node remembers: it judges a round until two rounds later, and by
// what was received up to a window and a late round before.
func (c *Config) depth() int { return c.Window + 5 }

// Start implements protocols.Node.
func (n *Node) Start(env protocols.Env, boot protocols.Boot) {
	n.env, n.auth, n.self, n.path = env, env.Auth(), env.Self(), env.Path()
	first, err := n.Plans.Of(n.Genesis)
	if err != nil {
		panic(err) // Check was not called
	}
	n.plans = []*Plan{first}
	n.rounds = make([]round, n.depth())
	n.nothing, _ = n.Scheme.Combine() // always possible
	n.held = make(map[protocols.Digest]*held)
	n.guilty = make(map[protocols.NodeID]uint64)
	n.void = make(map[protocols.NodeID]uint32)
	n.ignored = make(map[protocols.NodeID]struct{})
	now := env.Clock()
	begun := uint64(0)
	if now > n.Config.Start {
		begun = uint64(now.Sub(n.Config.Start) / n.Round)
	}
	// A node that starts after the first round has begun, or again, waits to be let in.
	n.away = boot.Kind != protocols.Fresh || now > n.Config.Start.Add(time.Duration(first.First)*n.Round)
	n.round, n.step = max(begun, first.First), -1
	if n.away {
		n.round, n.step = begun+1, -1
	}
	n.sleep()
}

// sleep sets the timer for the next step.
func (n *Node) sleep() {
	n.step++
	if n.step == len(steps) {
		n.step = 0
		n.round++
	}
	n.env.SetTimer(n.when(n.round, n.step).Sub(n.env.Clock()), 0, 0)
}

// when returns the time at which a step of a round begins, by the wall clock.
func (c *Config) when(round uint64, step int) protocols.Time {
	return c.Start.Add(time.Duration(round) * c.Round).Add(c.Round * time.Duration(steps[step]) / 1000)
}

// Timeout implements protocols.Node: it begins a step.
func (n *Node) Timeout(protocols.Timer) {
	now := n.env.Clock()
	if !n.away && now.Sub(n.when(n.round, 0)) > n.Round*longestPause/10 {
		// The others will say that it did not answer. What it does from now on would only show
		// that it is alive.
		n.away = true
		n.round, n.step = uint64(now.Sub(n.Config.Start)/n.Round)+1, -1
		n.sleep()
		return
	}
	// When it was paused for a while, steps follow at once, and nobody could answer in between.
	behind := now.Sub(n.when(n.round, n.step)) > n.Round/10
	switch {
	case n.step == 0:
		n.begin()
	case n.away || behind:
	case n.step < closingStep:
		n.resend()
	}
	if x := n.slot(n.round); x != nil {
		x.reached = x.reached || behind
		x.deaf = x.deaf || !behind && n.heard != 0 && now.Sub(n.heard) >= n.Round
	}
	if n.step == closingStep && !n.away {
		// Who comes back from behind a broken link cannot make up for what it missed. Like after a
		// long pause, a report would only show that it is alive.
		if n.away = n.cutOff(); !n.away {
			n.close()
		}
	}
	if !n.away && !behind {
		n.review()
		n.repeat()
	}
	n.sleep()
}

// cutOff reports whether nobody answered this node in the round that ends: its links are broken, or it missed the
// beginning of an epoch. A source, whom nobody watches, waits for a second such round: it has few targets. In its
// first round a member cannot ask others whether they hear it, and stands aside at once: if all of its partners
// are down it is back some rounds later, but if it is cut off and stays it is out for good.
//
// A member that heard nothing at all for as long as a round takes was cut off, too, even if it is back before the round ends: it was asked
// for what it owed about earlier rounds, and most of that has passed.
func (n *Node) cutOff() bool {
	x, before := n.slot(n.round), n.slot(n.round-1)
	if x == nil || !x.unanswered() {
		return false
	}
	if x.plan.Has(n.self) {
		return !x.reached || x.deaf
	}
	return !x.reached && before != nil && before.unanswered()
}

// probe asks those whom this node watches for what they reported last. So a node all of whose partners in a round
// are down knows that it is not the one that is cut off.
func (n *Node) probe(x *round) {
	before := n.slot(n.round - 1)
	if before == nil || !x.unanswered() {
		return
	}
	x.probed = true
	for i := range before.watch {
		id := before.watch[i].node
		n.send(id, &Ask{What: AskReport, Exchange: before.exchange(id, id)})
	}
}

// unanswered reports whether no successor gave its secret, and no predecessor used the one it was given.
func (x *round) unanswered() bool {
	return !slices.ContainsFunc(x.out, func(o outbound) bool { return o.response != nil || o.ack != nil || o.proof != nil }) &&
		!slices.ContainsFunc(x.in, func(i inbound) bool { return i.receipt != nil || i.proof != nil })
}

// longestPause is for how long a node may be paused from the beginning of a round on, in tenths of rounds,
// without being blamed for it: until then it can make up for what it missed.
const longestPause = 12

// slot returns what the node knows of a round, or nil.
func (n *Node) slot(number uint64) *round {
	x := &n.rounds[number%uint64(len(n.rounds))]
	if !x.open || x.number != number {
		return nil
	}
	return x
}

// begin opens a round and asks the successors for their secrets.
func (n *Node) begin() {
	plan := n.plan(n.round)
	if n.away && (plan == nil || plan.First != n.round || !n.joins(plan)) {
		if len(n.Committee) > 0 {
			n.multicast(n.Committee, &Join{Round: n.round})
		}
		return
	}
	source := slices.Contains(plan.Sources, n.self)
	if n.away {
		clear(n.rounds) // what it knew before is of no use
		n.early = nil
	}
	if n.away = !plan.Has(n.self) && !source; n.away {
		clear(n.rounds)
		return
	}
	if plan.First == n.round {
		for id, since := range n.guilty { //lint:allow determinism each is judged by itself
			// A node that was convicted lately will be evicted with an epoch after this one.
			if slices.Contains(plan.Joined, id) || since+uint64(n.depth()) <= n.round {
				delete(n.guilty, id)
			}
		}
		clear(n.void)
		clear(n.ignored)
	}
	x := n.open(n.round)
	n.expire()
	if old := n.slot(n.round - 2); old != nil && n.round >= 2 {
		old.listed = nil // nobody is served late any more
	}
	// What came late a window ago may still have to be served in the round before, late.
	if old := n.slot(n.round - uint64(n.Window) - 3); old != nil && n.round >= uint64(n.Window)+3 {
		old.owed = [2]owed{}
	}
	if source {
		n.produce(x)
	} else {
		for a := uint64(1); a <= uint64(n.Window) && a <= n.round; a++ {
			if old := n.slot(n.round - a); old != nil {
				x.due = append(x.due, n.settle(&old.owed[0]))
			}
		}
		for a := uint64(2); a <= uint64(n.Window)+1 && a <= n.round; a++ {
			if old := n.slot(n.round - a); old != nil && len(old.owed[1].items) > 0 {
				x.due = append(x.due, n.settle(&old.owed[1]))
			}
		}
		x.listed = make([]*held, 0, len(n.order))
		for _, h := range n.order {
			if h.arrived+uint64(n.Memory) >= n.round && h.Created+uint64(n.Expiry) >= n.round {
				x.listed = append(x.listed, h)
			}
		}
		// Their order must not tell which came together.
		n.env.Rand().Shuffle(len(x.listed), func(i, j int) { x.listed[i], x.listed[j] = x.listed[j], x.listed[i] })
	}
	for _, w := range x.due {
		x.sums = append(x.sums, Sum{Round: w.round, Late: w.late, Hash: w.hash})
	}
	for _, to := range x.at.Successors(n.self) {
		x.out = append(x.out, outbound{to: to})
	}
	for i := range x.out {
		n.request(x, &x.out[i])
	}
	waiting := n.early
	n.early = nil
	for _, w := range waiting {
		n.handle(w.from, w.m)
	}
}

// joins reports whether an epoch lets this node in, which is new there or was away. If it knows the epoch
// before, it need not be told.
func (n *Node) joins(p *Plan) bool {
	i := slices.Index(n.plans, p)
	return slices.Contains(p.Joined, n.self) || i > 0 && n.plans[i-1].Number+1 == p.Number && !n.plans[i-1].has(n.self)
}

// early is a message of a round that has not begun here.
type early struct {
	from protocols.NodeID
	m    protocols.Message
}

// open prepares a round: the secrets for all expected predecessors, and what it watches.
func (n *Node) open(number uint64) *round {
	x := &n.rounds[number%uint64(len(n.rounds))]
	plan := n.plan(number)
	*x = round{number: number, open: true, plan: plan, at: plan.Round(number)}
	x.in = make([]inbound, len(x.at.Predecessors(n.self)))
	x.keys = n.Scheme.Draw(n.env.Rand(), len(x.in))
	for i := range x.owed {
		x.owed[i] = owed{round: number, late: i == 1, keys: &x.keys}
	}
	for _, id := range plan.Watched(n.self) {
		x.watch = append(x.watch, watch{node: id, from: make([]reception, len(x.at.Predecessors(id))), to: make([]service, n.Successors)})
	}
	return x
}

// settle hashes what is owed when nothing can be added any more.
func (n *Node) settle(w *owed) *owed {
	if w.hash == nil {
		list := rooms.Get().(*room)
		defer list.free()
		for i := range w.items {
			list.all = append(list.all, sethash.Term{Element: w.items[i].element(n.auth, n.Scheme), Count: w.items[i].count})
		}
		w.hash, _ = n.Scheme.Hash(n.Scheme.Product(list.all), w.keys.Key) // our own key is good
	}
	return w
}

// expire forgets updates that nobody may send any more: what comes late does a round after the last one.
func (n *Node) expire() {
	n.order = slices.DeleteFunc(n.order, func(h *held) bool {
		old := h.Created+uint64(n.Expiry)+1 < n.round
		if old {
			delete(n.held, h.digest(n.auth))
		}
		return old
	})
}

// produce lets a source make the updates of a round, which it owes to its targets at once.
func (n *Node) produce(x *round) {
	w := &x.owed[0]
	if n.Certified != nil {
		for _, p := range n.Certified.Produce(n.self, x.number) {
			u := &Update{Source: n.self, Created: x.number, Index: p.Index, Payload: p.Payload, Proof: p.Proof}
			if n.Certified.Signed {
				u.Proof = slices.Concat(p.Proof, n.auth.Sign(TagUpdate, u.vouched(n.auth, p.Proof)))
			}
			w.items = append(w.items, owedItem{held: &held{Update: u}, count: 1})
		}
	} else {
		for i, payload := range n.Produce(n.self, x.number) {
			u := &Update{Source: n.self, Created: x.number, Index: uint32(i), Payload: payload}
			u.Proof = n.auth.Sign(TagUpdate, u.digest(n.auth))
			w.items = append(w.items, owedItem{held: &held{Update: u}, count: 1})
		}
	}
	x.due = append(x.due, n.settle(w))
}

// Receive implements protocols.Node.
func (n *Node) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	n.heard = n.env.Clock()
	if !v.All() {
		return // a part of it is not signed by its author
	}
	switch m := m.(type) {
	case *Epoch:
		n.onEpoch(e.From, m)
		return
	case *announce.Change:
		n.onChange(e.From, m)
		return
	case *announce.Latest:
		n.requestEpoch(e.From, m.Number)
		return
	case *Verdict:
		n.onVerdict(e.From, m)
		return
	}
	if n.away {
		return
	}
	if roundOf(m) == n.round+1 {
		switch m.(type) {
		case *KeyRequest, *Ack, *Receipt, *Lift: // others answer something
			if len(n.early) < maxEarly {
				n.early = append(n.early, early{e.From, m})
			}
		}
		return
	}
	n.handle(e.From, m)
}

// maxEarly bounds the messages that wait for the next round to begin.
const maxEarly = 1024

// handle dispatches a message of the present round or an earlier one. from is the sender
// where the message has a seal.
func (n *Node) handle(from protocols.NodeID, m protocols.Message) {
	switch m.(type) {
	case *KeyRequest, *KeyResponse, *Serve: // belong to their round; what comes late goes through monitors
		if r := roundOf(m); r < n.round {
			n.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Peer: from, Note: fmt.Sprintf("it sends again what belongs to round %d", r)})
			return
		}
	}
	switch m := m.(type) {
	case *KeyRequest:
		n.onKeyRequest(m)
	case *KeyResponse:
		n.onKeyResponse(m)
	case *Serve:
		n.onServe(m)
	case *Ack:
		n.onAck(m)
	case *Receipt:
		n.onReceipt(m)
	case *Lift:
		n.onLift(m)
	case *Report:
		n.onReport(m)
	case *Ask:
		n.onAsk(from, m)
	case *Accuse:
		n.onAccuse(from, m)
	case *Answer:
		n.onAnswer(from, m)
	case *Idle:
		n.onIdle(from, m)
	case *Withheld:
		n.onWithheld(from, m)
	case *Statement:
		n.onStatement(m)
	}
}

// roundOf returns the round that a message is about.
func roundOf(m protocols.Message) uint64 {
	switch m := m.(type) {
	case *Report:
		return m.Round
	case *Join:
		return m.Round
	}
	if x := exchangeOf(m); x != nil {
		return x.Round
	}
	return 0
}

// exchangeOf returns the exchange that a message is about, or nil.
func exchangeOf(m protocols.Message) *Exchange {
	switch m := m.(type) {
	case *KeyRequest:
		return &m.Exchange
	case *KeyResponse:
		return &m.Exchange
	case *Serve:
		return &m.Attestation.Exchange
	case *Ack:
		return &m.Exchange
	case *Receipt:
		return &m.Ack.Exchange
	case *Lift:
		return &m.Exchange
	case *Ask:
		return &m.Exchange
	case *Accuse:
		return &m.Exchange
	case *Answer:
		return &m.Exchange
	case *Idle:
		return &m.Receipt.Ack.Exchange
	case *Withheld:
		return &m.Ack.Exchange
	case *Statement:
		return &m.Exchange
	}
	return nil
}

func (n *Node) send(to protocols.NodeID, m protocols.WireMessage) {
	if n.Sizes != nil {
		n.traffic.count(n, m, 1)
	}
	if n.Metered {
		n.metered.encoded(n, m, 1)
	}
	n.env.Send(to, m)
}

func (n *Node) multicast(to protocols.Group, m protocols.WireMessage) {
	if n.Sizes != nil || n.Metered {
		copies := len(to)
		if to.Index(n.self) >= 0 {
			copies--
		}
		if n.Sizes != nil {
			n.traffic.count(n, m, copies)
		}
		if n.Metered {
			n.metered.encoded(n, m, copies)
		}
	}
	n.env.Multicast(to, m)
}
