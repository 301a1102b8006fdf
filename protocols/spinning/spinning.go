// SPDX-License-Identifier: Apache-2.0

// Package spinning implements Spinning: Veronese, Correia, Bessani, Lung, "Spin One's Wheels? Byzantine Fault Tolerance
// with a Spinning Primary", SRDS 2009. It is PBFT whose primary changes with every batch, without extra messages.
// [Protocol] returns the registry entry.
//
// # The paper's steps
//
//	PRE-PREPARE, PREPARE, COMMIT     package phases
//	the next primary                 Orderer.Leader, Apply
//	S_timeout, MERGE                 package phases; option round_timeout
//	the blacklist                    Orderer.Apply
//
// # Decisions
//
//  1. Votes and requests are signed, whereas the paper uses MACs: see package phases. This lowers the peak throughput,
//     but not the throughput under a slow primary.
//  2. The blacklist is derived only from decided values; otherwise replicas would disagree on the primary. A value
//     records the primaries that were skipped before it was proposed. A primary is not blacklisted if a MERGE carries
//     its value over to a later round.
//  3. The blacklist holds the last f skipped primaries. A replica is removed from the blacklist only when a newer entry
//     displaces it.
package spinning

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
	"github.com/edgebft/edgebft/protocols/internal/phases"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Protocol registers Spinning.
func Protocol() protocols.Entry {
	e := kit.Spec{
		Name:       "spinning",
		Doc:        "three-phase consensus with a new primary for every batch and a blacklist of slow primaries",
		Paper:      "Veronese, Correia, Bessani, Lung: Spin One's Wheels? Byzantine Fault Tolerance with a Spinning Primary, SRDS 2009",
		TimeoutDoc: "S_timeout: timeout for a batch, after which its primary is skipped; doubles until a batch is decided",
		Messages:   phases.MessageTypes("MERGE"),
		New:        newProtocol,
	}.Entry()
	e.Attacks = []protocols.Attack{
		adversary.Own("slow-primary", "delays each of its proposals by a little less than S_timeout, and so is never blacklisted",
			[]protocols.Option{{Name: "share", Kind: protocols.OptionInt, Default: 90, Min: 1, Max: 100, Doc: "delay in percent of round_timeout"}}, e.Messages,
			func(c *protocols.Config, o protocols.Options) adversary.Behaviour {
				return &phases.Dawdler{Delay: func() time.Duration { return c.Options.Duration("round_timeout") / 100 * time.Duration(o.Int("share")) }}
			}),
		adversary.Own("traitor", "proposes two batches in one view, joins every vote, and omits its prepared proposals from MERGE",
			[]protocols.Option{adversary.Rate(600, "attacks per 1,000 opportunities")}, e.Messages,
			func(_ *protocols.Config, o protocols.Options) adversary.Behaviour {
				return &phases.Traitor{Rate: o.Int("rate")}
			}),
	}
	e.Observers = phases.Observers
	return e
}

// Orderer orders requests with Spinning; it does not execute them. See the package comment.
type Orderer struct {
	phases.Engine
	kit           *kit.Replica
	view          uint64          // the view of round 0 of the current slot
	nextCandidate int             // the first candidate for primary in round 0 of the current slot
	blacklist     protocols.Group // oldest first
	primaryOrder  protocols.Group // the replicas that are not blacklisted, starting at nextCandidate
}

var (
	_ smr.Orderer  = (*Orderer)(nil)
	_ phases.Rules = (*Orderer)(nil)
)

func newProtocol(r *kit.Replica) kit.Protocol {
	o := &Orderer{kit: r}
	p := phases.New(r, &o.Engine, o)
	o.NoteMax = 8 + 2*(r.F+1)
	o.updatePrimaryOrder()
	return p
}

func newOrderer(c *protocols.Config) *Orderer { return phases.NewOrderer[*Orderer](c, newProtocol) }

// updatePrimaryOrder recomputes the order in which the eligible replicas become primary.
func (o *Orderer) updatePrimaryOrder() {
	o.primaryOrder = slices.DeleteFunc(slices.Concat(o.Replicas[o.nextCandidate:], o.Replicas[:o.nextCandidate]), func(id protocols.NodeID) bool {
		return slices.Contains(o.blacklist, id)
	})
}

// Leader implements phases.Rules.
func (o *Orderer) Leader(round uint64) protocols.NodeID {
	return o.primaryOrder[round%uint64(len(o.primaryOrder))]
}

// ViewOf implements phases.Rules.
func (o *Orderer) ViewOf(round uint64) uint64 { return o.view + round }

// Due implements phases.Rules.
func (o *Orderer) Due() bool { return o.kit.Backlog() > 0 }

// Make implements phases.Rules.
func (o *Orderer) Make(needed bool) (whole, sent phases.Value, ok bool) {
	v := phases.Value{Requests: o.kit.NextBatch(nil)}
	return v, v, needed || len(v.Requests) > 0
}

// Judge implements phases.Rules.
func (o *Orderer) Judge(v *phases.Value) phases.Verdict {
	if len(v.Extra) > 0 || !o.kit.WellFormed(v.Requests) || !o.kit.Authentic(v.Requests) {
		return phases.Bad
	}
	return phases.Good
}

// Apply implements phases.Rules. It blacklists the primaries that were skipped before the value was proposed. The
// replica after the proposer is the next candidate for primary.
func (o *Orderer) Apply(v *phases.Value) {
	for round := v.Round - min(v.Round, uint64(o.F)); round < v.Round; round++ {
		o.blacklist = append(o.blacklist, o.Leader(round))
	}
	o.blacklist = o.blacklist[max(len(o.blacklist)-o.F, 0):]
	o.view, o.nextCandidate = o.view+v.Round+1, int(o.Leader(v.Round)+1)%o.N
	o.updatePrimaryOrder()
}

// Save implements phases.Rules.
func (o *Orderer) Save() []byte {
	note := binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint64(nil, o.view), uint16(o.nextCandidate))
	for _, id := range o.blacklist {
		note = binary.BigEndian.AppendUint16(note, uint16(id))
	}
	return note
}

// Load implements phases.Rules.
func (o *Orderer) Load(note []byte) {
	o.view, o.nextCandidate, o.blacklist = binary.BigEndian.Uint64(note), int(binary.BigEndian.Uint16(note[8:])), nil
	for id := range slices.Chunk(note[10:], 2) {
		o.blacklist = append(o.blacklist, protocols.NodeID(binary.BigEndian.Uint16(id)))
	}
	o.updatePrimaryOrder()
}

// Act implements phases.Rules; Spinning has no additional rules.
func (*Orderer) Act() {}

// Active implements phases.Rules.
func (*Orderer) Active() bool { return false }

// Assist implements phases.Rules.
func (*Orderer) Assist(protocols.NodeID, *slots.Status) {}

// Period implements phases.Rules.
func (*Orderer) Period() {}
