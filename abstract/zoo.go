// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"encoding/binary"
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/protocols"
)

// Mistakes returns variants of a composition, each with one bug injected into the framework: the named bugs, or all if
// none is named.
func Mistakes(of protocols.Entry, names ...string) []zoo.Mistake {
	list := []struct {
		name, wrong, breaks, source string
		replica                     func(*Replica) zoo.Rule
		client                      func(*Client) zoo.Rule
	}{
		{
			"few-answers", "a client commits with 3f matching replies instead of 3f+1", "agreement", zoo.Own,
			nil, commitWithTooFewReplies,
		},
		{
			"few-aborts", "an instance starts with f+1 ABORTs of its predecessor instead of 2f+1", "agreement", zoo.Own,
			func(x *Replica) zoo.Rule { x.proofRules.size = protocols.WeakQuorum; return zoo.Rule{} },
			func(c *Client) zoo.Rule { c.proofRules.size = protocols.WeakQuorum; return zoo.Rule{} },
		},
		{
			"longest", "an instance starts with the longest history of its predecessor instead of the prefix common to f+1 replicas", "agreement",
			"Abraham et al., arXiv 1712.01367 (in a view change of Zyzzyva one replica's certificate decides, too)",
			func(x *Replica) zoo.Rule { x.proofRules.extract = extractLongest; return zoo.Rule{} },
			func(c *Client) zoo.Rule { c.proofRules.extract = extractLongest; return zoo.Rule{} },
		},
		{
			"namesakes", "requests in histories are compared by client and timestamp, not by operation", "validity", zoo.Own,
			func(x *Replica) zoo.Rule { x.proofRules.extract = extractIgnoringDigests; return zoo.Rule{} },
			func(c *Client) zoo.Rule { c.proofRules.extract = extractIgnoringDigests; return zoo.Rule{} },
		},
		{
			"unordered", "the digest of a history is a sum, in which the order of requests does not matter", "agreement", zoo.Own,
			func(*Replica) zoo.Rule { return zoo.Rule{Auth: newCommutativeHasher} },
			func(*Client) zoo.Rule { return zoo.Rule{Auth: newCommutativeHasher} },
		},
		{
			"early-abort", "a replica that has not seen an instance start signs an ABORT that reports no requests in it", "agreement", zoo.Own,
			abortBeforeInit, nil,
		},
		{
			"one-here", "a client moves to a later instance when a single replica reports it", "liveness", zoo.Own,
			nil, followSingleHere,
		},
	}
	var out []zoo.Mistake
	for _, m := range list {
		if len(names) > 0 && !slices.Contains(names, m.name) {
			continue
		}
		x := zoo.Mistake{Name: of.Name + "-" + m.name, Of: of, Wrong: m.wrong, Breaks: m.breaks, Source: m.source}
		if m.replica != nil {
			x.NewReplica = MistakenReplica(of, m.replica)
		}
		if m.client != nil {
			x.NewClient = func(c *protocols.Config) protocols.Client {
				client := of.NewClient(c).(*Client)
				return zoo.Client(m.client(client), client)
			}
		}
		out = append(out, x)
	}
	return out
}

// MistakenReplica returns a constructor for replicas of a composition with an injected bug.
func MistakenReplica(of protocols.Entry, rule func(*Replica) zoo.Rule) func(*protocols.Config) []protocols.Node {
	return func(c *protocols.Config) []protocols.Node {
		x := of.NewReplica(c)[0].(*Replica)
		return zoo.Replica(rule(x), x)
	}
}

// commitWithTooFewReplies makes a client commit with 3f matching replies, by fabricating the last replica's reply.
func commitWithTooFewReplies(c *Client) zoo.Rule {
	votes := make([]*Resp, c.cfg.N)
	return zoo.Rule{Receive: func(e *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
		next(m)
		r, ok := m.(*Resp)
		if !ok || c.pending.request == nil || r.Timestamp != c.pending.request.Timestamp ||
			r.Instance != c.current.number || !e.From.IsReplica() || int(e.From) >= len(votes) {
			return
		}
		votes[e.From] = r
		equal, other := 0, protocols.NodeID(0)
		for i, v := range votes {
			if v != nil && v.Timestamp == r.Timestamp && repliesMatch(c.env.Auth(), v, r) {
				equal++
			} else {
				other = protocols.NodeID(i)
			}
		}
		if equal == len(votes)-1 {
			from := e.From
			e.From = other
			next(m)
			e.From = from
		}
	}}
}

// extractLongest is a faulty extract that takes the entries above the stable checkpoint from the longest history.
func extractLongest(hash protocols.Hasher, histories []*History, f int) (History, error) {
	ah, err := extract(hash, histories, f)
	if err != nil {
		return ah, err
	}
	most := slices.MaxFunc(histories, func(a, b *History) int { return int(a.Len()) - int(b.Len()) })
	base := ah.Last().Position
	if most.Start() > base || most.Len() <= ah.Len() {
		return ah, nil
	}
	seen := make(map[protocols.RequestKey]bool)
	ah.Entries = ah.Entries[:base-ah.Start()]
	for i := range ah.Entries {
		seen[ah.Entries[i].Key()] = true
	}
	for p := base + 1; p <= most.Len() && !seen[most.At(p).Key()]; p++ {
		seen[most.At(p).Key()] = true
		ah.Entries = append(ah.Entries, *most.At(p))
	}
	return ah, nil
}

// extractIgnoringDigests is a faulty extract that compares entries only by client and timestamp. The first history
// determines each request's digest.
func extractIgnoringDigests(hash protocols.Hasher, histories []*History, f int) (History, error) {
	bodies := make(map[protocols.RequestKey]protocols.Digest)
	alike := make([]*History, len(histories))
	for i, h := range histories {
		if err := h.check(); err != nil {
			return History{}, err
		}
		c := *h
		c.Entries = slices.Clone(h.Entries)
		for j := range c.Entries {
			e := &c.Entries[j]
			if d, ok := bodies[e.Key()]; ok && h.Start()+uint64(j) >= h.Last().Position {
				e.Digest = d
			} else if !ok {
				bodies[e.Key()] = e.Digest
			}
		}
		alike[i] = &c
	}
	return extract(hash, alike, f)
}

// commutativeHasher computes history digests as sums, so that they do not depend on the order of requests.
type commutativeHasher struct{ protocols.Auth }

func newCommutativeHasher(inner protocols.Auth) protocols.Auth { return commutativeHasher{inner} }

// Digest implements protocols.Hasher.
func (s commutativeHasher) Digest(b []byte) protocols.Digest {
	if len(b) != 2*protocols.DigestSize+12 { // not an input of extendDigest
		return s.Auth.Digest(b)
	}
	d := s.Auth.Digest(b[protocols.DigestSize:])
	for i := 0; i < len(d); i += 8 {
		binary.BigEndian.PutUint64(d[i:], binary.BigEndian.Uint64(d[i:])+binary.BigEndian.Uint64(b[i:]))
	}
	return d
}

func abortBeforeInit(x *Replica) zoo.Rule {
	return zoo.Rule{Receive: func(e *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
		p, ok := m.(*Panic)
		if !ok || p.Instance <= x.current.number || len(p.Init) > 0 || x.kindOf(p.Instance).Final || x.barrier.polling {
			next(m)
			return
		}
		a := &Abort{
			Instance: p.Instance, Next: p.Instance + 1, Replica: x.env.Self(),
			History: History{Stable: []Mark{x.history.checkpoints[0].Mark}},
		}
		a.Signature = x.env.Auth().Sign(TagAbort, a.Digest(x.env.Auth()))
		x.env.Send(e.From, a)
	}}
}

func followSingleHere(c *Client) zoo.Rule {
	return zoo.Rule{Receive: func(_ *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
		if h, ok := m.(*Here); ok && c.pending.request != nil && h.Instance > c.current.number {
			c.switchTo(h.Instance, nil)
			return
		}
		next(m)
	}}
}
