// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"strings"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// epochScope is shared by all Envs of one epoch's instance. It holds the epoch's members, and the callback that filters
// the events that the instance emits.
type epochScope struct {
	group        protocols.Group   // members by rank
	ranksAreIDs  bool              // each member's rank equals its ID, so no translation is needed
	groupCache   []translatedGroup // cache of the groups that the instance uses
	filter       func(ev *protocols.Event) bool
	ended        bool            // the instance's events are ignored from now on
	scratchEvent protocols.Event // the argument of filter, reused to avoid an allocation per event
}

// translatedGroup is a group of ranks with the corresponding member IDs.
type translatedGroup struct{ ranks, members protocols.Group }

// maxCachedGroups bounds the cache of translated groups.
const maxCachedGroups = 16

// newEpochScope returns the scope of an epoch. filter, if set, is called for each event and returns false to drop it.
func newEpochScope(g protocols.Group, filter func(ev *protocols.Event) bool) *epochScope {
	t := &epochScope{group: g, ranksAreIDs: true, filter: filter}
	for i, id := range g {
		t.ranksAreIDs = t.ranksAreIDs && id == protocols.NodeID(i)
	}
	return t
}

// memberIDs translates ranks into member IDs. Groups are immutable, so the cache identifies a group by its length and
// the address of its first element.
func (t *epochScope) memberIDs(ranks protocols.Group) protocols.Group {
	if t.ranksAreIDs || len(ranks) == 0 {
		return ranks
	}
	for _, k := range t.groupCache {
		if len(k.ranks) == len(ranks) && &k.ranks[0] == &ranks[0] {
			return k.members
		}
	}
	out := make(protocols.Group, len(ranks))
	for i, r := range ranks {
		out[i] = memberAt(t.group, r)
	}
	if len(t.groupCache) < maxCachedGroups {
		t.groupCache = append(t.groupCache, translatedGroup{ranks, out})
	}
	return out
}

// rankEnv is the Env of one epoch's instance. It translates between the instance's ranks and member IDs.
type rankEnv struct {
	protocols.Env
	scope         *epochScope
	self          protocols.NodeID
	auth          rankAuth
	subEnvs       []labelledEnv
	hasLogRecords bool
}

type labelledEnv struct {
	label string
	*rankEnv
}

var (
	_ protocols.PointEnv = (*rankEnv)(nil)
	_ protocols.StateEnv = (*rankEnv)(nil)
)

func newRankEnv(env protocols.Env, t *epochScope) *rankEnv {
	return &rankEnv{Env: env, scope: t, self: rankOf(t.group, env.Self()), auth: rankAuth{env.Auth(), t}}
}

func (p *rankEnv) Self() protocols.NodeID    { return p.self }
func (p *rankEnv) Auth() protocols.Auth      { return &p.auth }
func (p *rankEnv) Points() *protocols.Points { return protocols.PointsOf(p.Env) }
func (p *rankEnv) NewState() protocols.State { return protocols.NewState(p.Env) }

// QueueDelay implements protocols.QueueEnv.
func (p *rankEnv) QueueDelay(to protocols.NodeID) time.Duration {
	if id := memberAt(p.scope.group, to); id != protocols.Nobody {
		return protocols.QueueDelay(p.Env, id)
	}
	return 0
}

func (p *rankEnv) Send(to protocols.NodeID, m protocols.WireMessage) {
	if id := memberAt(p.scope.group, to); id != protocols.Nobody {
		p.Env.Send(id, m)
	}
}

func (p *rankEnv) Multicast(to protocols.Group, m protocols.WireMessage) {
	p.Env.Multicast(p.scope.memberIDs(to), m)
}

func (p *rankEnv) Emit(ev protocols.Event) {
	switch ev.Kind {
	case protocols.EventViewChange, protocols.EventNewView, protocols.EventSuspect, protocols.EventTransfer, protocols.EventProtocol:
		ev.Peer = memberAt(p.scope.group, ev.Peer)
	}
	if t := p.scope; t.filter != nil {
		if t.scratchEvent = ev; !t.filter(&t.scratchEvent) {
			return
		}
	}
	p.Env.Emit(ev)
}

func (p *rankEnv) Log(m protocols.WireMessage) {
	p.hasLogRecords = true
	p.Env.Log(m)
}

func (p *rankEnv) LogLazily(m protocols.WireMessage) {
	p.hasLogRecords = true
	p.Env.LogLazily(m)
}

func (p *rankEnv) Compact(m protocols.WireMessage) {
	p.hasLogRecords = true
	p.Env.Compact(m)
}

func (p *rankEnv) Sub(label string) protocols.Env {
	for _, s := range p.subEnvs {
		if s.label == label {
			return s.rankEnv
		}
	}
	s := newRankEnv(p.Env.Sub(label), p.scope)
	p.subEnvs = append(p.subEnvs, labelledEnv{label, s})
	return s
}

// markLogged notes that the log holds records from an earlier incarnation at the given path, which is relative to this
// Env.
func (p *rankEnv) markLogged(path string) {
	for label := range strings.SplitSeq(path, "/") {
		if label != "" {
			p = p.Sub(label).(*rankEnv)
		}
	}
	p.hasLogRecords = true
}

// pruneLog removes the instance's records from the log.
func (p *rankEnv) pruneLog() {
	if p.hasLogRecords {
		p.Env.Compact(new(Over))
		p.hasLogRecords = false
	}
	for _, s := range p.subEnvs {
		s.pruneLog()
	}
}

// pruneLogBefore removes the log records of all epochs before the given epoch. The parameter records holds the log as
// it was found at startup.
func pruneLogBefore(lane protocols.Env, records []protocols.Record, epoch uint64) {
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

// loggedInEpoch reports whether the inner replica of an epoch logged r.
func loggedInEpoch(r protocols.Record, epoch uint64) bool {
	_, over := r.Message.(*Over)
	return !over && r.Path != Path && OfPath(r.Path) == epoch
}

// epochEnv returns the Env in which the wrapped protocol runs during an epoch. That is the given root Env for epoch 0,
// and a sub-Env for each later epoch.
func epochEnv(lane protocols.Env, epoch uint64) protocols.Env {
	if l := epochLabel(epoch); l != "" {
		return lane.Sub(l)
	}
	return lane
}

// translateEnvelope returns the envelope with member IDs translated into ranks. ok is false if the sender is a replica
// that is not a member of this epoch.
func (p *rankEnv) translateEnvelope(e *protocols.Envelope) (by *protocols.Envelope, ok bool) {
	from := e.From
	if !p.scope.ranksAreIDs || from.IsReplica() && int(from) >= len(p.scope.group) {
		from = rankOf(p.scope.group, from)
	}
	if from == e.From && p.self == e.To {
		return e, from != protocols.Nobody
	}
	own := *e
	own.From, own.To = from, p.self
	return &own, from != protocols.Nobody
}

// rankAuth is the Auth of one epoch's instance. It translates ranks into member IDs.
type rankAuth struct {
	protocols.Auth
	scope *epochScope
}

func (a *rankAuth) MACs(t protocols.Tag, to protocols.Group, d protocols.Digest) []byte {
	return a.Auth.MACs(t, a.scope.memberIDs(to), d)
}

func (a *rankAuth) VerifyPart(p *protocols.Part, index, size int) bool {
	if a.scope.ranksAreIDs {
		return a.Auth.VerifyPart(p, index, size)
	}
	q := *p
	q.Signer = memberAt(a.scope.group, p.Signer)
	return a.Auth.VerifyPart(&q, index, size)
}

var _ protocols.Aggregator = (*rankAuth)(nil)

func (a *rankAuth) Aggregates() bool {
	sums, ok := a.Auth.(protocols.Aggregator)
	return ok && sums.Aggregates()
}

func (a *rankAuth) Share(t protocols.Tag, d protocols.Digest) []byte {
	if sums, ok := a.Auth.(protocols.Aggregator); ok {
		return sums.Share(t, d)
	}
	return nil
}

func (a *rankAuth) Sum(shares [][]byte) []byte {
	if sums, ok := a.Auth.(protocols.Aggregator); ok {
		return sums.Sum(shares)
	}
	return nil
}

func (a *rankAuth) VerifySum(t protocols.Tag, signers protocols.Group, d protocols.Digest, sum []byte) bool {
	// Bypass the group cache, because the signers differ between aggregates. A rank without a member becomes
	// protocols.Nobody, which fails verification.
	members := make(protocols.Group, len(signers))
	for i, r := range signers {
		members[i] = memberAt(a.scope.group, r)
	}
	sums, ok := a.Auth.(protocols.Aggregator)
	return ok && sums.VerifySum(t, members, d, sum)
}
