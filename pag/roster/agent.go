// SPDX-License-Identifier: Apache-2.0

package roster

import (
	"time"

	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/internal/announce"
	"github.com/edgebft/edgebft/protocols"
)

// Agent is a clerk with a client of the protocol, whose node it is. Operations that somebody else
// invokes pass through it, one at a time, behind those of the clerk. It implements protocols.Client.
type Agent struct {
	cfg   *Config
	inner protocols.Client
	clerk *Clerk // nil without a Config
	outer protocols.Env
	timer protocols.Env // where the timer for the rounds belongs

	busy  bool // the client has an operation
	own   []byte
	ours  uint64 // operations of the clerk
	queue []invocation
}

type invocation struct {
	id uint64
	op []byte
}

// ownID marks the operations of the clerk.
const ownID = 1 << 63

// timerPath is the label of the timer.
const timerPath = "roster"

var _ protocols.Client = (*Agent)(nil)

// NewAgent returns one of Config.Clerks. learned is told of each new epoch, and may be nil. Without a
// Config the agent only passes on what the client does.
func NewAgent(cfg *Config, inner protocols.Client, learned func(e *pag.Epoch)) *Agent {
	a := &Agent{cfg: cfg, inner: inner}
	if cfg != nil {
		a.clerk = NewClerk(cfg, a.submit, learned)
	}
	return a
}

// Epochs returns the latest ones that the committee ordered, in their order; nil without a Config.
func (a *Agent) Epochs() []*pag.Epoch {
	if a.clerk == nil {
		return nil
	}
	return a.clerk.state.Epochs
}

// Convicted returns the nodes about which the agent was shown a proof, with the first one about each, or the first
// that tells of more than silence.
func (a *Agent) Convicted() []Barred {
	if a.clerk == nil {
		return nil
	}
	return a.clerk.convicted
}

// Return asks for an epoch in which this agent takes part in the gossip again, after a restart.
func (a *Agent) Return() {
	if a.clerk == nil {
		return
	}
	p := &Petition{Node: a.outer.Self(), Epoch: a.clerk.state.last().Number}
	p.Sign(a.clerk.env.Auth())
	a.clerk.OnPetition(p.Node, p)
}

// Start implements protocols.Node.
func (a *Agent) Start(env protocols.Env, boot protocols.Boot) {
	a.outer, a.timer = env, env.Sub(timerPath)
	a.inner.Start(&tap{env, a}, boot)
	if a.clerk == nil {
		return
	}
	at := env
	if a.cfg.Path != "" {
		at = env.Sub(a.cfg.Path)
	}
	a.clerk.Start(at)
	a.begin()
}

// begin gives the clerk its turn in each round.
func (a *Agent) begin() {
	g := a.cfg.Gossip
	since := a.outer.Clock().Sub(g.Start)
	if since >= 0 {
		a.clerk.Round(uint64(since / g.Round))
	}
	a.timer.SetTimer(g.Round-(since%g.Round+g.Round)%g.Round, 0, 0)
}

// Receive implements protocols.Node.
func (a *Agent) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	switch m := m.(type) {
	case *pag.Verdict:
		if a.clerk != nil {
			a.clerk.OnVerdict(e.From, m)
		}
	case *Petition:
		if a.clerk != nil {
			a.clerk.OnPetition(e.From, m)
		}
	case *announce.Latest:
		if a.clerk != nil {
			a.clerk.sendEpoch(e.From, m.Number)
		}
	default:
		a.inner.Receive(e, m, v)
	}
}

// Timeout implements protocols.Node.
func (a *Agent) Timeout(t protocols.Timer) {
	if t.Path == a.timer.Path() {
		a.begin()
	} else {
		a.inner.Timeout(t)
	}
}

// Invoke implements protocols.Client.
func (a *Agent) Invoke(id uint64, op []byte) {
	a.queue = append(a.queue, invocation{id, op})
	a.pump()
}

// submit is for the clerk.
func (a *Agent) submit(op []byte) {
	a.own = op
	a.pump()
}

func (a *Agent) pump() {
	switch {
	case a.busy:
	case a.own != nil:
		op := a.own
		a.busy, a.own = true, nil
		a.ours++
		a.inner.Invoke(ownID|a.ours, op)
	case len(a.queue) > 0:
		next := a.queue[0]
		a.queue = append(a.queue[:0], a.queue[1:]...)
		a.busy = true
		a.inner.Invoke(next.id, next.op)
	}
}

// complete takes the results of the client.
func (a *Agent) complete(r protocols.Completion) {
	a.busy = false
	if r.ID == ownID|a.ours {
		a.clerk.Result(r.Result)
	} else {
		a.outer.Complete(r)
	}
	a.pump()
}

// tap is the Env of the client: its results pass through the agent.
type tap struct {
	protocols.Env
	a *Agent
}

// Complete implements protocols.Env.
func (t *tap) Complete(r protocols.Completion) { t.a.complete(r) }

// Sub implements protocols.Env.
func (t *tap) Sub(label string) protocols.Env { return &tap{t.Env.Sub(label), t.a} }

// QueueDelay implements protocols.QueueEnv.
func (t *tap) QueueDelay(to protocols.NodeID) time.Duration { return protocols.QueueDelay(t.Env, to) }
