// SPDX-License-Identifier: Apache-2.0

package adversary

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/mutation"
	"github.com/edgebft/edgebft/protocols"
)

func alterOptions() []protocols.Option {
	return []protocols.Option{
		{
			Name: "plan", Kind: protocols.OptionInt, Default: 1, Min: 0, Max: math.MaxInt32,
			Doc: "seed that selects the message types, fields, values and victims",
		},
		{Name: "altered", Kind: protocols.OptionInt, Default: 500, Min: 0, Max: 1000, Doc: "message types that are altered, per 1,000"},
		{Name: "withheld", Kind: protocols.OptionInt, Default: 100, Min: 0, Max: 1000, Doc: "message types that are withheld, per 1,000"},
		classOption(0),
	}
}

// maxExtraMessages bounds the messages of one type that the attack "alter" sends in addition to the node's own. Without
// a bound, answers to its copies could multiply without end.
const maxExtraMessages = 256

// maxByzantineDeliveries bounds the messages of one type that the attack "alter" changes for Byzantine nodes with
// another plan. Two such nodes could otherwise turn each other's answers into requests without end.
const maxByzantineDeliveries = 256

// alterAttack treats each message type in its own, fixed way. An attack that mutates all messages at random stops the
// protocol early, and its rare messages then never occur. Colluding nodes share the plan, so their mutants match.
type alterAttack struct {
	mutating
	plan                              uint64
	alteredPermille, withheldPermille int
	class                             string
	tactics                           map[protocols.Tag]*tactic
}

// tactic is the treatment of one message type.
type tactic struct {
	// mutants is the number of mutants that are sent for each attacked message.
	mutants int
	// keepsOriginal sends the original to the victims too, after the mutants.
	keepsOriginal bool
	// varies draws a new mutation for each message.
	varies bool
	seed   uint64
	// victims is a bit set, indexed by the node ID modulo 64.
	victims uint64
	// The attack skips the first "spared" messages, and then attacks one in "period".
	spared, period int

	sent, extra, byzantineDeliveries int
}

// isVictim reports whether the tactic applies to a message for the given node.
func (t *tactic) isVictim(l *lane, id protocols.NodeID) bool {
	if l.isByzantine(id) && t.byzantineDeliveries >= maxByzantineDeliveries {
		return false
	}
	return l.isOutsider(id) && t.victims>>(uint64(id)%64)&1 == 1
}

func newAlter(_ *protocols.Config, o protocols.Options) func() attacker {
	a := alterAttack{plan: uint64(o.Int("plan")), alteredPermille: o.Int("altered"), withheldPermille: o.Int("withheld"), class: o.Choice("class")}
	return func() attacker {
		own := a
		own.tactics = make(map[protocols.Tag]*tactic)
		return &own
	}
}

// drawTactic returns the plan's tactic for a message type. Lowering the options "altered" and "withheld" only removes
// tactics, which lets a schedule shrink.
func (a *alterAttack) drawTactic(tag protocols.Tag) *tactic {
	r := rand.New(rand.NewPCG(a.plan, uint64(tag)))
	alters, withholds := r.IntN(1000) < a.alteredPermille, r.IntN(1000) < a.withheldPermille
	t := &tactic{
		mutants: pickRandom([]int{1, 1, 1, 4}, r), keepsOriginal: r.IntN(3) == 0, varies: r.IntN(2) == 0, seed: r.Uint64(),
		victims: pickRandom([]uint64{math.MaxUint64, math.MaxUint64, r.Uint64()}, r),
		spared:  pickRandom([]int{0, 0, 0, r.IntN(8)}, r), period: pickRandom([]int{1, 1, 1, 3}, r),
	}
	switch {
	case withholds:
		t.mutants, t.keepsOriginal = 0, false
	case !alters:
		t.victims = 0
	}
	return t
}

func (a *alterAttack) send(l *lane, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	t := a.tactics[m.Tag()]
	if t == nil {
		t = a.drawTactic(m.Tag())
		a.tactics[m.Tag()] = t
	}
	number := t.sent - t.spared
	t.sent++
	if t.victims == 0 || !l.inClass(a.class, m) || number < 0 || number%t.period != 0 {
		sendUnchanged(e, to, m)
		return
	}
	victims, others := l.split(to, func(id protocols.NodeID) bool { return t.isVictim(l, id) })
	sendUnchanged(e, others, m)
	if t.mutants == 0 || len(victims) == 0 {
		return
	}
	if slices.ContainsFunc(victims, l.isByzantine) {
		t.byzantineDeliveries++
	}
	sendAltered := func(seed uint64) {
		sendUnchanged(e, victims, cmp.Or(l.mutator.Mutate(l.original(e, victims, m), mutation.Any, seed), m))
	}
	seed := t.seed
	if t.varies {
		seed += uint64(number * t.mutants)
	}
	sendAltered(seed)
	if t.extra >= maxExtraMessages {
		return
	}
	for i := 1; i < t.mutants; i++ {
		t.extra++
		sendAltered(seed + uint64(i))
	}
	if t.keepsOriginal {
		t.extra++
		sendUnchanged(e, victims, m)
	}
}
