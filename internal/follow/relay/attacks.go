// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
	"github.com/edgebft/edgebft/protocols/smr"
)

// ValidatorAttacks returns the attacks of a validator on followers. Each runs on both the replica and its source agent,
// and sends only valid messages. With a nil table, the attacks can be listed but not run.
func ValidatorAttacks(table *protocols.MessageTable) []protocols.Attack {
	type behaviour = adversary.Behaviour
	attack := func(name, doc string, begin func(protocols.Options) behaviour, o ...protocols.Option) protocols.Attack {
		return adversary.Own(name, doc, o, func() *protocols.MessageTable { return table },
			func(_ *protocols.Config, o protocols.Options) behaviour { return begin(o) })
	}
	number := func(name string, value int64, doc string) protocols.Option {
		return protocols.Option{Name: name, Kind: protocols.OptionInt, Default: value, Min: 1, Max: math.MaxInt32, Doc: doc}
	}
	by := protocols.Option{
		Name: "by", Kind: protocols.OptionDuration, Default: int64(90 * time.Millisecond), Min: 1, Max: int64(time.Hour),
		Doc: "how long a message is delayed",
	}
	return []protocols.Attack{
		attack("slow-blocks", "a validator serves blocks late, and one at a time",
			func(o protocols.Options) behaviour {
				return &slowBlocks{delayPerBlock: o.Duration("by"), lastSendAt: map[protocols.NodeID]protocols.Time{}}
			}, by),
		attack("sparse-votes", "a validator sends CERTIFY for only some blocks, and serves none",
			func(o protocols.Options) behaviour { return &sparseVotes{blocksPerVote: o.Int("every")} },
			number("every", 8, "one of this many votes is sent")),
		attack("hide-roster", "a validator alone holds the rosters that it proposes, until their terms have begun",
			func(o protocols.Options) behaviour { return &hideRoster{victimStride: o.Int("every")} },
			number("every", 1, "the roster is hidden from one of this many relays")),
		attack("by-type", "a validator delays, thins out or drops some message types for some recipients",
			func(o protocols.Options) behaviour {
				return &perTypeAttack{
					table: table, planSeed: uint64(o.Int("plan")), attackedPerMille: o.Int("rate"),
					delay: o.Duration("by"), flows: map[flow]*flowRule{},
				}
			}, by, adversary.Rate(300, "message types attacked per 1,000"),
			number("plan", 1, "seed that selects the types, the recipients and the treatment")),
	}
}

// maxDelayedMessages is the maximum number of messages that an attacker holds back. Further messages are dropped.
const maxDelayedMessages = 4096

// delayer is the part of an attack that sends messages late.
type delayer struct {
	adversary.Honest
	lastTimerID  uint64
	delayedSends map[uint64]func()
}

func (d *delayer) sendAfter(a *adversary.Actor, delay time.Duration, send func()) {
	if d.delayedSends == nil {
		d.delayedSends = make(map[uint64]func())
	}
	if len(d.delayedSends) < maxDelayedMessages {
		d.lastTimerID++
		d.delayedSends[d.lastTimerID] = send
		a.SetTimer(delay, d.lastTimerID)
	}
}

func (d *delayer) Timeout(_ *adversary.Actor, id uint64) {
	d.delayedSends[id]()
	delete(d.delayedSends, id)
}

// slowBlocks is an attack that serves blocks more slowly than the ledger grows, but often enough that the recipients do
// not time out.
type slowBlocks struct {
	delayer
	delayPerBlock time.Duration
	lastSendAt    map[protocols.NodeID]protocols.Time // when the last block for each recipient is sent
}

func (s *slowBlocks) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	if blocks, ok := m.(*follow.Blocks); ok && len(blocks.Pieces) > 0 {
		m = &follow.Blocks{ID: blocks.ID, Pieces: blocks.Pieces[:1]}
	} else if m.Tag() != smr.TagBlock {
		a.Pass(e, to, m)
		return
	}
	for _, id := range to {
		s.lastSendAt[id] = max(s.lastSendAt[id], a.Now()).Add(s.delayPerBlock)
		s.sendAfter(a, s.lastSendAt[id].Sub(a.Now()), func() { e.Send(id, m) })
	}
}

// sparseVotes is an attack that sends CERTIFY votes for only some blocks, and serves no blocks. If its votes arrive
// before those of the correct replicas, certificates are completed out of order.
type sparseVotes struct {
	adversary.Honest
	blocksPerVote, voteCount int
}

func (s *sparseVotes) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	switch m.(type) {
	case *smr.Block, *follow.Blocks:
		return
	case *smr.Certify:
		if s.voteCount++; s.voteCount%s.blocksPerVote != 0 {
			return
		}
	}
	a.Pass(e, to, m)
}

// hideRoster is an attack in which the attacker becomes the only holder of a certified roster. It sends its proposal to
// so few agents that their votes are one short of a quorum, and withholds its own vote, which would complete the
// quorum. It reveals the roster only during the roster's term, before the other agents sign their views for the next
// term.
type hideRoster struct {
	delayer
	victimStride int
	term         uint64         // term of the latest roster proposal
	lastViewAt   protocols.Time // when the latest view was sent
	termDuration time.Duration  // measured length of a term: the time between the last two ROSTER-VIEW messages
	hiddenRoster *Certified
}

func (h *hideRoster) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	switch m := m.(type) {
	case *View:
		h.lastViewAt, h.termDuration = a.Now(), a.Now().Sub(h.lastViewAt)
	case *Proposal:
		agents, _ := a.Split(to, a.Outsider)
		h.term, h.hiddenRoster, to = m.Views[0].Term, nil, agents[:max(len(agents)-a.Config().F, 0)]
		h.sendAfter(a, h.termDuration*(TermRounds-viewRound)/TermRounds, func() {
			if h.hiddenRoster != nil {
				a.Pass(e, agents, h.hiddenRoster)
			}
		})
	case *Vote:
		if m.Roster.Term == h.term {
			return
		}
	case *Certified:
		if m.Roster.Term == h.term {
			h.hiddenRoster = m
			return
		}
	case *Pong:
		if m.Roster != nil && m.Roster.Roster.Term == h.term {
			if h.hiddenRoster = m.Roster; int(to[0])%h.victimStride == 0 {
				a.Pass(e, to, &Pong{Sent: m.Sent, Clock: m.Clock})
				return
			}
		}
	}
	a.Pass(e, to, m)
}

// perTypeAttack drops, thins out or delays messages, with a fixed rule for each message type and recipient. It emits an
// event when it first uses a rule, so that a trace shows the rules.
type perTypeAttack struct {
	delayer
	table            *protocols.MessageTable
	planSeed         uint64
	attackedPerMille int
	delay            time.Duration
	flows            map[flow]*flowRule
}

// flow identifies the messages of one type for one recipient.
type flow struct {
	tag protocols.Tag
	to  protocols.NodeID
}

// flowRule lets one in every passInterval messages of a flow through, after the given delay. If passInterval is 0, all
// messages are dropped.
type flowRule struct {
	passInterval, count int
	delay               time.Duration
}

func (b *perTypeAttack) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	prompt, _ := a.Split(to, func(id protocols.NodeID) bool {
		f := flow{m.Tag(), id}
		if b.flows[f] == nil {
			b.flows[f] = b.drawRule(e, f)
		}
		r := b.flows[f]
		if r.count++; r.passInterval == 0 || r.count%r.passInterval != 0 {
			return false
		}
		if r.delay > 0 {
			b.sendAfter(a, r.delay, func() { e.Send(id, m) })
		}
		return r.delay == 0
	})
	a.Pass(e, prompt, m)
}

// drawRule derives the rule for a flow from planSeed. Each attacked message type gets a single treatment, which applies
// either to all recipients or to about half of them.
func (b *perTypeAttack) drawRule(e protocols.Env, f flow) *flowRule {
	r, d := &flowRule{passInterval: 1}, rand.New(rand.NewPCG(b.planSeed, uint64(f.tag)))
	spared := rand.NewPCG(d.Uint64(), uint64(f.to)).Uint64()%2 == 0
	if d.IntN(1000) >= b.attackedPerMille || d.IntN(3) > 0 && spared {
		return r
	}
	var treatment string
	switch d.IntN(3) {
	case 0:
		r.passInterval, treatment = 0, "drops"
	case 1:
		r.passInterval, treatment = 2+d.IntN(7), "thins out"
	default:
		r.delay, treatment = b.delay, "delays"
	}
	name := fmt.Sprintf("type %#x", uint64(f.tag))
	if t := b.table.Lookup(f.tag); t != nil {
		name = t.Name
	}
	e.Emit(protocols.Event{Kind: protocols.EventProtocol, Peer: f.to, Note: treatment + " " + name})
	return r
}
