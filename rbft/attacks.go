// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
	"github.com/edgebft/edgebft/protocols/pbft"
)

// Attacks are the published ones against the protocol (section VI of the paper), as far as nodes
// do them: what faulty clients add is a bad authenticator for some nodes, which is a generic attack.
func Attacks() []protocols.Attack {
	attack := func(name, doc string, second bool, options ...protocols.Option) protocols.Attack {
		return adversary.Own(name, doc, append(options,
			protocols.Option{Name: "every", Kind: protocols.OptionDuration, Default: int64(time.Millisecond), Min: int64(10 * time.Microsecond), Max: int64(time.Hour), Doc: "time between two messages of a flood"},
			protocols.Option{Name: "size", Kind: protocols.OptionInt, Default: 9000, Min: 1, Max: 1 << 20, Doc: "size of each flood message in bytes"},
			protocols.Option{Name: "limit", Kind: protocols.OptionInt, Default: 1 << 30, Min: 1, Max: 1 << 40, Doc: "total number of flood messages per node"},
		), Messages, func(_ *protocols.Config, o protocols.Options) adversary.Behaviour {
			w := &worst{second: second, every: o.Duration("every"), junk: make([]byte, o.Int("size")), left: o.Int("limit")}
			if second {
				w.rate, w.stall, w.serve = o.Int("propose"), o.Duration("stall"), o.Duration("serve")
				w.propagates = o.Bool("propagate")
			} else {
				w.victim = protocols.NodeID(o.Int("victim"))
			}
			return w
		})
	}
	return []protocols.Attack{
		attack("worst-attack-1", "against a correct master primary: floods its node, propagates no requests, and floods the master instance instead of participating", false,
			protocols.Option{Name: "victim", Kind: protocols.OptionInt, Min: 0, Max: protocols.MaxReplicas - 1, Doc: "node of the master's primary"}),
		attack("worst-attack-2", "with a colluding master primary: throttles proposals, propagates no requests, and floods the backup instances instead of participating", true,
			protocols.Option{Name: "propose", Kind: protocols.OptionInt, Default: 1000, Min: 1, Max: 1 << 40, Doc: "requests per second that it proposes as the master's primary"},
			protocols.Option{Name: "stall", Kind: protocols.OptionDuration, Max: int64(time.Hour), Doc: "length of periodic stalls in which it proposes nothing"},
			protocols.Option{Name: "serve", Kind: protocols.OptionDuration, Default: int64(time.Second), Min: int64(time.Millisecond), Max: int64(time.Hour), Doc: "time between two stalls"},
			protocols.Option{Name: "propagate", Kind: protocols.OptionBool, Max: 1, Doc: "propagate requests nevertheless, which costs the others bandwidth"}),
		{
			Name: "unfair-primary", Doc: "as the master's primary: delays one client's requests",
			Options: []protocols.Option{
				{Name: "client", Kind: protocols.OptionInt, Min: 0, Max: 1 << 30, Doc: "index of the targeted client"},
				{Name: "by", Kind: protocols.OptionDuration, Default: int64(100 * time.Millisecond), Min: 1, Max: int64(time.Hour), Doc: "delay added to each request"},
				{Name: "after", Kind: protocols.OptionDuration, Max: int64(time.Hour), Doc: "time at which the attack starts"},
			},
			New: func(c *protocols.Config, o protocols.Options, _ protocols.Group) protocols.Adversary {
				return insider(func(lane int, n protocols.Node) protocols.Node {
					if lane != laneInstances {
						return n
					}
					return &unfair{Node: n, cfg: c, client: protocols.FirstClient + protocols.NodeID(o.Int("client")), by: o.Duration("by"), after: o.Duration("after")}
				})
			},
		},
		{
			Name: "boost", Doc: "as the primary of a backup instance: proposes requests that only it received, so that the instance appears fast",
			New: func(c *protocols.Config, _ protocols.Options, _ protocols.Group) protocols.Adversary {
				return insider(func(lane int, n protocols.Node) protocols.Node {
					if lane != lanePropagation {
						return n
					}
					return &boost{Node: n, instances: instances(c)}
				})
			},
		},
	}
}

// worst is the behaviour of one lane in the two worst attacks.
type worst struct {
	adversary.Honest
	second bool
	victim protocols.NodeID
	every  time.Duration
	junk   []byte
	left   int

	rate int            // requests per second that are proposed
	held []proposal     // oldest first
	free protocols.Time // when the next may leave

	serve, stall time.Duration // the primary alternates between proposing and stalling
	propagates   bool
}

type proposal struct {
	env protocols.Env
	to  protocols.Group
	m   *pbft.PrePrepare
}

const (
	argFlood = iota
	argPropose
	heldProposals = 1 << 10
	credit        = 100 * time.Millisecond
)

// path is where the lane floods others, false if it does not.
func (w *worst) path(a *adversary.Actor) (string, bool) {
	lane := a.Env("").Lane()
	switch k := lane - laneInstances; {
	case lane == lanePropagation:
		return "", true
	case k >= 0 && w.second == (k > 0):
		return label(k), true
	}
	return "", false
}

// Start implements adversary.Behaviour.
func (w *worst) Start(a *adversary.Actor) {
	if a.Env("") == nil { // inside of a composition
		return
	}
	if _, ok := w.path(a); ok {
		a.SetTimer(w.every, argFlood)
	}
}

// Timeout implements adversary.Behaviour.
func (w *worst) Timeout(a *adversary.Actor, arg uint64) {
	if arg == argPropose {
		w.propose(a)
		return
	}
	path, _ := w.path(a)
	e, ok := a.Env(path).(protocols.Tamper)
	if ok && w.left > 0 {
		w.left--
		to := protocols.Group{w.victim}
		if w.second || path != "" {
			to, _ = a.Split(a.Config().Replicas, a.Outsider)
		}
		all := func(protocols.NodeID) bool { return true }
		junk := []protocols.Request{{Op: w.junk}}
		if path == "" {
			e.MulticastBad(to, &Propagate{Requests: junk}, all)
		} else {
			e.MulticastBad(to, &pbft.Batch{Requests: junk}, all)
		}
	}
	if w.left > 0 {
		a.SetTimer(w.every, argFlood)
	}
}

// Send implements adversary.Behaviour.
func (w *worst) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	k := e.Lane() - laneInstances
	switch p, proposes := m.(*pbft.PrePrepare); {
	case m.Tag() == TagPropagate && !w.propagates, k >= 0 && w.second == (k > 0):
	case k == 0 && proposes:
		if len(w.held) < heldProposals {
			w.held = append(w.held, proposal{e, slices.Clone(to), p})
		}
		if len(w.held) == 1 {
			w.propose(a)
		}
	default:
		a.Pass(e, to, m)
	}
}

// propose lets go what the rate allows.
func (w *worst) propose(a *adversary.Actor) {
	now := a.Now()
	w.free = max(w.free, now.Add(-credit)) // what it could have proposed lately
	cycle := w.serve + w.stall
	if phase := now.Sub(0) % cycle; phase >= w.serve {
		w.free = max(w.free, now.Add(cycle-phase))
	}
	for len(w.held) > 0 && w.free <= now {
		p := w.held[0]
		w.held = w.held[1:]
		a.Pass(p.env, p.to, p.m)
		w.free = w.free.Add(time.Duration(len(p.m.Requests)) * time.Second / time.Duration(w.rate))
	}
	if len(w.held) > 0 {
		a.SetTimer(w.free.Sub(now), argPropose)
	}
}

// insider decorates the lanes of a node: it sees what they tell each other.
type insider func(lane int, n protocols.Node) protocols.Node

// Env implements protocols.Adversary.
func (insider) Env(_ int, inner protocols.Env) protocols.Env { return inner }

// Node implements protocols.Adversary.
func (f insider) Node(lane int, inner protocols.Node) protocols.Node { return f(lane, inner) }

// unfair is the master instance of a node that keeps one client's requests from it for a while.
type unfair struct {
	protocols.Node
	cfg    *protocols.Config
	client protocols.NodeID
	by     time.Duration
	after  time.Duration
	env    protocols.Env
	late   []Ident
}

const timerUnfair uint32 = 0x0550

// Start implements protocols.Node.
func (u *unfair) Start(env protocols.Env, boot protocols.Boot) {
	u.env, u.late = env, nil
	u.Node.Start(env, boot)
}

// Receive implements protocols.Node.
func (u *unfair) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if d, ok := m.(*dispatched); ok && u.cfg.Age(u.env.Now().Sub(0)) >= u.after {
		fair := make([]Ident, 0, len(d.idents))
		for _, id := range d.idents {
			if id.Client != u.client {
				fair = append(fair, id)
				continue
			}
			u.late = append(u.late, id)
			u.env.SetTimer(u.by, timerUnfair, 0)
		}
		m = dispatch(fair)
	}
	u.Node.Receive(e, m, v)
}

// Timeout implements protocols.Node.
func (u *unfair) Timeout(t protocols.Timer) {
	if t.Kind != timerUnfair {
		u.Node.Timeout(t)
		return
	}
	id := u.late[0]
	u.late = u.late[1:]
	u.Node.Receive(&protocols.Envelope{Local: true, Path: u.env.Path()}, dispatch([]Ident{id}), protocols.Verdicts{})
}

// boost is the propagation of a node that lets its backups begin before anybody else has a copy.
type boost struct {
	protocols.Node
	instances int
	env       protocols.Env
}

// Start implements protocols.Node.
func (b *boost) Start(env protocols.Env, boot protocols.Boot) {
	b.env = env
	b.Node.Start(env, boot)
}

// Receive implements protocols.Node.
func (b *boost) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if a, ok := m.(*accepted); ok {
		for k := 1; k < b.instances; k++ {
			b.env.Post(laneInstances+k, dispatch([]Ident{ident(a.request, b.env.Auth())}))
		}
	}
	b.Node.Receive(e, m, v)
}
