// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
)

// attacks returns the XPaxos-specific attacks. Each targets a rule that no other attack exercises.
func attacks() []protocols.Attack {
	attack := func(name, doc string, begin func(c *protocols.Config, o protocols.Options) adversary.Behaviour, options ...protocols.Option) protocols.Attack {
		return adversary.Own(name, doc, options, Messages, begin)
	}
	period := protocols.Option{
		Name: "period", Kind: protocols.OptionDuration, Default: int64(time.Second), Min: int64(100 * time.Microsecond),
		Max: int64(time.Hour), Doc: "interval between forced view changes",
	}
	return []protocols.Attack{
		attack("confide", "commits proposals but withholds its votes; in a view change, sends its commit log to only one replica",
			func(c *protocols.Config, o protocols.Options) adversary.Behaviour {
				return &selectiveLogAttack{recipient: protocols.NodeID(o.Int("to") % c.N)}
			},
			protocols.Option{
				Name: "to", Kind: protocols.OptionInt, Min: 0, Max: protocols.MaxReplicas - 1,
				Doc: "index of the replica that receives the log, modulo n",
			}),
		attack("alarm", "sends only SUSPECTs, before 2Δ elapse: for the current view, even if passive, and for the next view in which it is active",
			func(c *protocols.Config, _ protocols.Options) adversary.Behaviour {
				o := newOptions(c.Options)
				return &falseSuspectAttack{
					period: 3 * o.delta / 2, groups: Groups{N: c.N, T: c.F, Rotate: o.rotatePrimary},
				}
			}),
		attack("replace", "periodically ends the view and, as primary, starts new views with empty batches in place of committed ones",
			func(_ *protocols.Config, o protocols.Options) adversary.Behaviour {
				return &replaceBatchesAttack{period: o.Duration("period")}
			}, period),
		{
			Name: "forget",
			Doc: "periodically discards its state, ends the view, " +
				"and continues while ignoring the VIEW-CHANGEs of f replicas",
			Options: []protocols.Option{period, {
				Name: "first", Kind: protocols.OptionInt, Default: 1, Min: 1, Max: protocols.MaxReplicas - 1,
				Doc: "first ignored replica, as an offset from the attacker",
			}},
			New: func(c *protocols.Config, o protocols.Options, _ protocols.Group) protocols.Adversary {
				return nodeWrapper(func(n protocols.Node) protocols.Node {
					return &stateLossAttack{
						Node: n, cfg: c, period: o.Duration("period"), firstIgnoredReplicaOffset: o.Int("first"),
					}
				})
			},
		},
	}
}

// selectiveLogAttack implements "confide". It tests that a VIEW-CHANGE sent to only one active replica reaches all of
// them.
type selectiveLogAttack struct {
	adversary.Honest
	recipient protocols.NodeID
}

// Send implements adversary.Behaviour.
func (c *selectiveLogAttack) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	if m.Tag() == TagViewChange && slices.Contains(to, c.recipient) {
		a.Pass(e, protocols.Group{c.recipient}, m)
	}
}

// falseSuspectAttack implements "alarm". It tests that only an active replica can end a view, and that a SUSPECT for a
// future view skips no views.
type falseSuspectAttack struct {
	adversary.Honest
	period time.Duration
	groups Groups
	view   uint64
}

// Start implements adversary.Behaviour.
func (l *falseSuspectAttack) Start(a *adversary.Actor) { a.SetTimer(l.period, 0) }

// Send implements adversary.Behaviour.
func (l *falseSuspectAttack) Send(_ *adversary.Actor, _ protocols.Env, _ protocols.Group, m protocols.WireMessage) {
	l.trackView(m)
}

// Receive implements adversary.Behaviour.
func (l *falseSuspectAttack) Receive(_ *adversary.Actor, _ *protocols.Envelope, m protocols.WireMessage) {
	l.trackView(m)
}

// trackView infers the cluster's current view from a message.
func (l *falseSuspectAttack) trackView(m protocols.WireMessage) {
	switch m := m.(type) {
	case *ViewChange:
		l.view = max(l.view, m.View)
	case *Status:
		l.view = max(l.view, m.View)
	}
}

// Timeout implements adversary.Behaviour.
func (l *falseSuspectAttack) Timeout(a *adversary.Actor, _ uint64) {
	if e := a.Env(""); e != nil {
		to, _ := a.Split(a.Config().Replicas, a.Outsider)
		order := newViewOrder(a.Config())
		next := order.after(l.view, 1)
		for next < order.after(l.view, maxFutureViews) && !l.groups.At(next).Has(a.Self()) {
			next = order.after(next, 1)
		}
		a.Pass(e, to, signedSuspect(e, l.view))
		a.Pass(e, to, signedSuspect(e, next))
		a.Pass(e, to, &Status{View: l.view}) // keeps the others from sending back the whole SUSPECT chain
		a.SetTimer(l.period, 0)
	}
}

func signedSuspect(e protocols.Env, view uint64) *Suspect {
	s := &Suspect{View: view, Replica: e.Self()}
	s.Signature = e.Auth().Sign(TagSuspect, s.digest(e.Auth()))
	return s
}

// replaceBatchesAttack implements "replace". It tests that every active replica checks NEW-VIEW against its own
// selection. Under the option edge it also replaces client signatures in PREPAREs, operations in lazy replication, and
// the results and MACs of replies.
type replaceBatchesAttack struct {
	adversary.Honest
	period time.Duration
	view   uint64
}

// Start implements adversary.Behaviour.
func (u *replaceBatchesAttack) Start(a *adversary.Actor) { a.SetTimer(u.period, 0) }

// Timeout implements adversary.Behaviour. The wrapped replica receives the SUSPECT when its peers forward it.
func (u *replaceBatchesAttack) Timeout(a *adversary.Actor, _ uint64) {
	if e := a.Env(""); e != nil {
		a.Pass(e, a.Config().Replicas.Without(a.Self()), signedSuspect(e, u.view))
		a.SetTimer(u.period, 0)
	}
}

// Send implements adversary.Behaviour.
func (u *replaceBatchesAttack) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	switch v := m.(type) {
	case *ViewChange:
		u.view = max(u.view, v.View)
	case *NewView:
		altered := *v
		altered.Chosen = slices.Clone(v.Chosen)
		for i := range altered.Chosen {
			c := &altered.Chosen[i]
			c.Digest = protocols.Digest{}
			c.Signature = e.Auth().Sign(TagPrepare, prepareDigest(e.Auth(), v.View, c.Seq, c.Digest))
		}
		m = &altered
	case *packedPrepare, *packedLazy, *packedReply, *replyMACs, *macReply:
		if a.Chance(250) {
			m = forgePacked(m)
		}
	}
	a.Pass(e, to, m)
}

// forgePacked returns a copy of a message of the option edge with a forged signature, MAC, operation or result.
func forgePacked(m protocols.WireMessage) protocols.WireMessage {
	switch m := m.(type) {
	case *replyMACs:
		return &replyMACs{m.View, m.Seq, flipBits(m.MACs)}
	case *macReply:
		return &macReply{m.View, m.Seq, m.Timestamp, flipBits(m.Result), m.MAC}
	}
	m = m.(edge.Packed).Unpack()
	switch m := m.(type) {
	case *Prepare:
		if m.Requests = slices.Clone(m.Requests); len(m.Requests) > 0 {
			m.Requests[0].Auth = flipBits(m.Requests[0].Auth)
		}
	case *Lazy:
		m.mutateRequests(func(r *protocols.Request) { r.Op = append(slices.Clip(r.Op), 1) })
	case *Reply:
		m.Result = flipBits(m.Result)
	}
	return pack(m)
}

// nodeWrapper is an adversary that wraps the node and leaves its Env unchanged.
type nodeWrapper func(protocols.Node) protocols.Node

// Env implements protocols.Adversary.
func (nodeWrapper) Env(_ int, inner protocols.Env) protocols.Env { return inner }

// Node implements protocols.Adversary.
func (f nodeWrapper) Node(_ int, inner protocols.Node) protocols.Node { return f(inner) }

// stateLossAttack implements "forget". It tests that a view change recovers the requests that the attacker helped to
// commit from other replicas, even if those are slow.
type stateLossAttack struct {
	protocols.Node
	cfg                       *protocols.Config
	period                    time.Duration
	firstIgnoredReplicaOffset int

	env, timerEnv protocols.Env
	view          uint64
	incarnation   uint64
	// While discardAfterCommit is set, the attacker discards its state right after its next commit. At that moment few
	// replicas hold the commit. committed is set when the wrapped replica sends COMMIT or REPLY.
	discardAfterCommit, committed bool
}

// Start implements protocols.Node.
func (x *stateLossAttack) Start(env protocols.Env, boot protocols.Boot) {
	x.env, x.timerEnv = env, env.Sub("forget")
	x.timerEnv.SetTimer(x.period, 0, 0)
	x.Node.Start(&incarnationEnv{env, x, 0}, boot)
}

// Receive implements protocols.Node.
func (x *stateLossAttack) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	switch msg := m.(type) {
	case *protocols.Checked:
		if msg.ID>>32 != x.incarnation { // an earlier incarnation requested this check
			return
		}
		own := *msg
		own.ID &= 1<<32 - 1
		m = &own
	case *Suspect:
		x.view = max(x.view, newViewOrder(x.cfg).after(msg.View, 1))
	case *ViewChange:
		x.view = max(x.view, msg.View)
		if n := x.cfg.N; (int(e.From)-int(x.env.Self())-x.firstIgnoredReplicaOffset+2*n)%n < x.cfg.F {
			return
		}
	}
	x.committed = false
	x.Node.Receive(e, m, v)
	if x.discardAfterCommit && x.committed {
		x.discardState()
	}
}

// Timeout implements protocols.Node.
func (x *stateLossAttack) Timeout(t protocols.Timer) {
	if t.Path != x.timerEnv.Path() {
		x.Node.Timeout(t)
		return
	}
	x.timerEnv.SetTimer(x.period, 0, 0)
	if x.discardAfterCommit { // no commit occurred for a whole period
		x.discardState()
	}
	x.discardAfterCommit = x.cfg.Age(0) >= 0
}

func (x *stateLossAttack) discardState() {
	x.discardAfterCommit = false
	x.incarnation++
	x.Node = NewReplica(x.cfg)
	x.Node.Start(&incarnationEnv{x.env, x, x.incarnation}, protocols.Boot{})
	x.env.Multicast(x.cfg.Replicas.Without(x.env.Self()), signedSuspect(x.env, x.view))
}

// incarnationEnv is the Env of one incarnation of the attacker's replica. Only the first incarnation writes to the log.
type incarnationEnv struct {
	protocols.Env
	attack      *stateLossAttack
	incarnation uint64
}

// Send implements protocols.Env.
func (e *incarnationEnv) Send(to protocols.NodeID, m protocols.WireMessage) {
	switch m.Tag() {
	case TagCommit, TagReply, tagPackedReply, tagMACReply:
		e.attack.committed = true
	}
	e.Env.Send(to, m)
}

// NewState implements protocols.StateEnv.
func (e *incarnationEnv) NewState() protocols.State { return protocols.NewState(e.Env) }

// QueueDelay implements protocols.QueueEnv.
func (e *incarnationEnv) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(e.Env, to)
}

// Check implements protocols.Env.
func (e *incarnationEnv) Check(id uint64, checks []protocols.SigCheck) {
	e.Env.Check(e.incarnation<<32|id, checks)
}

// Log implements protocols.Env.
func (e *incarnationEnv) Log(m protocols.WireMessage) {
	if e.incarnation == 0 {
		e.Env.Log(m)
	}
}

// LogLazily implements protocols.Env.
func (e *incarnationEnv) LogLazily(m protocols.WireMessage) {
	if e.incarnation == 0 {
		e.Env.LogLazily(m)
	}
}

// Compact implements protocols.Env.
func (e *incarnationEnv) Compact(m protocols.WireMessage) {
	if e.incarnation == 0 {
		e.Env.Compact(m)
	}
}

// mutateRequests applies change to a copy of each request, because the originals may be shared.
func (l *Lazy) mutateRequests(change func(*protocols.Request)) {
	l.Batches = slices.Clone(l.Batches)
	for i := range l.Batches {
		list := make([]protocols.Request, len(l.Batches[i].Requests))
		for j := range list {
			r := l.Batches[i].Requests[j].Clone()
			change(r)
			list[j] = *r
		}
		l.Batches[i].Requests = list
	}
}

func flipBits(b []byte) []byte {
	b = append([]byte(nil), b...)
	for i := range b {
		b[i] ^= 0xff
	}
	return b
}
