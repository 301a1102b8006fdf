// SPDX-License-Identifier: Apache-2.0

package roster

import (
	"time"

	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/internal/announce"
	"github.com/edgebft/edgebft/protocols"
)

// Agent is a node that combines a Clerk with a protocol client. It implements protocols.Client: the caller's operations
// run one at a time, and the clerk's operations take priority.
type Agent struct {
	cfg      *Config
	client   protocols.Client
	clerk    *Clerk // nil without a Config
	rootEnv  protocols.Env
	timerEnv protocols.Env // scope of the round timer

	busy         bool // the client has an outstanding operation
	clerkOp      []byte
	clerkOpCount uint64 // number of operations that the clerk has submitted
	queue        []invocation
}

type invocation struct {
	id uint64
	op []byte
}

// clerkOpFlag is set in the ids of the clerk's operations.
const clerkOpFlag = 1 << 63

// timerPath is the Env path of the timer that starts each of the clerk's rounds.
const timerPath = "roster"

var _ protocols.Client = (*Agent)(nil)

// NewAgent returns the agent for one of Config.Clerks. learned, if set, is called with each new epoch. If cfg is nil,
// the agent only wraps the client.
func NewAgent(cfg *Config, inner protocols.Client, learned func(e *pag.Epoch)) *Agent {
	a := &Agent{cfg: cfg, client: inner}
	if cfg != nil {
		a.clerk = NewClerk(cfg, a.submit, learned)
	}
	return a
}

// Epochs returns the recent epochs that the committee has ordered, oldest first. It returns nil without a Config.
func (a *Agent) Epochs() []*pag.Epoch {
	if a.clerk == nil {
		return nil
	}
	return a.clerk.state.Epochs
}

// Convicted returns the nodes against which the agent has verified a verdict. Each entry has the node's first offence,
// except that any other offence replaces Unresponsive.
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
	p := &Petition{Node: a.rootEnv.Self(), Epoch: a.clerk.state.latestEpoch().Number}
	p.Sign(a.clerk.env.Auth())
	a.clerk.OnPetition(p.Node, p)
}

// Start implements protocols.Node.
func (a *Agent) Start(env protocols.Env, boot protocols.Boot) {
	a.rootEnv, a.timerEnv = env, env.Sub(timerPath)
	a.client.Start(&clientEnv{env, a}, boot)
	if a.clerk == nil {
		return
	}
	at := env
	if a.cfg.Path != "" {
		at = env.Sub(a.cfg.Path)
	}
	a.clerk.Start(at)
	a.beginRound()
}

// beginRound runs the clerk's round and sets the timer for the next round.
func (a *Agent) beginRound() {
	g := a.cfg.Gossip
	since := a.rootEnv.Clock().Sub(g.Start)
	if since >= 0 {
		a.clerk.Round(uint64(since / g.Round))
	}
	a.timerEnv.SetTimer(g.Round-(since%g.Round+g.Round)%g.Round, 0, 0)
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
		a.client.Receive(e, m, v)
	}
}

// Timeout implements protocols.Node.
func (a *Agent) Timeout(t protocols.Timer) {
	if t.Path == a.timerEnv.Path() {
		a.beginRound()
	} else {
		a.client.Timeout(t)
	}
}

// Invoke implements protocols.Client.
func (a *Agent) Invoke(id uint64, op []byte) {
	a.queue = append(a.queue, invocation{id, op})
	a.invokeNext()
}

// submit queues an operation of the clerk.
func (a *Agent) submit(op []byte) {
	a.clerkOp = op
	a.invokeNext()
}

func (a *Agent) invokeNext() {
	switch {
	case a.busy:
	case a.clerkOp != nil:
		op := a.clerkOp
		a.busy, a.clerkOp = true, nil
		a.clerkOpCount++
		a.client.Invoke(clerkOpFlag|a.clerkOpCount, op)
	case len(a.queue) > 0:
		next := a.queue[0]
		a.queue = append(a.queue[:0], a.queue[1:]...)
		a.busy = true
		a.client.Invoke(next.id, next.op)
	}
}

// complete passes an operation's result to the clerk or to the caller, and starts the next operation.
func (a *Agent) complete(r protocols.Completion) {
	a.busy = false
	if r.ID == clerkOpFlag|a.clerkOpCount {
		a.clerk.Result(r.Result)
	} else {
		a.rootEnv.Complete(r)
	}
	a.invokeNext()
}

// clientEnv is the wrapped client's Env. It routes completions to the agent.
type clientEnv struct {
	protocols.Env
	agent *Agent
}

// Complete implements protocols.Env.
func (t *clientEnv) Complete(r protocols.Completion) { t.agent.complete(r) }

// Sub implements protocols.Env.
func (t *clientEnv) Sub(label string) protocols.Env { return &clientEnv{t.Env.Sub(label), t.agent} }

// QueueDelay implements protocols.QueueEnv.
func (t *clientEnv) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(t.Env, to)
}
