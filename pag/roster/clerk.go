// SPDX-License-Identifier: Apache-2.0

package roster

import (
	"slices"

	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
)

// Clerk is the part of an agent beside a replica that has the ledger order verdicts and petitions,
// and announces the epochs that follow. The agent that embeds it calls its methods, and submits operations
// through a client of the protocol, one at a time.
type Clerk struct {
	cfg *Config
	env protocols.Env // at Config.Path
	// submit invokes an operation, whose result is given to Result.
	submit func(op []byte)
	// learned is told of each new epoch.
	learned func(e *pag.Epoch)

	state     State // as far as this clerk knows: the epochs, and who was ordered to leave
	verdicts  []*pag.Verdict
	petitions []*Petition
	sent      int // verdicts in the open operation
	asked     int // petitions in it
	ignored   map[protocols.NodeID]struct{}
	convicted []Barred // of whom there was a proof, each once
	round     uint64
	busy      bool
	pending   bool
	news      news
	answered  map[protocols.NodeID]bool // nodes that were sent an epoch in this round
}

// Bounds of what waits to be submitted; what exceeds them is dropped, since it comes again.
const (
	maxWaiting = 1 << 12
	// maxBytes bounds the verdicts in one operation.
	maxBytes = protocols.MaxOperation - 1<<16
)

// idle is after how many rounds a clerk that has nothing to tell asks for news. So each of them learns
// of epochs that others brought about.
const idle = 8

// NewClerk returns the clerk of an agent.
func NewClerk(cfg *Config, submit func(op []byte), learned func(e *pag.Epoch)) *Clerk {
	return &Clerk{
		cfg: cfg, submit: submit, learned: learned, ignored: make(map[protocols.NodeID]struct{}),
		state: State{Epochs: []*pag.Epoch{cfg.Gossip.Genesis}}, answered: make(map[protocols.NodeID]bool),
	}
}

// Start gives the clerk the Env of the agent at Config.Path.
func (c *Clerk) Start(env protocols.Env) { c.env = env }

// OnVerdict takes the verdict of a monitor. To check one takes time, so a node that sends one which
// proves nothing is not listened to any more.
func (c *Clerk) OnVerdict(from protocols.NodeID, v *pag.Verdict) {
	_, babbler := c.ignored[from]
	harmless := v.Kind == pag.Unresponsive
	if babbler || len(c.verdicts) == maxWaiting || harmless && !c.state.lives(v) || c.guilty(v.Accused) ||
		slices.ContainsFunc(c.verdicts, func(o *pag.Verdict) bool { return o.Accused == v.Accused && (harmless || o.Kind != pag.Unresponsive) }) {
		return
	}
	if err := pag.Prove(c.cfg.Gossip, c.state.Epochs, c.env.Auth(), c.cfg.Path, v); err != nil {
		if c.state.has(from) {
			c.ignored[from] = struct{}{}
		}
		return
	}
	if size := v.Msgsize(); size > maxBytes {
		c.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Peer: v.Accused, Note: "a proof that is too large to be ordered"})
		return
	}
	if i := slices.IndexFunc(c.convicted, func(b Barred) bool { return b.Node == v.Accused }); i < 0 {
		c.convicted = append(c.convicted, Barred{v.Accused, v.Kind, v.Round})
	} else if !harmless {
		c.convicted[i] = Barred{v.Accused, v.Kind, v.Round} // until now it had only been silent
	}
	c.verdicts = append(c.verdicts, v)
}

// guilty reports whether there was a proof that a node did worse than to be silent.
func (c *Clerk) guilty(id protocols.NodeID) bool {
	return slices.ContainsFunc(c.convicted, func(b Barred) bool { return b.Node == id && b.Offence != pag.Unresponsive })
}

// OnPetition handles PETITION. A node that does not know the present epoch is told of it, and asks
// again.
func (c *Clerk) OnPetition(from protocols.NodeID, p *Petition) {
	if p.Node != from || c.guilty(from) {
		return
	}
	if p.Epoch != c.state.last().Number {
		c.sendEpoch(from, p.Epoch)
		return
	}
	if c.state.wanted(p) && len(c.petitions) < maxWaiting && !slices.ContainsFunc(c.petitions, func(o *Petition) bool { return o.Node == p.Node }) {
		c.petitions = append(c.petitions, p)
	}
}

// Round begins a round: the clerk submits what it has, and reminds the members of a coming epoch.
func (c *Clerk) Round(round uint64) {
	c.round = round
	c.remind()
	due := len(c.verdicts)+len(c.petitions) > 0 || c.pending || (round+uint64(c.cfg.Clerks.Index(c.env.Self())))%idle == 0
	if c.busy || !due {
		return
	}
	m := &Minutes{Clerk: c.env.Self(), Round: round, Known: c.state.last().Number}
	size := 0
	for _, v := range c.verdicts {
		if size += v.Msgsize(); size > maxBytes || len(m.Verdicts) == MaxVerdicts {
			break
		}
		m.Verdicts = append(m.Verdicts, *v)
	}
	for _, p := range c.petitions[:min(len(c.petitions), MaxPetitions)] {
		m.Petitions = append(m.Petitions, *p)
	}
	c.busy, c.sent, c.asked = true, len(m.Verdicts), len(m.Petitions)
	c.submit(m.Operation(c.env.Auth()))
}

// Result takes that of the operation.
func (c *Clerk) Result(result []byte) {
	c.busy = false
	d, err := DecodeDecision(result)
	if err != nil {
		c.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Note: err.Error()})
		return
	}
	c.verdicts, c.petitions = slices.Delete(c.verdicts, 0, c.sent), slices.Delete(c.petitions, 0, c.asked)
	c.pending = d.Pending
	for _, e := range d.Epochs {
		previous := c.state.last()
		if e.Number != previous.Number+1 {
			previous, c.state.Epochs = nil, nil // it was away for long
		}
		c.state.Epochs = append(c.state.Epochs[max(len(c.state.Epochs)-keptEpochs+1, 0):], e)
		c.announce(previous, e)
		clear(c.ignored)
		if c.learned != nil {
			c.learned(e)
		}
	}
	if len(d.Epochs) > 0 {
		c.verdicts = slices.DeleteFunc(c.verdicts, func(v *pag.Verdict) bool { return v.Kind == pag.Unresponsive && !c.state.lives(v) })
	}
}
