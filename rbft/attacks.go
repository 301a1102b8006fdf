// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
	"github.com/edgebft/edgebft/protocols/pbft"
)

// Attacks returns the attacks of section VI of the paper that nodes carry out, and one on the option "edge". Faulty
// clients take part by sending invalid authenticators to some nodes (client attack few-nodes).
func Attacks() []protocols.Attack {
	attack := func(name, doc string, second bool, options ...protocols.Option) protocols.Attack {
		return adversary.Own(name, doc, append(options,
			protocols.Option{
				Name: "every", Kind: protocols.OptionDuration, Default: int64(time.Millisecond),
				Min: int64(10 * time.Microsecond), Max: int64(time.Hour), Doc: "time between two messages of a flood",
			},
			protocols.Option{
				Name: "size", Kind: protocols.OptionInt, Default: 9000, Min: 1, Max: 1 << 20,
				Doc: "size of each flood message in bytes",
			},
			protocols.Option{
				Name: "limit", Kind: protocols.OptionInt, Default: 1 << 30, Min: 1, Max: 1 << 40,
				Doc: "total number of flood messages per node",
			},
		), Messages, func(_ *protocols.Config, o protocols.Options) adversary.Behaviour {
			w := &worstAttack{
				isWorstAttack2: second, floodInterval: o.Duration("every"), floodPayload: make([]byte, o.Int("size")),
				floodMessagesLeft: o.Int("limit"),
			}
			if second {
				w.proposeRate, w.stallDuration, w.proposeDuration = o.Int("propose"), o.Duration("stall"), o.Duration("serve")
				w.propagates = o.Bool("propagate")
			} else {
				w.victim = protocols.NodeID(o.Int("victim"))
			}
			return w
		})
	}
	return []protocols.Attack{
		attack("worst-attack-1",
			"against a correct master primary: "+
				"floods its node, propagates no requests, and floods the master instance instead of participating",
			false,
			protocols.Option{
				Name: "victim", Kind: protocols.OptionInt, Min: 0, Max: protocols.MaxReplicas - 1,
				Doc: "node of the master's primary",
			}),
		attack("worst-attack-2",
			"with a colluding master primary: "+
				"throttles proposals, propagates no requests, and floods the backup instances instead of participating",
			true,
			protocols.Option{
				Name: "propose", Kind: protocols.OptionInt, Default: 1000, Min: 1, Max: 1 << 40,
				Doc: "requests per second that it proposes as the master's primary",
			},
			protocols.Option{
				Name: "stall", Kind: protocols.OptionDuration, Max: int64(time.Hour),
				Doc: "length of periodic stalls in which it proposes nothing",
			},
			protocols.Option{
				Name: "serve", Kind: protocols.OptionDuration, Default: int64(time.Second),
				Min: int64(time.Millisecond), Max: int64(time.Hour), Doc: "time between two stalls",
			},
			protocols.Option{
				Name: "propagate", Kind: protocols.OptionBool, Max: 1,
				Doc: "propagate requests nevertheless, which costs the others bandwidth",
			}),
		{
			Name: "unfair-primary", Doc: "as the master's primary: delays one client's requests",
			Options: []protocols.Option{
				{Name: "client", Kind: protocols.OptionInt, Min: 0, Max: 1 << 30, Doc: "index of the targeted client"},
				{
					Name: "by", Kind: protocols.OptionDuration, Default: int64(100 * time.Millisecond), Min: 1,
					Max: int64(time.Hour), Doc: "delay added to each request",
				},
				{
					Name: "after", Kind: protocols.OptionDuration, Max: int64(time.Hour),
					Doc: "time at which the attack starts",
				},
			},
			New: func(c *protocols.Config, o protocols.Options, _ protocols.Group) protocols.Adversary {
				return laneWrapper(func(lane int, n protocols.Node) protocols.Node {
					if lane != laneFirstInstance {
						return n
					}
					return &unfairPrimary{
						Node: n, cfg: c, client: protocols.FirstClient + protocols.NodeID(o.Int("client")),
						delay: o.Duration("by"), startAt: o.Duration("after"),
					}
				})
			},
		},
		{
			Name: "boost", Doc: "as the primary of a backup instance: proposes requests that only it received, so that the instance appears fast",
			New: func(c *protocols.Config, _ protocols.Options, _ protocols.Group) protocols.Adversary {
				return laneWrapper(func(lane int, n protocols.Node) protocols.Node {
					if lane != lanePropagation {
						return n
					}
					return &earlyBackupDispatcher{Node: n, instanceCount: instanceCount(c)}
				})
			},
		},
		withholdBodiesAttack(),
	}
}

// worstAttack is the behaviour of one lane of a Byzantine node in worst-attack-1 or worst-attack-2.
type worstAttack struct {
	adversary.Honest
	isWorstAttack2    bool
	victim            protocols.NodeID
	floodInterval     time.Duration
	floodPayload      []byte
	floodMessagesLeft int

	proposeRate   int            // requests proposed per second
	heldProposals []heldProposal // delayed proposals, oldest first
	nextSendAt    protocols.Time // earliest time at which the next proposal may be sent

	// The primary alternates between proposing for the duration proposeDuration and stalling for the duration
	// stallDuration.
	proposeDuration, stallDuration time.Duration
	propagates                     bool
}

type heldProposal struct {
	env        protocols.Env
	to         protocols.Group
	prePrepare *pbft.PrePrepare
}

const (
	timerArgFlood = iota
	timerArgPropose
	maxHeldProposals = 1 << 10
	maxRateCredit    = 100 * time.Millisecond
)

// floodPath returns the path on which this lane floods other nodes, or false if the lane does not flood.
func (w *worstAttack) floodPath(a *adversary.Actor) (string, bool) {
	lane := a.Env("").Lane()
	switch k := lane - laneFirstInstance; {
	case lane == lanePropagation:
		return "", true
	case k >= 0 && w.isWorstAttack2 == (k > 0):
		return instancePath(k), true
	}
	return "", false
}

// Start implements adversary.Behaviour.
func (w *worstAttack) Start(a *adversary.Actor) {
	if a.Env("") == nil { // RBFT is nested in a composition
		return
	}
	if _, ok := w.floodPath(a); ok {
		a.SetTimer(w.floodInterval, timerArgFlood)
	}
}

// Timeout implements adversary.Behaviour.
func (w *worstAttack) Timeout(a *adversary.Actor, arg uint64) {
	if arg == timerArgPropose {
		w.propose(a)
		return
	}
	path, _ := w.floodPath(a)
	e, ok := a.Env(path).(protocols.Tamper)
	if ok && w.floodMessagesLeft > 0 {
		w.floodMessagesLeft--
		to := protocols.Group{w.victim}
		if w.isWorstAttack2 || path != "" {
			to, _ = a.Split(a.Config().Replicas, a.Outsider)
		}
		all := func(protocols.NodeID) bool { return true }
		junk := []protocols.Request{{Op: w.floodPayload}}
		if path == "" {
			e.MulticastBad(to, &Propagate{Requests: junk}, all)
		} else {
			e.MulticastBad(to, &pbft.Batch{Requests: junk}, all)
		}
	}
	if w.floodMessagesLeft > 0 {
		a.SetTimer(w.floodInterval, timerArgFlood)
	}
}

// Send implements adversary.Behaviour.
func (w *worstAttack) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	k := e.Lane() - laneFirstInstance
	switch p, proposes := m.(*pbft.PrePrepare); {
	case (m.Tag() == TagPropagate || m.Tag() == tagAnnounce) && !w.propagates, k >= 0 && w.isWorstAttack2 == (k > 0):
	case k == 0 && proposes:
		if len(w.heldProposals) < maxHeldProposals {
			w.heldProposals = append(w.heldProposals, heldProposal{e, slices.Clone(to), p})
		}
		if len(w.heldProposals) == 1 {
			w.propose(a)
		}
	default:
		a.Pass(e, to, m)
	}
}

// propose sends as many delayed proposals as the rate limit allows.
func (w *worstAttack) propose(a *adversary.Actor) {
	now := a.Now()
	w.nextSendAt = max(w.nextSendAt, now.Add(-maxRateCredit)) // cap the unused rate that carries over
	cycle := w.proposeDuration + w.stallDuration
	if phase := now.Sub(0) % cycle; phase >= w.proposeDuration {
		w.nextSendAt = max(w.nextSendAt, now.Add(cycle-phase))
	}
	for len(w.heldProposals) > 0 && w.nextSendAt <= now {
		p := w.heldProposals[0]
		w.heldProposals = w.heldProposals[1:]
		a.Pass(p.env, p.to, p.prePrepare)
		w.nextSendAt = w.nextSendAt.Add(time.Duration(len(p.prePrepare.Requests)) * time.Second / time.Duration(w.proposeRate))
	}
	if len(w.heldProposals) > 0 {
		a.SetTimer(w.nextSendAt.Sub(now), timerArgPropose)
	}
}

// laneWrapper is an adversary that wraps the lanes of a node, and so can intercept the messages between them.
type laneWrapper func(lane int, n protocols.Node) protocols.Node

// Env implements protocols.Adversary.
func (laneWrapper) Env(_ int, inner protocols.Env) protocols.Env { return inner }

// Node implements protocols.Adversary.
func (f laneWrapper) Node(lane int, inner protocols.Node) protocols.Node { return f(lane, inner) }

// unfairPrimary wraps the master instance and delays one client's requests on their way to it.
type unfairPrimary struct {
	protocols.Node
	cfg             *protocols.Config
	client          protocols.NodeID
	delay           time.Duration
	startAt         time.Duration
	env             protocols.Env
	delayedRequests []Ident
}

const timerReleaseDelayed uint32 = 0x0550

// Start implements protocols.Node.
func (u *unfairPrimary) Start(env protocols.Env, boot protocols.Boot) {
	u.env, u.delayedRequests = env, nil
	u.Node.Start(env, boot)
}

// Receive implements protocols.Node.
func (u *unfairPrimary) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if d, ok := m.(*dispatchPost); ok && u.cfg.Age(u.env.Now().Sub(0)) >= u.startAt {
		fair := make([]Ident, 0, len(d.idents))
		for _, id := range d.idents {
			if id.Client != u.client {
				fair = append(fair, id)
				continue
			}
			u.delayedRequests = append(u.delayedRequests, id)
			u.env.SetTimer(u.delay, timerReleaseDelayed, 0)
		}
		m = newDispatchPost(fair)
	}
	u.Node.Receive(e, m, v)
}

// Timeout implements protocols.Node.
func (u *unfairPrimary) Timeout(t protocols.Timer) {
	if t.Kind != timerReleaseDelayed {
		u.Node.Timeout(t)
		return
	}
	id := u.delayedRequests[0]
	u.delayedRequests = u.delayedRequests[1:]
	u.Node.Receive(&protocols.Envelope{Local: true, Path: u.env.Path()}, newDispatchPost([]Ident{id}), protocols.Verdicts{})
}

// earlyBackupDispatcher wraps the propagation lane. It dispatches requests to the backup instances early, before they
// have been propagated to any other node.
type earlyBackupDispatcher struct {
	protocols.Node
	instanceCount int
	env           protocols.Env
}

// Start implements protocols.Node.
func (b *earlyBackupDispatcher) Start(env protocols.Env, boot protocols.Boot) {
	b.env = env
	b.Node.Start(env, boot)
}

// Receive implements protocols.Node.
func (b *earlyBackupDispatcher) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if a, ok := m.(*requestPost); ok {
		for k := 1; k < b.instanceCount; k++ {
			b.env.Post(laneFirstInstance+k, newDispatchPost([]Ident{ident(a.request, b.env.Auth())}))
		}
	}
	b.Node.Receive(e, m, v)
}
