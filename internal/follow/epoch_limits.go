// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// NoteRepeatedEpochs is the Note of the event that a follower emits when it throttles a peer that keeps requesting or
// sending the same epoch links.
const NoteRepeatedEpochs = "a peer repeats an epoch exchange without progress; check that it belongs to this cluster"

// maxLinkRequestInterval is the maximum time between two requests to the replicas for new epoch links. The requests are
// only a fallback, because a replica also sends its links in reply to any message from an earlier epoch.
const maxLinkRequestInterval = 8 * time.Second

// epochLimits throttles the peers that repeatedly request or send the same proofs of epoch changes.
type epochLimits struct {
	served, received backoff.Repeats[protocols.NodeID]
}

func (f *Follower) allowExchange(r *backoff.Repeats[protocols.NodeID], peer protocols.NodeID, progress uint64) bool {
	ok, warn := r.Allow(f.since(0), peer, progress)
	if warn {
		f.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Peer: peer, Note: NoteRepeatedEpochs})
	}
	return ok
}

// limitLinks rate-limits EPOCHS replies. It returns a refusal if the peer has already been sent the same epoch links
// too often. Otherwise it returns reply unchanged.
func (f *Follower) limitLinks(to protocols.NodeID, reply protocols.WireMessage) protocols.WireMessage {
	m, ok := reply.(*Links)
	if !ok || f.allowExchange(&f.epochLimits.served, to, f.epoch()+m.Links[0].Record.Epoch) {
		return reply
	}
	return f.refuse(m.ID, "the links from epoch %d were sent %d times or more; retry later",
		m.Links[0].Record.Epoch, backoff.FreeRepeats)
}

// admitLinks reports whether the follower should verify the epoch links that a peer has sent. The links must lead to a
// later epoch, and the peer must be within its rate limit. Each new epoch resets that limit, so the limit affects only
// senders of invalid links.
func (f *Follower) admitLinks(from protocols.NodeID, links []epoch.Link) bool {
	return len(links) > 0 && links[len(links)-1].Record.Epoch > f.epoch() &&
		f.allowExchange(&f.epochLimits.received, from, f.epoch())
}
