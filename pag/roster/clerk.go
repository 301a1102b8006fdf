// SPDX-License-Identifier: Apache-2.0

package roster

import (
	"slices"

	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
)

// Clerk submits verdicts and petitions to the ledger, and announces the resulting epochs. It runs in a replica's agent,
// which calls its methods and submits its operations one at a time through a protocol client.
type Clerk struct {
	cfg *Config
	env protocols.Env // scoped to Config.Path
	// submit invokes an operation, whose result is given to Result.
	submit func(op []byte)
	// onEpoch, if set, is called with each new epoch.
	onEpoch func(e *pag.Epoch)

	// state holds a local copy of the ledger's epochs. Only its Epochs field is used.
	state          State
	queue          submissionQueue
	ignoredSenders map[protocols.NodeID]struct{}
	convicted      []Barred // one entry per node with a verified verdict
	round          uint64
	busy           bool // an operation is outstanding
	changePending  bool // a membership change is waiting for the clerks to report their rounds
	announcement   announcement
	answeredNodes  map[protocols.NodeID]bool // nodes that were sent an epoch in this round
}

// submissionQueue holds verdicts and petitions until the ledger has ordered them. The outstanding operation always
// carries a prefix of each list.
type submissionQueue struct {
	verdicts  []*pag.Verdict
	petitions []*Petition

	// The outstanding operation carries this many entries from the front of verdicts and of petitions.
	submittedVerdicts, submittedPetitions int
}

// copyInto copies as many queued verdicts and petitions into m as one operation can carry.
func (q *submissionQueue) copyInto(m *Minutes) {
	size := 0
	for _, v := range q.verdicts {
		if size += v.Msgsize(); size > maxVerdictBytes || len(m.Verdicts) == MaxVerdicts {
			break
		}
		m.Verdicts = append(m.Verdicts, *v)
	}
	for _, p := range q.petitions[:min(len(q.petitions), MaxPetitions)] {
		m.Petitions = append(m.Petitions, *p)
	}
	q.submittedVerdicts, q.submittedPetitions = len(m.Verdicts), len(m.Petitions)
}

// dropSubmitted removes the verdicts and petitions that the last call to copyInto put into an operation.
func (q *submissionQueue) dropSubmitted() {
	q.verdicts = slices.Delete(q.verdicts, 0, q.submittedVerdicts)
	q.petitions = slices.Delete(q.petitions, 0, q.submittedPetitions)
}

// Bounds of the clerk's queues. Excess verdicts and petitions are dropped, because nodes send them again.
const (
	maxQueueLength = 1 << 12
	// maxVerdictBytes bounds the total size of the verdicts in one operation.
	maxVerdictBytes = protocols.MaxOperation - 1<<16
)

// roundsBetweenIdlePolls is the interval at which an idle clerk submits an empty operation, to obtain the epochs that
// other clerks' operations have created.
const roundsBetweenIdlePolls = 8

// NewClerk returns the clerk of an agent.
func NewClerk(cfg *Config, submit func(op []byte), learned func(e *pag.Epoch)) *Clerk {
	return &Clerk{
		cfg: cfg, submit: submit, onEpoch: learned, ignoredSenders: make(map[protocols.NodeID]struct{}),
		state: State{Epochs: []*pag.Epoch{cfg.Gossip.Genesis}}, answeredNodes: make(map[protocols.NodeID]bool),
	}
}

// Start gives the clerk the Env of the agent at Config.Path.
func (c *Clerk) Start(env protocols.Env) { c.env = env }

// OnVerdict verifies a monitor's verdict and queues it. Verification is expensive, so after an invalid verdict the
// clerk ignores that sender's verdicts until the next epoch.
func (c *Clerk) OnVerdict(from protocols.NodeID, v *pag.Verdict) {
	_, ignored := c.ignoredSenders[from]
	unresponsive := v.Kind == pag.Unresponsive
	if ignored || len(c.queue.verdicts) == maxQueueLength || unresponsive && !c.state.verdictIsCurrent(v) ||
		c.isBarred(v.Accused) ||
		slices.ContainsFunc(c.queue.verdicts, func(o *pag.Verdict) bool {
			return o.Accused == v.Accused && (unresponsive || o.Kind != pag.Unresponsive)
		}) {
		return
	}
	if err := pag.Prove(c.cfg.Gossip, c.state.Epochs, c.env.Auth(), c.cfg.Path, v); err != nil {
		if c.state.isMemberOrSource(from) {
			c.ignoredSenders[from] = struct{}{}
		}
		return
	}
	if size := v.Msgsize(); size > maxVerdictBytes {
		c.env.Emit(protocols.Event{
			Kind: protocols.EventProtocol, Peer: v.Accused, Note: "a proof that is too large to be ordered",
		})
		return
	}
	if i := slices.IndexFunc(c.convicted, func(b Barred) bool { return b.Node == v.Accused }); i < 0 {
		c.convicted = append(c.convicted, Barred{v.Accused, v.Kind, v.Round})
	} else if !unresponsive {
		c.convicted[i] = Barred{v.Accused, v.Kind, v.Round} // the worse offence replaces Unresponsive
	}
	c.queue.verdicts = append(c.queue.verdicts, v)
}

// isBarred reports whether the clerk has verified an offence other than Unresponsive against a node.
func (c *Clerk) isBarred(id protocols.NodeID) bool {
	return slices.ContainsFunc(c.convicted, func(b Barred) bool {
		return b.Node == id && b.Offence != pag.Unresponsive
	})
}

// OnPetition handles PETITION. If the petition names an outdated epoch, the clerk replies with the current epoch, and
// the node retries.
func (c *Clerk) OnPetition(from protocols.NodeID, p *Petition) {
	if p.Node != from || c.isBarred(from) {
		return
	}
	if p.Epoch != c.state.latestEpoch().Number {
		c.sendEpoch(from, p.Epoch)
		return
	}
	if c.state.petitionApplies(p) && len(c.queue.petitions) < maxQueueLength &&
		!slices.ContainsFunc(c.queue.petitions, func(o *Petition) bool { return o.Node == p.Node }) {
		c.queue.petitions = append(c.queue.petitions, p)
	}
}

// Round begins a round. The clerk submits its queued verdicts and petitions, and reminds the members of an upcoming
// epoch.
func (c *Clerk) Round(round uint64) {
	c.round = round
	c.sendEpochReminder()
	due := len(c.queue.verdicts)+len(c.queue.petitions) > 0 || c.changePending ||
		(round+uint64(c.cfg.Clerks.Index(c.env.Self())))%roundsBetweenIdlePolls == 0
	if c.busy || !due {
		return
	}
	m := &Minutes{Clerk: c.env.Self(), Round: round, Known: c.state.latestEpoch().Number}
	c.queue.copyInto(m)
	c.busy = true
	c.submit(m.Operation(c.env.Auth()))
}

// Result handles the result of the clerk's outstanding operation.
func (c *Clerk) Result(result []byte) {
	c.busy = false
	d, err := DecodeDecision(result)
	if err != nil {
		c.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Note: err.Error()})
		return
	}
	c.queue.dropSubmitted()
	c.changePending = d.Pending
	for _, e := range d.Epochs {
		previous := c.state.latestEpoch()
		if e.Number != previous.Number+1 {
			previous, c.state.Epochs = nil, nil // the clerk missed epochs that the ledger no longer retains
		}
		c.state.Epochs = append(c.state.Epochs[max(len(c.state.Epochs)-retainedEpochs+1, 0):], e)
		c.announce(previous, e)
		clear(c.ignoredSenders)
		if c.onEpoch != nil {
			c.onEpoch(e)
		}
	}
	if len(d.Epochs) > 0 {
		c.queue.verdicts = slices.DeleteFunc(c.queue.verdicts, func(v *pag.Verdict) bool {
			return v.Kind == pag.Unresponsive && !c.state.verdictIsCurrent(v)
		})
	}
}
