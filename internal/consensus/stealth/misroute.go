// SPDX-License-Identifier: Apache-2.0

package stealth

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/certroute"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
	"github.com/edgebft/edgebft/protocols/smr"
)

// maxHeldMessages is the maximum number of messages that a misrouter delays. Further messages are dropped.
const maxHeldMessages = 4096

func misrouteAttack() protocols.Attack {
	return newAttack(Misroute, "a replica abuses its roles as distributor, forwarder and collector of block certificates",
		func(o protocols.Options) adversary.Behaviour {
			return &misrouter{
				victims: victimSet(o.Int("victims")), treatment: o.Choice("treatment"), delay: o.Duration("by"),
				takesLeases: o.Bool("leases"), held: make(map[uint64]func()),
			}
		},
		victimsOption(),
		protocols.Option{
			Name: "treatment", Kind: protocols.OptionChoice, Choices: []string{"withhold", "delay", "thin", "forge"},
			Doc: "what victims get of the certificates and forwarded CONFIRMs: none, late ones, a part of each, or false ones",
		},
		durationOption("by", 300*time.Millisecond, "how long a message is delayed"),
		protocols.Option{
			Name: "leases", Kind: protocols.OptionBool,
			Doc: "with each vote, take a lease and ask again for the votes of the recent blocks",
		})
}

// misrouter attacks only what it passes on for other replicas. Its own votes and direct CONFIRMs stay intact, so it
// gives no reason to end the view or instance.
type misrouter struct {
	adversary.Honest
	victims     victimSet // 0 stands for all replicas
	treatment   string
	delay       time.Duration
	takesLeases bool

	recentBlocks []uint64
	held         map[uint64]func()
	lastTimerID  uint64
}

func (r *misrouter) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	if vote, ok := m.(*smr.Certify); ok && r.takesLeases && !vote.Block.IsZero() {
		r.recentBlocks = append(r.recentBlocks[max(len(r.recentBlocks)-31, 0):], vote.Applied)
		e.Multicast(a.Config().Replicas, &certroute.WantVotes{Lease: true, Blocks: slices.Clone(r.recentBlocks)})
	}
	if m.Tag() != certroute.TagCertificate && m.Tag() != certroute.TagForwardedConfirms {
		a.Pass(e, to, m)
		return
	}
	victims, others := a.Split(to, func(id protocols.NodeID) bool {
		return a.Outsider(id) && (r.victims == 0 || r.victims.has(id))
	})
	a.Pass(e, others, m)
	switch r.treatment {
	case "delay":
		r.sendLater(a, func() { a.Pass(e, victims, m) })
	case "thin":
		a.Pass(e, victims, withoutOneSender(a, m))
	case "forge":
		a.Pass(e, victims, forged(a, m))
	}
}

func (r *misrouter) sendLater(a *adversary.Actor, send func()) {
	if len(r.held) < maxHeldMessages {
		r.lastTimerID++
		r.held[r.lastTimerID] = send
		a.SetTimer(r.delay, r.lastTimerID)
	}
}

func (r *misrouter) Timeout(_ *adversary.Actor, id uint64) {
	r.held[id]()
	delete(r.held, id)
}

// withoutOneSender returns a copy of a CERTIFICATE or FORWARDED-CONFIRMS that lacks one vote or CONFIRM.
func withoutOneSender(a *adversary.Actor, m protocols.WireMessage) protocols.WireMessage {
	if c, ok := m.(*certroute.Certificate); ok {
		out, i := *c, a.Rand().IntN(len(c.Votes))
		out.Votes = slices.Concat(c.Votes[:i], c.Votes[i+1:])
		return &out
	}
	out := *m.(*certroute.ForwardedConfirms)
	out.Groups = slices.Clone(out.Groups)
	g := &out.Groups[a.Rand().IntN(len(out.Groups))]
	i := a.Rand().IntN(len(g.Witnesses))
	g.Witnesses = slices.Concat(g.Witnesses[:i], g.Witnesses[i+1:])
	g.MACs = slices.Concat(g.MACs[:i*protocols.MACSize], g.MACs[(i+1)*protocols.MACSize:])
	return &out
}

// forged returns a CERTIFICATE with a repeated vote or another root, or FORWARDED-CONFIRMS for the next position.
func forged(a *adversary.Actor, m protocols.WireMessage) protocols.WireMessage {
	if c, ok := m.(*certroute.Certificate); ok {
		out := *c
		if a.Chance(500) {
			out.Root[0] ^= 1
		} else {
			out.Votes = slices.Repeat(c.Votes[:1], len(c.Votes))
		}
		return &out
	}
	out := *m.(*certroute.ForwardedConfirms)
	out.Groups = slices.Clone(out.Groups)
	for i := range out.Groups {
		out.Groups[i].Position++
	}
	return &out
}
