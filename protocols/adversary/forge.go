// SPDX-License-Identifier: Apache-2.0

package adversary

import (
	"math/rand/v2"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// Kinds of forgery. The first six change a message's fields (forge_fields.go).
const (
	forgeRequest = "request"  // a request that its client did not authenticate
	forgeEmpty   = "empty"    // a certificate or another list without entries
	forgeShort   = "short"    // one entry too few
	forgeRepeat  = "repeated" // one entry twice
	forgeStale   = "stale"    // a certificate, digest or other field from another round, path or epoch
	forgeField   = "field"    // a changed number, flag or byte
	forgeUsurp   = "usurp"    // a message of another replica, such as the leader's proposal, as the attacker's own
	forgeQuorum  = "quorum"   // a certificate for which no quorum voted
)

var fieldForgeries = []string{forgeRequest, forgeEmpty, forgeShort, forgeRepeat, forgeStale, forgeField}

const (
	// samplesKept bounds the messages of one type that a forger keeps as a source of field values.
	samplesKept = 8
	// inventingSends is the number of consecutive messages that inventQuorum handles: enough for a proposal, the votes
	// for it and the resulting certificate.
	inventingSends = 6
)

func forgeOptions() []protocols.Option {
	return []protocols.Option{
		rateOption(500, "messages attacked per 1,000"),
		{Name: "forgery", Kind: protocols.OptionChoice, Choices: slices.Concat([]string{"all"}, fieldForgeries, []string{forgeUsurp, forgeQuorum}), Doc: "kind of forgery"},
		{Name: "limit", Kind: protocols.OptionInt, Default: 200, Min: 8, Max: 1 << 30, Doc: "maximum number of attacks on each message type"},
	}
}

// forger invents messages from the structure of the types in the message table. It changes what its node sends, and it
// deceives the node, which then builds well-formed messages around invented requests and votes.
type forger struct {
	honest
	rate, limit int
	kind        string

	puppet    *puppet // nil for a client
	inventing int     // messages left for inventQuorum
	notes     authNotes
	attacks   map[protocols.Tag]int
	samples   map[protocols.Tag][]protocols.WireMessage
	tags      []protocols.Tag // the keys of samples
	paths     []string        // recently used
}

func newForger(_ *protocols.Config, o protocols.Options) func() attacker {
	return func() attacker {
		return &forger{
			rate: o.Int("rate"), limit: o.Int("limit"), kind: o.Choice("forgery"),
			attacks: make(map[protocols.Tag]int), samples: make(map[protocols.Tag][]protocols.WireMessage),
		}
	}
}

// chooses reports whether to use one kind of forgery now: always if it is the configured kind, else once in n times.
func (f *forger) chooses(l *lane, kind string, n int) bool {
	return f.kind == kind || f.kind == "all" && l.rand().IntN(n) == 0
}

// target keeps a message as a sample, and returns its type if it is to be attacked.
func (f *forger) target(l *lane, path string, m protocols.WireMessage) *protocols.MessageType {
	tag := m.Tag()
	if f.samples[tag] == nil {
		f.tags = append(f.tags, tag)
	}
	f.samples[tag] = keepSome(f.samples[tag], m, l.rand())
	if !slices.Contains(f.paths, path) {
		f.paths = keepSome(f.paths, path, l.rand())
	}
	if f.attacks[tag] >= f.limit || f.inventing == 0 && !l.chance(f.rate) {
		return nil
	}
	return l.table.Lookup(tag)
}

func keepSome[T any](list []T, x T, r *rand.Rand) []T {
	if len(list) < samplesKept {
		return append(list, x)
	}
	list[r.IntN(len(list))] = x
	return list
}

func pick[T any](list []T, r *rand.Rand) T { return list[r.IntN(len(list))] }

func (f *forger) send(l *lane, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	mt := f.target(l, e.Path(), m)
	if mt == nil {
		pass(e, to, m)
		return
	}
	if f.inventing == 0 && f.puppet != nil && mt.Once != nil && f.chooses(l, forgeQuorum, 12) {
		f.inventing = inventingSends
	}
	if f.inventing > 0 {
		f.inventQuorum(l, e, mt, to, m)
		return
	}
	forged := f.forge(l, e, mt, m, l.self(), f.fieldKinds())
	if forged == nil {
		pass(e, to, m)
		return
	}
	f.attacks[mt.Tag]++
	share := pick([]int{500, 1000}, l.rand())
	victims, others := l.split(to, func(id protocols.NodeID) bool { return l.outsider(id) && l.chance(share) })
	pass(e, others, m)
	f.puppet.afterHandler(func() {
		if pass(e, victims, forged); l.chance(600) { // also send the original, so that the attacker keeps its role
			pass(e, victims, m)
		}
	})
}

// inventQuorum sends a message to only some replicas, so that no real quorum forms, and invents the missing votes. The
// node then builds a certificate, which is sent in several variants that may lack the invented votes.
func (f *forger) inventQuorum(l *lane, e protocols.Env, mt *protocols.MessageType, to protocols.Group, m protocols.WireMessage) {
	f.inventing--
	f.attacks[mt.Tag]++
	some, _ := l.split(to, func(protocols.NodeID) bool { return l.chance(400) })
	if pass(e, some, m); mt.Once != nil && l.chance(300) {
		f.echo(l, e.Path(), mt, m, l.self())
	}
	victims, _ := l.split(to, l.outsider)
	for _, kind := range []string{forgeEmpty, forgeShort, forgeShort, forgeRepeat, forgeRepeat} {
		if forged := f.forge(l, e, mt, m, l.self(), []string{kind}); forged != nil && f.puppet.deceived {
			f.puppet.afterHandler(func() { pass(e, victims, forged) })
		}
	}
}

func (f *forger) fieldKinds() []string {
	if f.kind == "all" {
		return fieldForgeries
	}
	return []string{f.kind}
}

func (f *forger) receive(l *lane, e *protocols.Envelope, m protocols.WireMessage) {
	mt, env, from := f.target(l, e.Path, m), l.envs[e.Path], e.From
	if mt == nil || f.puppet == nil || !l.outsider(from) {
		return
	}
	switch {
	case from.IsClient() && f.chooses(l, forgeRequest, 4):
		if forged := f.forge(l, l.root, mt, m, l.self(), []string{forgeRequest}); forged != nil {
			f.attacks[mt.Tag]++
			f.puppet.deceive(*e, forged)
		}
	case from.IsReplica() && mt.Once != nil && (f.inventing > 0 || f.chooses(l, forgeQuorum, 16)):
		f.attacks[mt.Tag]++
		f.inventing = max(f.inventing, 2)
		f.echo(l, e.Path, mt, m, from)
	case env != nil && f.chooses(l, forgeUsurp, 3):
		f.attacks[mt.Tag]++
		// wait until the handler has recorded the signed digests
		f.puppet.afterHandler(func() { f.usurp(l, env, mt, m, from) })
	}
}

// usurp sends a message of another node as the attacker's own, mostly with changed fields and sometimes on another path.
func (f *forger) usurp(l *lane, e protocols.Env, mt *protocols.MessageType, m protocols.WireMessage, author protocols.NodeID) {
	if other := l.envs[pick(f.paths, l.rand())]; other != nil && l.chance(125) {
		e = other
	}
	kinds := pick([][]string{nil, {forgeField}, fieldForgeries}, l.rand())
	if forged := f.forge(l, e, mt, m, author, kinds); forged != nil {
		victims, _ := l.split(l.cfg.Replicas, l.outsider)
		pass(e, victims, forged)
	}
}

// echo makes the node believe that other replicas have sent the same message as its author.
func (f *forger) echo(l *lane, path string, mt *protocols.MessageType, m protocols.WireMessage, author protocols.NodeID) {
	for _, id := range l.cfg.Replicas {
		e := protocols.Envelope{From: id, To: l.self(), Path: path, Type: mt}
		if id == author || id == l.self() || l.chance(400) || mt.Lane != nil && mt.Lane(&e, m) != l.root.Lane() {
			continue
		}
		if c := copyOf(mt, m); c != nil {
			replaceAuthor(c, author, id)
			f.puppet.afterHandler(func() { f.puppet.deceive(e, c) })
		}
	}
}

// forge returns a copy of the author's message as the attacker's own, changed by one or two of the given kinds and
// signed again. It returns nil if no kind applies or no decoder would accept the result.
func (f *forger) forge(l *lane, e protocols.Env, mt *protocols.MessageType, m protocols.WireMessage, author protocols.NodeID, kinds []string) protocols.WireMessage {
	c, r := copyOf(mt, m), l.rand()
	if c == nil {
		return nil
	}
	if author.IsReplica() {
		replaceAuthor(c, author, l.self())
	}
	ed := editor{Rand: r, hasher: e.Auth(), n: l.cfg.N, donor: pick(f.samples[pick([]protocols.Tag{mt.Tag, pick(f.tags, r)}, r)], r)}
	changed := len(kinds) == 0
	for _, i := range r.Perm(len(kinds)) {
		if ed.apply(kinds[i], c) {
			if c = copyOf(mt, c); c == nil { // also drops cached digests and aliases of the donor
				return nil
			}
			if changed = true; !l.chance(250) {
				break
			}
		}
	}
	if !changed {
		return nil
	}
	if l.chance(875) {
		f.notes.resign(e.Auth(), c, author, ed.replaced, r)
		l.reauthenticate(e, mt, c, nil)
	}
	return c
}

// puppet wraps the correct code of a forger's lane. Once deceived, that code runs outside its fault model and may
// panic; the lane then stays silent.
type puppet struct {
	node           protocols.Node
	deceived, dead bool
	later          []func()
}

func (p *puppet) isDeceived() bool { return p != nil && p.deceived }

// afterHandler defers an action until the node's handler has returned. Handlers must not be reentered, and a panic that
// a forged message causes in the host must not be mistaken for the node's.
func (p *puppet) afterHandler(action func()) {
	if p == nil {
		action()
		return
	}
	p.later = append(p.later, action)
}

func (p *puppet) deceive(e protocols.Envelope, m protocols.WireMessage) {
	p.deceived = true
	p.guard(func() { p.node.Receive(&e, m, protocols.Verdicts{}) })
}

func (p *puppet) guard(handler func()) {
	if p.dead {
		return
	}
	defer func() { p.dead = recover() != nil }()
	handler()
}

func (p *puppet) run(handler func()) {
	p.guard(handler)
	for i := 0; i < len(p.later) && i < maxDeferred; i++ {
		p.later[i]()
	}
	p.later = nil
}

// maxDeferred bounds the deferred actions per step. Invented votes could otherwise let the node decide slots endlessly.
const maxDeferred = 256

func (p *puppet) Start(e protocols.Env, b protocols.Boot) { p.run(func() { p.node.Start(e, b) }) }
func (p *puppet) Timeout(t protocols.Timer)               { p.run(func() { p.node.Timeout(t) }) }

func (p *puppet) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	p.run(func() { p.node.Receive(e, m, v) })
}
