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
	// maxWitnessTime is the maximum time for which the follower keeps the same witness. The witness is the peer that it
	// asks in order to detect an upstream that withholds blocks.
	maxWitnessTime = 30 * time.Second
	// preferredPeersToTry is the number of preferred peers that must fail in a row before costlier sources are used.
	preferredPeersToTry = 3
)

// peerTracker tracks the nodes from which a follower can pull blocks. One of them at a time is chosen as the upstream.
type peerTracker struct {
	preferred, fallback  protocols.Group
	tried                protocols.Group  // peers that have failed as the upstream; cleared once all have been tried
	peerAhead            protocols.NodeID // the last peer whose certificate showed that it is ahead of this follower
	barred, barredByHint protocols.Group  // relays to avoid, from SetBarred and from the last HEAD respectively

	peeks          recentCalls // recent PEEKs and urgent PULLs
	ticksUntilPeek int
	sourceIndex    int // index of the last peer of Config.Sources that was asked
	inquiredPeers  protocols.Group

	witness            protocols.NodeID
	witnessChosenAt    protocols.Time
	witnessHasAnswered bool

	preferredOrder, fallbackOrder peerShuffler
	lastPeekWasFallback           bool
}

// peerShuffler draws peers at random without replacement, so that b Byzantine peers cannot be drawn more than 2b times
// in a row. It holds the peers that remain in the current pass.
type peerShuffler protocols.Group

// next draws the next peer from g, which must not be empty. It skips the peer given as the last argument, unless that
// peer is the only member of g.
func (s *peerShuffler) next(r *rand.Rand, g protocols.Group, avoid protocols.NodeID) protocols.NodeID {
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
		if r[i].closeIfMatches(from, id) {
			return r[i], true
		}
	}
	return call{}, false
}

// SetBarred sets the relays that this follower avoids. The follower also advises its peers to avoid these relays.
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

func (p *peerTracker) has(id protocols.NodeID) bool {
	return slices.Contains(p.preferred, id) || slices.Contains(p.fallback, id)
}

// chooseUpstream picks a random peer from the best category that still has untried peers. It returns protocols.Nobody
// if all peers have been tried.
func (f *Follower) chooseUpstream() protocols.NodeID {
	const (
		preferred = iota
		fallback
		remaining // the untried preferred peers, demoted once preferredPeersToTry peers have failed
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
		case slices.Contains(p.barred, id) || slices.Contains(p.barredByHint, id):
			rank = barred
		case len(p.tried) >= preferredPeersToTry:
			rank = remaining
		}
		if rank < best {
			best, candidates = rank, candidates[:0]
		}
		if rank == best {
			candidates = append(candidates, id)
		}
	}
	ahead := p.peerAhead
	p.peerAhead = protocols.Nobody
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
	p.inquiredPeers = p.inquiredPeers[:0]
	if f.cfg.Sources != nil && (!f.lastContact.isSet || f.since(f.lastContact.at) > contactTimeout/3) {
		if sources := f.cfg.Sources(); len(sources) > 0 {
			p.sourceIndex = (p.sourceIndex + 1) % len(sources)
			f.peek(sources[p.sourceIndex])
		}
	}
	if p.ticksUntilPeek--; p.ticksUntilPeek > 0 {
		return
	}
	p.ticksUntilPeek = int(min(peekPeriod, f.lag.gracePeriod()) / tickPeriod)
	p.lastPeekWasFallback = len(p.fallback) > 0 && (len(p.preferred) == 0 || !p.lastPeekWasFallback)
	switch {
	case p.lastPeekWasFallback:
		f.peek(p.fallbackOrder.next(f.env.Rand(), p.fallback, f.upstream.peer))
	case len(p.preferred) > 0:
		f.peek(f.nextWitness())
	}
}

// nextWitness returns the witness: the peer that is sent PEEKs to cross-check the upstream. A leaf needs a new TLS
// handshake whenever the witness changes, so a witness that answers is kept for a while. While no blocks arrive, the
// witness is replaced sooner, because it may collude with the upstream.
func (f *Follower) nextWitness() protocols.NodeID {
	p, tenure := &f.peers, maxWitnessTime
	if !f.lastAdvance.isSet || f.since(f.lastAdvance.at) > peekPeriod {
		tenure /= 3
	}
	if !p.witnessHasAnswered || p.witness == f.upstream.peer || f.since(p.witnessChosenAt) >= tenure ||
		!p.has(p.witness) {
		p.witness, p.witnessChosenAt = p.preferredOrder.next(f.env.Rand(), p.preferred, f.upstream.peer), f.env.Now()
	}
	p.witnessHasAnswered = false
	return p.witness
}

// Inquire asks a node for any new epochs and for its latest certificate. Call it for a node that seems to be ahead. At
// most four nodes are asked per second.
func (f *Follower) Inquire(peer protocols.NodeID) {
	if p := &f.peers; len(p.inquiredPeers) < len(p.peeks)/2 && !slices.Contains(p.inquiredPeers, peer) {
		p.inquiredPeers = append(p.inquiredPeers, peer)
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
		f.peers.barredByHint = m.Barred
		f.peers.witnessHasAnswered = f.peers.witnessHasAnswered || c.peer == f.peers.witness
		f.noteAnyReply(c.peer, m.ContactAgeMS)
		if f.onLatestCertificate(c.peer, m.Latest) {
			f.peers.peerAhead = c.peer
		}
	}
}

// onLatestCertificate handles a peer's latest certificate, and reports whether it is valid and ahead of this follower.
// A certificate of an unknown epoch is treated as a forgery, because a correct peer would first have sent the proof of
// that epoch.
func (f *Follower) onLatestCertificate(from protocols.NodeID, c *smr.Certificate) bool {
	if c == nil || c.Applied <= f.receivedPosition() {
		return false
	}
	if err := f.verifyCertificate(c); err != nil {
		f.reportSuspect(from, err)
		return false
	}
	f.noteHead(c.Applied)
	return true
}
