// SPDX-License-Identifier: Apache-2.0

package adversary

import (
	"math/rand/v2"
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/mutation"
	"github.com/edgebft/edgebft/protocols"
)

// Kinds of forgery. The first six change a message's fields.
const (
	forgeRequest = "request"  // a request that its client did not authenticate
	forgeEmpty   = "empty"    // a certificate or another list without entries
	forgeShort   = "short"    // one entry too few
	forgeRepeat  = "repeated" // one entry twice
	forgeStale   = "stale"    // a certificate, digest or other field from another round, path or epoch
	forgeField   = "field"    // a changed number, flag or byte
	forgeUsurp   = "usurp"    // another replica's message, such as a proposal, resent as the attacker's own
	forgeQuorum  = "quorum"   // a certificate for which no quorum voted
)

var fieldForgeries = []string{forgeRequest, forgeEmpty, forgeShort, forgeRepeat, forgeStale, forgeField}

var changeOfForgery = map[string]mutation.Kinds{
	forgeRequest: mutation.Request, forgeEmpty: mutation.Empty, forgeShort: mutation.Short,
	forgeRepeat: mutation.Repeat, forgeStale: mutation.Seen, forgeField: mutation.Value,
}

// Forgeable reports whether the attack "forge" can reach all content of a message type by reflection. Maps, interfaces,
// and structs that have only unexported fields are changed only in the message's encoding.
func Forgeable(mt *protocols.MessageType) bool { return mutation.Reflectable(mt) }

const (
	// maxSampledPaths bounds the number of instance paths that a forger keeps.
	maxSampledPaths = 8
	// sendsPerInventedQuorum is the number of consecutive outgoing messages that go through inventQuorum. It is enough
	// for a proposal, the votes for that proposal and the resulting certificate.
	sendsPerInventedQuorum = 6
)

func forgeOptions() []protocols.Option {
	return []protocols.Option{
		rateOption(500, "messages attacked per 1,000"),
		{
			Name: "forgery", Kind: protocols.OptionChoice,
			Choices: slices.Concat([]string{"all"}, fieldForgeries, []string{forgeUsurp, forgeQuorum}),
			Doc:     "kind of forgery",
		},
		{Name: "limit", Kind: protocols.OptionInt, Default: 200, Min: 8, Max: 1 << 30, Doc: "maximum number of attacks on each message type"},
	}
}

// forger implements the attack "forge", which builds false messages by reflection on the message types. It modifies the
// messages that its node sends. It also feeds the node invented requests and votes, from which the node's correct code
// then builds well-formed messages.
type forger struct {
	mutating
	ratePermille, maxAttacksPerType int
	kind                            string

	ownNode            *deceivableNode // nil for a client
	inventionSendsLeft int             // how many more outgoing messages go through inventQuorum
	attackCounts       map[protocols.Tag]int
	paths              []string // a sample of the recently used instance paths
}

func newForger(_ *protocols.Config, o protocols.Options) func() attacker {
	return func() attacker {
		return &forger{
			ratePermille: o.Int("rate"), maxAttacksPerType: o.Int("limit"), kind: o.Choice("forgery"),
			attackCounts: make(map[protocols.Tag]int),
		}
	}
}

// shouldUseKind reports whether to use the given kind of forgery now. The result is always true for the configured
// kind. If the attack is configured to use all kinds, the result is true with probability 1/n.
func (f *forger) shouldUseKind(l *lane, kind string, n int) bool {
	return f.kind == kind || f.kind == "all" && l.rand().IntN(n) == 0
}

// sampleAndSelect stores the path as a sample and decides whether to attack m. It returns m's type if so, and
// otherwise nil.
func (f *forger) sampleAndSelect(l *lane, path string, m protocols.WireMessage) *protocols.MessageType {
	tag := m.Tag()
	if !slices.Contains(f.paths, path) {
		f.paths = addSample(f.paths, path, l.rand())
	}
	if f.attackCounts[tag] >= f.maxAttacksPerType || f.inventionSendsLeft == 0 && !l.chance(f.ratePermille) {
		return nil
	}
	return l.table.Lookup(tag)
}

func addSample(list []string, x string, r *rand.Rand) []string {
	if len(list) < maxSampledPaths {
		return append(list, x)
	}
	list[r.IntN(len(list))] = x
	return list
}

func pickRandom[T any](list []T, r *rand.Rand) T { return list[r.IntN(len(list))] }

func (f *forger) send(l *lane, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	mt := f.sampleAndSelect(l, e.Path(), m)
	if mt == nil {
		sendUnchanged(e, to, m)
		return
	}
	if f.inventionSendsLeft == 0 && f.ownNode != nil && mt.Once != nil && f.shouldUseKind(l, forgeQuorum, 12) {
		f.inventionSendsLeft = sendsPerInventedQuorum
	}
	if f.inventionSendsLeft > 0 {
		f.inventQuorum(l, e, mt, to, m)
		return
	}
	forged := f.forge(l, l.original(e, to, m), l.self(), f.fieldKinds())
	if forged == nil {
		sendUnchanged(e, to, m)
		return
	}
	f.attackCounts[mt.Tag]++
	share := pickRandom([]int{500, 1000}, l.rand())
	victims, others := l.split(to, func(id protocols.NodeID) bool { return l.isOutsider(id) && l.chance(share) })
	sendUnchanged(e, others, m)
	f.ownNode.afterHandler(func() {
		sendUnchanged(e, victims, forged)
		if l.chance(600) {
			// Also send the original, so that the victims do not depose the attacker, for example by a view change.
			sendUnchanged(e, victims, m)
		}
	})
}

// inventQuorum tricks the node into building a certificate for which no quorum voted. It sends m to only some replicas,
// so that no real quorum forms, and feeds the node fake votes. The resulting certificate is sent in several variants,
// with entries removed or repeated.
func (f *forger) inventQuorum(l *lane, e protocols.Env, mt *protocols.MessageType, to protocols.Group, m protocols.WireMessage) {
	f.inventionSendsLeft--
	f.attackCounts[mt.Tag]++
	some, _ := l.split(to, func(protocols.NodeID) bool { return l.chance(400) })
	sendUnchanged(e, some, m)
	if mt.Once != nil && l.chance(300) {
		f.injectFakeCopies(l, e.Path(), mt, m, l.self())
	}
	victims, _ := l.split(to, l.isOutsider)
	for _, kind := range []string{forgeEmpty, forgeShort, forgeShort, forgeRepeat, forgeRepeat} {
		if forged := f.forge(l, l.original(e, to, m), l.self(), []string{kind}); forged != nil && f.ownNode.deceived {
			f.ownNode.afterHandler(func() { sendUnchanged(e, victims, forged) })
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
	mt, env, from := f.sampleAndSelect(l, e.Path, m), l.envs[e.Path], e.From
	if mt == nil || f.ownNode == nil || !l.isOutsider(from) {
		return
	}
	switch {
	case from.IsClient() && f.shouldUseKind(l, forgeRequest, 4):
		request := mutation.Original{Message: m, From: from, To: protocols.Group{l.self()}, Path: e.Path, Hasher: l.root.Auth()}
		if forged := f.forge(l, request, l.self(), []string{forgeRequest}); forged != nil {
			f.attackCounts[mt.Tag]++
			f.ownNode.injectFake(*e, forged)
		}
	case from.IsReplica() && mt.Once != nil && (f.inventionSendsLeft > 0 || f.shouldUseKind(l, forgeQuorum, 16)):
		f.attackCounts[mt.Tag]++
		f.inventionSendsLeft = max(f.inventionSendsLeft, 2)
		f.injectFakeCopies(l, e.Path, mt, m, from)
	case env != nil && f.shouldUseKind(l, forgeUsurp, 3):
		f.attackCounts[mt.Tag]++
		// Let the node handle m first. The forger needs the digests that m's signatures cover, and they are recorded during
		// handling.
		f.ownNode.afterHandler(func() { f.resendAsOwn(l, env, m, from) })
	}
}

// resendAsOwn sends a message of another node as the attacker's own. It usually changes some fields, and sometimes
// sends the message to another protocol instance (path).
func (f *forger) resendAsOwn(l *lane, e protocols.Env, m protocols.WireMessage, author protocols.NodeID) {
	if other := l.envs[pickRandom(f.paths, l.rand())]; other != nil && l.chance(125) {
		e = other
	}
	kinds := pickRandom([][]string{nil, {forgeField}, fieldForgeries}, l.rand())
	if forged := f.forge(l, l.original(e, l.cfg.Replicas, m), author, kinds); forged != nil {
		victims, _ := l.split(l.cfg.Replicas, l.isOutsider)
		sendUnchanged(e, victims, forged)
	}
}

// injectFakeCopies delivers copies of m to the attacker's own node. Each copy appears to come from a different replica.
func (f *forger) injectFakeCopies(
	l *lane, path string, mt *protocols.MessageType, m protocols.WireMessage, author protocols.NodeID,
) {
	for _, id := range l.cfg.Replicas {
		e := protocols.Envelope{From: id, To: l.self(), Path: path, Type: mt}
		if id == author || id == l.self() || l.chance(400) || mt.Lane != nil && mt.Lane(&e, m) != l.root.Lane() {
			continue
		}
		if c := mutation.Copy(mt, m); c != nil {
			mutation.ReplaceAuthor(c, author, id)
			f.ownNode.afterHandler(func() { f.ownNode.injectFake(e, c) })
		}
	}
}

// forge returns a forged copy of a message. It makes the attacker the author, and applies some of the given kinds of
// forgery. It returns nil if none of the kinds applies, or if the result cannot be decoded.
func (f *forger) forge(l *lane, o mutation.Original, author protocols.NodeID, kinds []string) protocols.WireMessage {
	if len(o.To) == 0 {
		return nil
	}
	if author != l.self() {
		o.Message = l.mutator.Usurp(o, author)
		if o.Message == nil {
			return nil
		}
	}
	changed := len(kinds) == 0
	for _, i := range l.rand().Perm(len(kinds)) {
		mutant := l.mutator.Mutate(o, changeOfForgery[kinds[i]]|mutation.Unauthentic, l.rand().Uint64())
		if mutant == nil {
			continue
		}
		o.Message, changed = mutant, true
		if !l.chance(250) {
			break
		}
	}
	if !changed {
		return nil
	}
	return o.Message
}

// deceivableNode wraps the correct protocol code of an attacking node, so that the forger can feed it fake messages.
// Such input is outside the code's fault model and may make it panic. After a panic the node is no longer called.
type deceivableNode struct {
	node               protocols.Node
	deceived, panicked bool
	deferredActions    []func()
}

func (p *deceivableNode) isDeceived() bool { return p != nil && p.deceived }

// afterHandler defers an action until the node's handler has returned. This keeps handlers from being reentered. It
// also ensures that if a forged message makes the host panic, that panic is not caught and mistaken for a panic of the
// node.
func (p *deceivableNode) afterHandler(action func()) {
	if p == nil {
		action()
		return
	}
	p.deferredActions = append(p.deferredActions, action)
}

func (p *deceivableNode) injectFake(e protocols.Envelope, m protocols.WireMessage) {
	p.deceived = true
	p.runCatchingPanic(func() { p.node.Receive(&e, m, protocols.Verdicts{}) })
}

func (p *deceivableNode) runCatchingPanic(handler func()) {
	if p.panicked {
		return
	}
	defer func() { p.panicked = recover() != nil }()
	handler()
}

func (p *deceivableNode) run(handler func()) {
	p.runCatchingPanic(handler)
	for i := 0; i < len(p.deferredActions) && i < maxDeferredActions; i++ {
		p.deferredActions[i]()
	}
	p.deferredActions = nil
}

// maxDeferredActions limits how many deferred actions may run after one handler call. Each fake vote can make the node
// send a message that triggers more fake votes, so without a limit the node could decide slots endlessly.
const maxDeferredActions = 256

func (p *deceivableNode) Start(e protocols.Env, b protocols.Boot) {
	p.run(func() { p.node.Start(e, b) })
}

func (p *deceivableNode) Timeout(t protocols.Timer) { p.run(func() { p.node.Timeout(t) }) }

func (p *deceivableNode) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	p.run(func() { p.node.Receive(e, m, v) })
}
