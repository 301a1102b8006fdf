// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

const (
	// peekPeriod is the interval between PEEKs to the witness, a peer other than the upstream.
	peekPeriod = 3 * time.Second
	// witnessRotation is the maximum time for which the same peer stays the witness.
	witnessRotation = 30 * time.Second
	// preferredTries is the number of preferred peers that must fail in a row before costlier sources are used.
	preferredTries = 3
)

// peers holds the candidates for the upstream.
type peers struct {
	preferred, fallback protocols.Group
	tried               protocols.Group  // peers that failed in the current pass
	ahead               protocols.NodeID // the last peer that showed a later certificate
	barred, hinted      protocols.Group  // relays to avoid, from SetBarred and from the last HEAD respectively

	peeks    recentCalls // including urgent PULLs
	ticks    int         // until the next PEEK
	source   int         // index of the last peer of Config.Sources that was asked
	inquired protocols.Group

	witness        protocols.NodeID
	witnessChosen  protocols.Time
	witnessAnswers bool

	preferredOrder, fallbackOrder shuffle
	peeksAtFallback               bool
}

// shuffle draws peers at random without replacement, so that b Byzantine peers cannot be drawn more than 2b times in a
// row. It holds the peers that remain in the current pass.
type shuffle protocols.Group

// next returns a member of g, which must not be empty. It returns avoid only if that is the sole member.
func (s *shuffle) next(r *rand.Rand, g protocols.Group, avoid protocols.NodeID) protocols.NodeID {
	for range len(*s) + len(g) {
		if len(*s) == 0 {
			*s = append(*s, g...)
		}
		i := r.IntN(len(*s))
		id := (*s)[i]
		if *s = slices.Delete(*s, i, i+1); id != avoid && slices.Contains(g, id) {
			return id
		}
	}
	return avoid
}

// recentCalls holds the last few calls of one kind.
type recentCalls [8]call

func (r *recentCalls) add(c call) {
	copy(r[1:], r[:])
	r[0] = c
}

func (r *recentCalls) close(from protocols.NodeID, id uint64) (call, bool) {
	for i := range r {
		if r[i].close(from, id) {
			return r[i], true
		}
	}
	return call{}, false
}

// SetBarred sets the relays that this follower avoids, and advises its peers to avoid.
func (f *Follower) SetBarred(ids protocols.Group) { f.peers.barred = ids }

func (f *Follower) refreshPeers() {
	others := func(g protocols.Group) protocols.Group {
		if self := f.env.Self(); slices.Contains(g, self) {
			return g.Without(self)
		}
		return g
	}
	preferred, fallback := f.cfg.Peers(f.trail.Record())
	f.peers.preferred, f.peers.fallback = others(preferred), others(fallback)
}

func (p *peers) has(id protocols.NodeID) bool {
	return slices.Contains(p.preferred, id) || slices.Contains(p.fallback, id)
}

// choose returns a random peer of the best rank among those not tried in this pass, or Nobody.
func (f *Follower) choose() protocols.NodeID {
	const (
		preferred = iota
		fallback
		remaining // preferred peers after preferredTries failures
		barred
		suspected
	)
	f.refreshPeers()
	p := &f.peers
	var candidates protocols.Group
	best := suspected
	for i, id := range slices.Concat(p.preferred, p.fallback) {
		rank := preferred
		switch {
		case slices.Contains(p.tried, id):
			continue
		case slices.Contains(f.status.Suspects, id):
			rank = suspected
		case i >= len(p.preferred):
			rank = fallback
		case slices.Contains(p.barred, id) || slices.Contains(p.hinted, id):
			rank = barred
		case len(p.tried) >= preferredTries:
			rank = remaining
		}
		if rank < best {
			best, candidates = rank, candidates[:0]
		}
		if rank == best {
			candidates = append(candidates, id)
		}
	}
	ahead := p.ahead
	p.ahead = protocols.Nobody
	switch {
	case len(candidates) == 0:
		return protocols.Nobody
	case slices.Contains(candidates, ahead):
		return ahead
	}
	return candidates[f.env.Rand().IntN(len(candidates))]
}

// tickPeers asks a second peer for its latest certificate, which exposes an upstream that withholds blocks. Half of the
// requests go to the fallback peers, because all preferred peers may be behind together.
func (f *Follower) tickPeers() {
	f.refreshPeers()
	p := &f.peers
	p.inquired = p.inquired[:0]
	if f.cfg.Sources != nil && (!f.contact.set || f.since(f.contact.at) > contactTimeout/3) {
		if sources := f.cfg.Sources(); len(sources) > 0 {
			p.source = (p.source + 1) % len(sources)
			f.peek(sources[p.source])
		}
	}
	if p.ticks--; p.ticks > 0 {
		return
	}
	p.ticks = int(min(peekPeriod, f.lag.grace()) / tick)
	p.peeksAtFallback = len(p.fallback) > 0 && (len(p.preferred) == 0 || !p.peeksAtFallback)
	switch {
	case p.peeksAtFallback:
		f.peek(p.fallbackOrder.next(f.env.Rand(), p.fallback, f.upstream.peer))
	case len(p.preferred) > 0:
		f.peek(f.nextWitness())
	}
}

// nextWitness returns the preferred peer to peek at. A new one costs a leaf a TLS handshake, so a witness that answers
// is kept for a while. It is replaced sooner while no blocks arrive, since it may collude with the upstream.
func (f *Follower) nextWitness() protocols.NodeID {
	p, tenure := &f.peers, witnessRotation
	if !f.advanced.set || f.since(f.advanced.at) > peekPeriod {
		tenure /= 3
	}
	if !p.witnessAnswers || p.witness == f.upstream.peer || f.since(p.witnessChosen) >= tenure || !p.has(p.witness) {
		p.witness, p.witnessChosen = p.preferredOrder.next(f.env.Rand(), p.preferred, f.upstream.peer), f.env.Now()
	}
	p.witnessAnswers = false
	return p.witness
}

// Inquire asks a node that seems to be ahead for its links and its latest certificate. At most four nodes are asked per
// second.
func (f *Follower) Inquire(peer protocols.NodeID) {
	if p := &f.peers; len(p.inquired) < len(p.peeks)/2 && !slices.Contains(p.inquired, peer) {
		p.inquired = append(p.inquired, peer)
		f.peek(peer)
	}
}

func (f *Follower) peek(peer protocols.NodeID) {
	c := f.newCall(peer)
	f.peers.peeks.add(c)
	f.cfg.Send(peer, &Peek{ID: c.id, Epoch: c.epoch})
}

func (f *Follower) onPeekReply(c call, m protocols.WireMessage) {
	switch m := m.(type) {
	case *Links:
		if f.onLinks(c, m) {
			f.peek(c.peer)
		}
	case *Blocks:
		f.onUrgentBlocks(c, m)
	case *Head:
		f.peers.hinted = m.Barred
		f.peers.witnessAnswers = f.peers.witnessAnswers || c.peer == f.peers.witness
		f.noteAnswer(c.peer, m.ContactAgeMS)
		if f.onLatest(c.peer, m.Latest) {
			f.peers.ahead = c.peer
		}
	}
}

// onLatest handles a peer's latest certificate, and reports whether it is valid and ahead of this follower. A correct
// peer sends its links first, so a certificate of an unknown epoch is a forgery.
func (f *Follower) onLatest(from protocols.NodeID, c *smr.Certificate) bool {
	if c == nil || c.Applied <= f.position() {
		return false
	}
	if err := f.verify(c); err != nil {
		f.suspect(from, err)
		return false
	}
	f.noteHead(c.Applied)
	return true
}
