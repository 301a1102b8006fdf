// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"strings"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// tenure is what all Envs of an instance share: who its replicas are, and what the node wants to hear of it.
type tenure struct {
	group protocols.Group // members by rank
	same  bool            // ranks are numbers
	known []translated    // groups of ranks that the instance uses again and again
	seen  func(ev *protocols.Event) bool
	over  bool            // nothing that it does counts any more
	event protocols.Event // that is being shown: one for each would be garbage
}

// translated is a group of ranks and the members there.
type translated struct{ ranks, members protocols.Group }

// maxTranslated bounds the groups that are remembered.
const maxTranslated = 16

// newTenure returns that of an epoch. seen is shown each event; where it returns false the event goes no further.
func newTenure(g protocols.Group, seen func(ev *protocols.Event) bool) *tenure {
	t := &tenure{group: g, same: true, seen: seen}
	for i, id := range g {
		t.same = t.same && id == protocols.NodeID(i)
	}
	return t
}

// members translates a group. Groups do not change, so the place of their first element names them.
func (t *tenure) members(ranks protocols.Group) protocols.Group {
	if t.same || len(ranks) == 0 {
		return ranks
	}
	for _, k := range t.known {
		if len(k.ranks) == len(ranks) && &k.ranks[0] == &ranks[0] {
			return k.members
		}
	}
	out := make(protocols.Group, len(ranks))
	for i, r := range ranks {
		out[i] = memberAt(t.group, r)
	}
	if len(t.known) < maxTranslated {
		t.known = append(t.known, translated{ranks, out})
	}
	return out
}

// place is the Env of an instance, which knows replicas by rank.
type place struct {
	protocols.Env
	tenure *tenure
	self   protocols.NodeID
	auth   vault
	subs   []sub
	logged bool
}

type sub struct {
	label string
	*place
}

var (
	_ protocols.PointEnv = (*place)(nil)
	_ protocols.StateEnv = (*place)(nil)
)

func newPlace(env protocols.Env, t *tenure) *place {
	return &place{Env: env, tenure: t, self: rankOf(t.group, env.Self()), auth: vault{env.Auth(), t}}
}

func (p *place) Self() protocols.NodeID    { return p.self }
func (p *place) Auth() protocols.Auth      { return &p.auth }
func (p *place) Points() *protocols.Points { return protocols.PointsOf(p.Env) }
func (p *place) NewState() protocols.State { return protocols.NewState(p.Env) }

// QueueDelay implements protocols.QueueEnv.
func (p *place) QueueDelay(to protocols.NodeID) time.Duration {
	if id := memberAt(p.tenure.group, to); id != protocols.Nobody {
		return protocols.QueueDelay(p.Env, id)
	}
	return 0
}

func (p *place) Send(to protocols.NodeID, m protocols.WireMessage) {
	if id := memberAt(p.tenure.group, to); id != protocols.Nobody {
		p.Env.Send(id, m)
	}
}

func (p *place) Multicast(to protocols.Group, m protocols.WireMessage) {
	p.Env.Multicast(p.tenure.members(to), m)
}

func (p *place) Emit(ev protocols.Event) {
	switch ev.Kind {
	case protocols.EventViewChange, protocols.EventNewView, protocols.EventSuspect, protocols.EventTransfer, protocols.EventProtocol:
		ev.Peer = memberAt(p.tenure.group, ev.Peer)
	}
	if t := p.tenure; t.seen != nil {
		if t.event = ev; !t.seen(&t.event) {
			return
		}
	}
	p.Env.Emit(ev)
}

func (p *place) Log(m protocols.WireMessage) {
	p.logged = true
	p.Env.Log(m)
}

func (p *place) LogLazily(m protocols.WireMessage) {
	p.logged = true
	p.Env.LogLazily(m)
}

func (p *place) Compact(m protocols.WireMessage) {
	p.logged = true
	p.Env.Compact(m)
}

func (p *place) Sub(label string) protocols.Env {
	for _, s := range p.subs {
		if s.label == label {
			return s.place
		}
	}
	s := newPlace(p.Env.Sub(label), p.tenure)
	p.subs = append(p.subs, sub{label, s})
	return s
}

// holds notes that the log has records at a path below this one, from an earlier life.
func (p *place) holds(path string) {
	for label := range strings.SplitSeq(path, "/") {
		if label != "" {
			p = p.Sub(label).(*place)
		}
	}
	p.logged = true
}

// forget removes from the log what the instance wrote there.
func (p *place) forget() {
	if p.logged {
		p.Env.Compact(new(Over))
		p.logged = false
	}
	for _, s := range p.subs {
		s.forget()
	}
}

// forgetBefore removes from the log of a lane what an earlier life could not remove any more: records of epochs before this one.
func forgetBefore(lane protocols.Env, records []protocols.Record, epoch uint64) {
	held := make(map[string]bool)
	var paths []string
	for _, r := range records {
		if r.Path == Path || OfPath(r.Path) >= epoch {
			continue
		}
		if _, seen := held[r.Path]; !seen {
			paths = append(paths, r.Path)
		}
		_, over := r.Message.(*Over)
		held[r.Path] = !over
	}
	for _, path := range paths {
		if !held[path] {
			continue
		}
		env := lane
		for label := range strings.SplitSeq(path, "/") {
			if label != "" {
				env = env.Sub(label)
			}
		}
		env.Compact(new(Over))
	}
}

// belongs reports whether the replica of an epoch has logged a record.
func belongs(r protocols.Record, epoch uint64) bool {
	_, over := r.Message.(*Over)
	return !over && r.Path != Path && OfPath(r.Path) == epoch
}

// within returns the Env of a lane at the path of an epoch.
func within(lane protocols.Env, epoch uint64) protocols.Env {
	if l := label(epoch); l != "" {
		return lane.Sub(l)
	}
	return lane
}

// envelope returns the envelope of a message as the instance sees it; ok is false if the sender does not belong to its epoch.
func (p *place) envelope(e *protocols.Envelope) (by *protocols.Envelope, ok bool) {
	from := e.From
	if !p.tenure.same || from.IsReplica() && int(from) >= len(p.tenure.group) {
		from = rankOf(p.tenure.group, from)
	}
	if from == e.From && p.self == e.To {
		return e, from != protocols.Nobody
	}
	own := *e
	own.From, own.To = from, p.self
	return &own, from != protocols.Nobody
}

// vault is the Auth of an instance.
type vault struct {
	protocols.Auth
	tenure *tenure
}

func (a *vault) MACs(t protocols.Tag, to protocols.Group, d protocols.Digest) []byte {
	return a.Auth.MACs(t, a.tenure.members(to), d)
}

func (a *vault) VerifyPart(p *protocols.Part, index, size int) bool {
	if a.tenure.same {
		return a.Auth.VerifyPart(p, index, size)
	}
	q := *p
	q.Signer = memberAt(a.tenure.group, p.Signer)
	return a.Auth.VerifyPart(&q, index, size)
}

var _ protocols.Aggregator = (*vault)(nil)

func (a *vault) Aggregates() bool {
	sums, ok := a.Auth.(protocols.Aggregator)
	return ok && sums.Aggregates()
}

func (a *vault) Share(t protocols.Tag, d protocols.Digest) []byte {
	if sums, ok := a.Auth.(protocols.Aggregator); ok {
		return sums.Share(t, d)
	}
	return nil
}

func (a *vault) Sum(shares [][]byte) []byte {
	if sums, ok := a.Auth.(protocols.Aggregator); ok {
		return sums.Sum(shares)
	}
	return nil
}

func (a *vault) VerifySum(t protocols.Tag, signers protocols.Group, d protocols.Digest, sum []byte) bool {
	// Signers differ from sum to sum, so they are not remembered. A rank that nobody has becomes Nobody, who signs nothing.
	members := make(protocols.Group, len(signers))
	for i, r := range signers {
		members[i] = memberAt(a.tenure.group, r)
	}
	sums, ok := a.Auth.(protocols.Aggregator)
	return ok && sums.VerifySum(t, members, d, sum)
}
