// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"fmt"
	"time"

	"github.com/edgebft/edgebft/pag/internal/announce"
	"github.com/edgebft/edgebft/pag/sethash"
	"github.com/edgebft/edgebft/protocols"
)

// Node is a PAG member or source. A member exchanges updates with its predecessors and successors, and monitors other
// members.
type Node struct {
	verifier

	env  protocols.Env
	self protocols.NodeID

	// round and step identify the step that is running. While the node waits for its timer, they identify the next
	// step.
	round uint64
	step  int
	// inactive is set after a restart, a long pause, a partition or an eviction. The node then does not gossip until an
	// epoch readmits it.
	inactive bool

	rounds        []roundState // ring buffer of recent rounds
	updates       updateStore
	earlyMessages []earlyMessage // messages of the next round, from nodes whose clocks are ahead
	inFlight      []inFlight     // only with Config.Reliable

	lastReceivedAt  protocols.Time // wall-clock time of the last received message
	convictions     convictionTable
	ownStatements   []ownStatement
	announcements   []announcement // epochs that still lack a quorum
	modelledTraffic Traffic        // sent traffic, measured with Config.Sizes
	encodedTraffic  Traffic        // sent traffic, measured by encoded size
	emptyHash       sethash.Hash   // hash of the empty set
}

// New returns a node. Config.Check must have been called.
func New(c *Config) *Node { return &Node{verifier: verifier{Config: c}} }

// stepOffsets holds the start of each step of a round, in thousandths of the round. An unanswered message is
// retransmitted at each step, at most maxResends times. Direct exchanges end at closingStep.
var stepOffsets = [...]int64{0, 150, 250, 350, 450, 550, 650, 750, 850, 950}

const (
	closingStep = 8
	maxResends  = 3
)

// Start implements protocols.Node.
func (n *Node) Start(env protocols.Env, boot protocols.Boot) {
	n.env, n.auth, n.self, n.path = env, env.Auth(), env.Self(), env.Path()
	first, err := n.Plans.Of(n.Genesis)
	if err != nil {
		panic(err) // Check was not called
	}
	n.plans = []*Plan{first}
	n.rounds = make([]roundState, n.retainedRounds())
	n.emptyHash, _ = n.Scheme.Combine() // cannot fail without arguments
	n.updates.byDigest = make(map[protocols.Digest]*storedUpdate)
	n.convictions = newConvictionTable()
	now := env.Clock()
	begun := uint64(0)
	if now > n.Config.Start {
		begun = uint64(now.Sub(n.Config.Start) / n.Round)
	}
	// A node that restarts, or starts after the first round has begun, waits for an epoch to admit it.
	n.inactive = boot.Kind != protocols.Fresh || now > n.Config.Start.Add(time.Duration(first.First)*n.Round)
	n.round, n.step = max(begun, first.First), -1
	if n.inactive {
		n.round, n.step = begun+1, -1
	}
	n.scheduleNextStep()
}

// scheduleNextStep advances to the next step and sets its timer.
func (n *Node) scheduleNextStep() {
	n.step++
	if n.step == len(stepOffsets) {
		n.step = 0
		n.round++
	}
	n.env.SetTimer(n.stepTime(n.round, n.step).Sub(n.env.Clock()), 0, 0)
}

// stepTime returns the wall-clock time at which a step of a round begins.
func (c *Config) stepTime(round uint64, step int) protocols.Time {
	return c.Start.Add(time.Duration(round) * c.Round).Add(c.Round * time.Duration(stepOffsets[step]) / 1000)
}

// Timeout implements protocols.Node: it begins a step.
func (n *Node) Timeout(protocols.Timer) {
	now := n.env.Clock()
	if !n.inactive && now.Sub(n.stepTime(n.round, 0)) > n.Round*maxPauseInTenthsOfRound/10 {
		// The pause was too long, so monitors will state that this node did not answer. Any further report would prove
		// it alive and turn the verdict from Unresponsive into Refusal.
		n.inactive = true
		n.round, n.step = uint64(now.Sub(n.Config.Start)/n.Round)+1, -1
		n.scheduleNextStep()
		return
	}
	// After a short pause, the overdue steps run back to back, and peers have no time to answer between them.
	behind := now.Sub(n.stepTime(n.round, n.step)) > n.Round/10
	switch {
	case n.step == 0:
		n.beginRound()
	case n.inactive || behind:
	case n.step < closingStep:
		n.retransmit()
	}
	if x := n.findRound(n.round); x != nil {
		c := &x.connectivity
		c.reachable = c.reachable || behind
		c.silentForFullRound = c.silentForFullRound || !behind && n.lastReceivedAt != 0 &&
			now.Sub(n.lastReceivedAt) >= n.Round
	}
	if n.step == closingStep && !n.inactive {
		// A partitioned node cannot make up for the messages that it missed. As after a long pause, it sends no report.
		// A report would prove it alive and get it convicted of Refusal.
		if n.inactive = n.isIsolated(); !n.inactive {
			n.closeRound()
		}
	}
	if !n.inactive && !behind {
		n.reviewRounds()
		n.sendStatements()
	}
	n.scheduleNextStep()
}

// maxPauseInTenthsOfRound bounds the pauses that a node can recover from. A node that resumes within this time after
// the start of the interrupted round catches up without being convicted.
const maxPauseInTenthsOfRound = 12

// earlyMessage is a message of a round that has not yet begun at this node.
type earlyMessage struct {
	from    protocols.NodeID
	message protocols.Message
}

// Receive implements protocols.Node.
func (n *Node) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	n.lastReceivedAt = n.env.Clock()
	if !v.All() {
		return // a signature in the message is invalid
	}
	switch m := m.(type) {
	case *Epoch:
		n.onEpoch(e.From, m)
		return
	case *announce.Change:
		n.onEpochChange(e.From, m)
		return
	case *announce.Latest:
		n.requestEpoch(e.From, m.Number)
		return
	case *Verdict:
		n.onVerdict(e.From, m)
		return
	}
	if n.inactive {
		return
	}
	if roundOf(m) == n.round+1 {
		switch m.(type) {
		case *KeyRequest, *Ack, *Receipt, *Lift: // the other types are replies, so they cannot arrive early
			if len(n.earlyMessages) < maxEarlyMessages {
				n.earlyMessages = append(n.earlyMessages, earlyMessage{e.From, m})
			}
		}
		return
	}
	n.dispatch(e.From, m)
}

// maxEarlyMessages bounds the messages that wait for the next round to begin.
const maxEarlyMessages = 1024

// dispatch calls the handler for a message of the current or an earlier round. from is authenticated only for message
// types that carry a MAC.
func (n *Node) dispatch(from protocols.NodeID, m protocols.Message) {
	switch m.(type) {
	case *KeyRequest, *KeyResponse, *Serve: // valid only in their own round; late exchanges go through monitors
		if r := roundOf(m); r < n.round {
			n.env.Emit(protocols.Event{
				Kind: protocols.EventProtocol, Peer: from,
				Note: fmt.Sprintf("it sends again what belongs to round %d", r),
			})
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

func (n *Node) send(to protocols.NodeID, m protocols.WireMessage) {
	if n.Reliable && n.suppresses(to, m) {
		return
	}
	if n.Sizes != nil {
		n.modelledTraffic.addModelledSize(n, m, 1)
	}
	if n.Metered {
		n.encodedTraffic.addEncodedSize(n, m, 1)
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
			n.modelledTraffic.addModelledSize(n, m, copies)
		}
		if n.Metered {
			n.encodedTraffic.addEncodedSize(n, m, copies)
		}
	}
	n.env.Multicast(to, m)
}
