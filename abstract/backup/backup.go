// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"fmt"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/internal/proxy"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Quota says how many requests a Backup instance commits before it ends: First in the
// first of a row, Growth times as many in each following one, at most Cap. A row ends when
// another instance serves, which takes all replicas: after a repair the fast instances are
// tried often again. After an abort for low load it is 1.
type Quota struct{ First, Growth, Cap uint64 }

// DefaultQuota is 1, 2, 4, ... 2048. It applies only if the option switching is doubling.
var DefaultQuota = Quota{First: 1, Growth: 2, Cap: 2048}

// of returns the quota of an instance after a row of others.
func (q Quota) of(row uint32) uint64 {
	k := q.First
	for ; row > 0 && k < q.Cap && q.Growth > 1; row-- {
		k *= q.Growth
	}
	return max(1, min(k, q.Cap))
}

// Over returns a Backup over a total-order protocol. Its options get the name of that
// protocol and "_" in front.
func Over(inner protocols.Entry, q Quota) abstract.Kind {
	k := abstract.Kind{
		Name: "backup", Doc: "commits a number of requests through " + inner.Name + ", even under faults, and then aborts",
		Delays: func(int, int) int { return 10 },
		Final:  true, Inner: &inner, Points: inner.Points,
		NewInstance: func(x *abstract.Replica) abstract.Instance { return &instance{x: x, inner: &inner, quota: q} },
		NewCaller:   func(c *abstract.Client) abstract.Caller { return newCaller(c, &inner) },
	}
	if q == DefaultQuota {
		k.Options = append(k.Options, switchingOption())
	}
	for _, o := range inner.Options {
		if _, ok := fixed[o.Name]; !ok && o.Name != "log" {
			o.Name = prefix(&inner) + o.Name
			k.Options = append(k.Options, o)
		}
	}
	return k
}

// fixed are options of inner protocols that make no sense in here: blocks of opaque requests
// need no certificates.
var fixed = map[string]int64{"block": 0, "certificates": smr.CertificatesKept}

func prefix(inner *protocols.Entry) string { return inner.Name + "_" }

// nested returns the configuration of the inner protocol.
func nested(c *protocols.Config, inner *protocols.Entry, app func() protocols.Application) *protocols.Config {
	values := map[string]int64{"log": 0}
	if c.Options.Bool("log") {
		values["log"] = 1
	}
	for name, v := range fixed {
		values[name] = v
	}
	in := *c
	in.Options = c.Options.Nested(prefix(inner), inner.Options, values)
	in.NewApplication, in.Readers, in.Keepers, in.Inherited = app, nil, nil, nil
	return &in
}

// instance is the replica's part of all Backup instances. The inner protocol lives as long
// as the replica, and the instances are sections of its order: begun anew, each would meet
// the crashed primary once more.
type instance struct {
	abstract.Plain
	x     *abstract.Replica
	inner *protocols.Entry
	quota Quota
	node  protocols.Node
	order *order // as it was when it last grew
	// latest is the last order that the inner protocol made: the one that it uses, once it
	// says that it has taken over a state.
	latest *order
	busy   bool
	// The inner protocol has reported its view; it is recovering from a disk loss.
	hasView, learns bool
	leads           bool

	// The environment and configuration of the inner protocol, and its messages if switching is adaptive.
	env       protocols.Env
	config    *protocols.Config
	table     *protocols.MessageTable
	submitted submission
	outbox    outbox
}

// observe receives the events of the inner protocol.
func (b *instance) observe(kind protocols.EventKind, peer protocols.NodeID, note string) {
	switch {
	case kind == protocols.EventTransfer:
		b.ordered(b.latest)
	case kind == protocols.EventNewView || kind == protocols.EventViewChange:
		b.hasView, b.learns = true, b.learns || note == protocols.NoteLearns
		b.leads = kind == protocols.EventNewView && peer != 0 && peer == b.env.Self()
	case note == protocols.NoteRecovered:
		b.learns = false
	}
}

// Leads reports whether a view change has made this replica the primary of the inner protocol.
func (b *instance) Leads() bool { return b.leads }

// Recovery reports whether the inner protocol is recovering from a disk loss, and whether it is known to vote and has
// executed all delivered requests.
func (b *instance) Recovery() (learns, ready bool) {
	shell, ok := b.node.(interface{ Waiting() int })
	return b.learns, b.hasView && !b.learns && (!ok || shell.Waiting() == 0)
}

// Start implements abstract.Instance.
func (b *instance) Start(env protocols.Env, boot protocols.Boot) {
	b.config = nested(b.x.Config(), b.inner, func() protocols.Application {
		b.latest = &order{ordered: b.ordered, begins: b.begins, checks: b.checks}
		return b.latest
	})
	b.node = together(b.inner, b.inner.NewReplica(b.config))
	if b.env = b.newEnv(env.Sub(abstract.InnerPath)); b.Adaptive() {
		b.table = b.inner.Messages()
	}
	b.node.Start(b.env, boot)
}

// Inner implements abstract.Instance.
func (b *instance) Inner(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if b.table != nil {
		e, v = proxy.Admit(b.env.Auth(), b.table, b.config.N, e, m, v)
	}
	b.outbox.open = true
	b.node.Receive(e, m, v)
	b.outbox.open = false
	b.flush()
}

// InnerTimeout implements abstract.Instance.
func (b *instance) InnerTimeout(t protocols.Timer) { b.node.Timeout(t) }

// Bounds implements protocols.Bounded.
func (b *instance) Bounds(dst []protocols.Bound) []protocols.Bound {
	if inner, ok := b.node.(protocols.Bounded); ok {
		dst = inner.Bounds(dst)
	}
	return dst
}

// Backlog implements protocols.Queued.
func (b *instance) Backlog() int {
	if inner, ok := b.node.(protocols.Queued); ok {
		return inner.Backlog()
	}
	return 0
}

// Begin implements abstract.Instance.
func (b *instance) Begin(resumed bool) {
	if resumed {
		b.x.Enough(b.k)
	}
}

// Resume implements abstract.Instance: what was ordered meanwhile is dealt with.
func (b *instance) Resume() {
	if b.order != nil {
		b.ordered(b.order)
	}
}

func encode(a *Ask) []byte {
	op, err := a.MarshalMsg(make([]byte, 0, a.Msgsize()))
	if err != nil {
		panic("backup: cannot encode a request: " + err.Error())
	}
	return op
}

// decode reads an ordered request; what follows it makes it a bad one.
func decode(op []byte) (m Ask, ok bool) {
	if rest, err := m.UnmarshalMsg(op); err != nil || len(rest) > 0 {
		return Ask{}, false
	}
	return m, true
}

// begins reports whether a request begins an instance after another one. It depends on
// signatures alone, so that all replicas see the same.
func (b *instance) begins(after uint64, op []byte) (uint64, bool) {
	m, ok := decode(op)
	if !ok || m.Instance <= after {
		return 0, false
	}
	return m.Instance, b.x.Begins(m.Instance, m.Init)
}

// checks appends the signature checks of a request, unless its instance has ended.
func (b *instance) checks(dst []protocols.SigCheck, op []byte) []protocols.SigCheck {
	m, ok := decode(op)
	if !ok || m.Instance < b.x.Number() || m.Instance == b.x.Number() && b.x.Stopped() {
		return dst
	}
	return b.x.Executor().Application().Checks(dst, m.Op)
}

// ordered hands on what the order has more than this replica has dealt with.
func (b *instance) ordered(o *order) {
	if b.order != nil && b.order != o && b.order.unread {
		o.prepend(b.order)
	}
	b.order = o
	if b.busy {
		return
	}
	b.busy = true
	defer func() { b.busy, o.unread = false, b.table != nil && b.x.Place() < o.version }()
	next := b.x.Place() + 1
	if p := o.last(); o.at(next) == nil && next <= o.version {
		// The state came from others, and lacks some requests. All that matters are those of
		// the last instance that began, if this replica was not in it.
		if next = o.version - uint64(len(o.asks)) + 1; p.instance > b.x.Number() && p.by >= next {
			next = p.by
		} else if last := max(p.instance, 1); last >= b.x.Number() { // instance 1 starts without a proof
			b.x.Lose(last)
		}
	}
	for ; next <= o.version; next++ {
		a := o.at(next)
		m, whole := decode(a.op) // of no instance if it is bad
		if known := true; !whole && b.table != nil {
			if m, known = o.joined(next); !known && m.Instance == b.x.Number() {
				b.x.Lose(m.Instance)
			}
		}
		r := &protocols.Request{Client: a.client, Timestamp: m.Timestamp, Op: m.Op}
		r.Digest(b.x.Env().Auth())
		if !b.x.OrderedVerified(next, r, m.Instance, m.Init, b.k, o.verify) {
			// A later instance that has begun needs nothing of those before.
			p := o.last()
			if p.instance <= m.Instance || p.by <= next || o.at(p.by) == nil {
				return
			}
			next = p.by - 1
		}
	}
}

// k is the number of fresh requests of the present instance: a function of what it
// began with.
func (b *instance) k() uint64 {
	if b.x.Reasoned(abstract.LowLoad) {
		return 1
	}
	return b.quota.of(b.x.Streak())
}

// Check says what is wrong with a quota.
func (q Quota) Check() error {
	switch {
	case q.First < 1 || q.First > q.Cap:
		return fmt.Errorf("k is %d; it must be 1 to cap, which is %d", q.First, q.Cap)
	case q.Growth < 1 || q.Growth > 1024:
		return fmt.Errorf("growth is %d; the valid range is 1 to 1024", q.Growth)
	case q.Cap > recent/2:
		return fmt.Errorf("cap is %d; the maximum is %d", q.Cap, recent/2)
	}
	return nil
}

// Fits says why a protocol cannot be inside a Backup.
func Fits(inner *protocols.Entry) error {
	switch {
	case !inner.Complete || inner.Hosts&protocols.Native != 0:
		return fmt.Errorf("%s cannot be inside a backup: it is not a complete Node-based protocol", inner.Name)
	case inner.Finality != protocols.Immediate:
		return fmt.Errorf("%s cannot be inside a backup: it rolls back executed requests", inner.Name)
	}
	return nil
}
