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
				return &slowBlocks{by: o.Duration("by"), due: map[protocols.NodeID]protocols.Time{}}
			}, by),
		attack("sparse-votes", "a validator sends CERTIFY for only some blocks, and serves none",
			func(o protocols.Options) behaviour { return &sparseVotes{every: o.Int("every")} },
			number("every", 8, "one of this many votes is sent")),
		attack("hide-roster", "a validator alone holds the rosters that it proposes, until their terms have begun",
			func(o protocols.Options) behaviour { return &hideRoster{every: o.Int("every")} },
			number("every", 1, "the roster is hidden from one of this many relays")),
		attack("by-type", "a validator delays, thins out or drops some message types for some recipients",
			func(o protocols.Options) behaviour {
				return &byType{
					table: table, plan: uint64(o.Int("plan")), rate: o.Int("rate"), by: o.Duration("by"), flows: map[flow]*rule{},
				}
			}, by, adversary.Rate(300, "message types attacked per 1,000"),
			number("plan", 1, "seed that selects the types, the recipients and the treatment")),
	}
}

// maxDelayed bounds the messages that an attacker delays; it drops further ones.
const maxDelayed = 4096

// delayer is the part of an attack that sends messages late.
type delayer struct {
	adversary.Honest
	last    uint64
	delayed map[uint64]func()
}

func (d *delayer) after(a *adversary.Actor, delay time.Duration, send func()) {
	if d.delayed == nil {
		d.delayed = make(map[uint64]func())
	}
	if len(d.delayed) < maxDelayed {
		d.last++
		d.delayed[d.last] = send
		a.SetTimer(delay, d.last)
	}
}

func (d *delayer) Timeout(_ *adversary.Actor, id uint64) {
	d.delayed[id]()
	delete(d.delayed, id)
}

// slowBlocks keeps its readers supplied, so that they do not time out, but at a lower rate than the ledger's.
type slowBlocks struct {
	delayer
	by  time.Duration
	due map[protocols.NodeID]protocols.Time // when the last block for each recipient is sent
}

func (s *slowBlocks) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	if blocks, ok := m.(*follow.Blocks); ok && len(blocks.Pieces) > 0 {
		m = &follow.Blocks{ID: blocks.ID, Pieces: blocks.Pieces[:1]}
	} else if m.Tag() != smr.TagBlock {
		a.Pass(e, to, m)
		return
	}
	for _, id := range to {
		s.due[id] = max(s.due[id], a.Now()).Add(s.by)
		s.after(a, s.due[id].Sub(a.Now()), func() { e.Send(id, m) })
	}
}

// sparseVotes completes certificates out of order if its votes arrive before those of the correct replicas.
type sparseVotes struct {
	adversary.Honest
	every, votes int
}

func (s *sparseVotes) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	switch m.(type) {
	case *smr.Block, *follow.Blocks:
		return
	case *smr.Certify:
		if s.votes++; s.votes%s.every != 0 {
			return
		}
	}
	a.Pass(e, to, m)
}

// hideRoster sends its proposal to one agent fewer than a quorum and withholds its own vote, so only it holds the
// certified roster. The other agents receive that roster during its term, before they sign their views for the next
// term.
type hideRoster struct {
	delayer
	every    int
	term     uint64         // of the latest proposal
	lastView protocols.Time // when the latest view was sent
	termTime time.Duration  // between the last two views
	hidden   *Certified
}

func (h *hideRoster) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	switch m := m.(type) {
	case *View:
		h.lastView, h.termTime = a.Now(), a.Now().Sub(h.lastView)
	case *Proposal:
		agents, _ := a.Split(to, a.Outsider)
		h.term, h.hidden, to = m.Views[0].Term, nil, agents[:max(len(agents)-a.Config().F, 0)]
		h.after(a, h.termTime*(TermRounds-viewRound)/TermRounds, func() {
			if h.hidden != nil {
				a.Pass(e, agents, h.hidden)
			}
		})
	case *Vote:
		if m.Roster.Term == h.term {
			return
		}
	case *Certified:
		if m.Roster.Term == h.term {
			h.hidden = m
			return
		}
	case *Pong:
		if m.Roster != nil && m.Roster.Roster.Term == h.term {
			if h.hidden = m.Roster; int(to[0])%h.every == 0 {
				a.Pass(e, to, &Pong{Sent: m.Sent, Clock: m.Clock})
				return
			}
		}
	}
	a.Pass(e, to, m)
}

// byType applies a fixed rule to each flow. It emits each rule at its first use, so a trace shows the plan.
type byType struct {
	delayer
	table *protocols.MessageTable
	plan  uint64
	rate  int
	by    time.Duration
	flows map[flow]*rule
}

// flow identifies the messages of one type for one recipient.
type flow struct {
	tag protocols.Tag
	to  protocols.NodeID
}

// rule delays the messages of a flow, and passes only each n-th, where n is every. If every is 0, it drops all.
type rule struct {
	every, count int
	delay        time.Duration
}

func (b *byType) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	prompt, _ := a.Split(to, func(id protocols.NodeID) bool {
		f := flow{m.Tag(), id}
		if b.flows[f] == nil {
			b.flows[f] = b.draw(e, f)
		}
		r := b.flows[f]
		if r.count++; r.every == 0 || r.count%r.every != 0 {
			return false
		}
		if r.delay > 0 {
			b.after(a, r.delay, func() { e.Send(id, m) })
		}
		return r.delay == 0
	})
	a.Pass(e, prompt, m)
}

// draw returns the rule of a flow. An attacked type is treated in one way, for all recipients or for about half.
func (b *byType) draw(e protocols.Env, f flow) *rule {
	r, d := &rule{every: 1}, rand.New(rand.NewPCG(b.plan, uint64(f.tag)))
	spared := rand.NewPCG(d.Uint64(), uint64(f.to)).Uint64()%2 == 0
	if d.IntN(1000) >= b.rate || d.IntN(3) > 0 && spared {
		return r
	}
	var treatment string
	switch d.IntN(3) {
	case 0:
		r.every, treatment = 0, "drops"
	case 1:
		r.every, treatment = 2+d.IntN(7), "thins out"
	default:
		r.delay, treatment = b.by, "delays"
	}
	name := fmt.Sprintf("type %#x", uint64(f.tag))
	if t := b.table.Lookup(f.tag); t != nil {
		name = t.Name
	}
	e.Emit(protocols.Event{Kind: protocols.EventProtocol, Peer: f.to, Note: treatment + " " + name})
	return r
}
