// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// This file replaces PROPAGATE with ANNOUNCE if the option "edge" is set. doc.go has the safety argument.

const (
	// maxHeldAnnouncements bounds the announcements per peer that wait for a body. The oldest is dropped first, which
	// has the effect of a lost PROPAGATE.
	maxHeldAnnouncements = 64
	// A peer that fetches bodies more than once per groupsPerFetch groups gets PROPAGATE instead, so that faulty clients
	// cannot delay more of its groups. Each fetch adds that number to the peer's debt, and each group subtracts one.
	groupsPerFetch     = 16
	toleratedFetchDebt = 2 * groupsPerFetch
	maxFetchDebt       = maxHeldAnnouncements * groupsPerFetch
)

// announceState holds the announcements that cannot be checked yet.
type announceState struct {
	enabled        bool
	bodyWait       time.Duration  // how long to wait for a client's own copy of an announced request
	suspendedUntil protocols.Time // see slowMasterPost
	fetchDebt      []int          // indexed by peer; see groupsPerFetch

	held   [][]*heldAnnouncement // indexed by peer, oldest first
	lastID uint64
	// hasNewBody is set if a body has arrived since the held announcements were last checked.
	hasNewBody bool
	// askedPeers holds the recipients of WANT-BODIES for each missing body. It is cleared at maxOpenQueries entries.
	askedPeers map[protocols.RequestKey]smr.Bitset
	// equivocators holds the clients that signed two bodies for one timestamp. It is cleared at maxBannedClients entries.
	equivocators map[protocols.NodeID]bool
}

type heldAnnouncement struct {
	id      uint64 // argument of the timer
	timer   protocols.TimerID
	keys    []protocols.RequestKey
	digest  protocols.Digest
	arrived int // number of leading keys whose bodies are not awaited
}

// packKeys encodes each client and timestamp as its difference from the previous one. Small differences take one byte.
func packKeys(keys []protocols.RequestKey) []int64 {
	packed, last := make([]int64, 0, 2*len(keys)), protocols.RequestKey{}
	for _, k := range keys {
		packed, last = append(packed, int64(k.Client-last.Client), int64(k.Timestamp-last.Timestamp)), k
	}
	return packed
}

// unpackKeys is the inverse of packKeys.
func unpackKeys(packed []int64) []protocols.RequestKey {
	keys, k := make([]protocols.RequestKey, min(len(packed)/2, maxRequestsPerPropagate)), protocols.RequestKey{}
	for i := range keys {
		k.Client += protocols.NodeID(packed[2*i])
		k.Timestamp += uint64(packed[2*i+1])
		keys[i] = k
	}
	return keys
}

// groupDigest returns the stored bodies of the given requests, and the digest of their digests.
func (x *propagation) groupDigest(keys []protocols.RequestKey) ([]*poolEntry, protocols.Digest) {
	entries, digests := make([]*poolEntry, 0, len(keys)), make([]byte, 0, len(keys)*protocols.DigestSize)
	for _, k := range keys {
		if q := x.pool.firstWithBody(k); q != nil {
			entries, digests = append(entries, q), append(digests, q.id.Digest[:]...)
		}
	}
	return entries, x.env.Auth().Digest(digests)
}

// noteBody is called before the body of q is stored. If that is the client's second body for the timestamp, the first
// is propagated in full, because a key no longer identifies it.
func (x *propagation) noteBody(q *poolEntry) {
	a := &x.announcements
	a.hasNewBody = true
	delete(a.askedPeers, q.id.key())
	if first := x.pool.firstWithBody(q.id.key()); first != nil && !a.equivocators[q.id.Client] {
		if len(a.equivocators) >= maxBannedClients {
			clear(a.equivocators)
		}
		a.equivocators[q.id.Client] = true
		x.propagate(first)
	}
}

// takeFullGroup reports whether a peer gets the next group by PROPAGATE: if it fetches too often, and while ANNOUNCE is
// suspended.
func (x *propagation) takeFullGroup(peer protocols.NodeID) bool {
	a := &x.announcements
	debt := a.fetchDebt[peer]
	if debt > 0 && protocols.QueueDelay(x.env, peer) > a.bodyWait {
		debt = 0 // on a congested link, more bodies would delay more copies and cause more fetches
	}
	a.fetchDebt[peer] = max(debt-1, 0)
	return debt > toleratedFetchDebt || x.env.Now() < a.suspendedUntil
}

// sendAnnounce announces a group of requests. It uses PROPAGATE instead for some peers (takeFullGroup), and for the
// requests of equivocating clients, which would make the digest of every group differ between nodes.
func (x *propagation) sendAnnounce(requests []protocols.Request) {
	to := x.peers
	for _, peer := range x.peers {
		if x.takeFullGroup(peer) {
			x.env.Send(peer, &Propagate{Requests: requests})
			to = to.Without(peer)
		}
	}
	if len(to) == 0 {
		return
	}
	var rest []protocols.Request
	keys, m := make([]protocols.RequestKey, 0, len(requests)), new(announce)
	for i := range requests {
		if r := &requests[i]; x.announcements.equivocators[r.Client] {
			rest = append(rest, *r)
		} else {
			keys, m.MaxBytes = append(keys, r.Key()), max(m.MaxBytes, uint32(len(r.Op)))
		}
	}
	if len(keys) > 0 {
		slices.SortFunc(keys, compareKeys)
		m.Keys = packKeys(keys)
		_, m.Digest = x.groupDigest(keys)
		x.env.Multicast(to, m)
	}
	if len(rest) > 0 {
		x.env.Multicast(to, &Propagate{Requests: rest})
	}
}

// onAnnounce handles ANNOUNCE. If a body is missing, the announcement is held, because the client's own copy is
// probably in flight.
func (x *propagation) onAnnounce(from int, m *announce) {
	a, h := &x.announcements, &heldAnnouncement{keys: unpackKeys(m.Keys), digest: m.Digest}
	if !a.enabled || x.tryCountAnnouncement(from, h) {
		return
	}
	if len(a.held[from]) == maxHeldAnnouncements {
		x.env.CancelTimer(a.held[from][0].timer)
		a.held[from] = a.held[from][1:]
	}
	a.lastID++
	h.id, h.timer = a.lastID, x.env.SetTimer(a.bodyWait, timerWantBodies, a.lastID)
	a.held[from] = append(a.held[from], h)
}

// awaitsBody reports whether an announced body is missing and would be accepted. A parked request is admitted, as it
// would be by a PROPAGATE.
func (x *propagation) awaitsBody(k protocols.RequestKey) bool {
	if x.pool.firstWithBody(k) != nil || x.pool.executedRequests.has(k) || !x.hasCapacity(k.Client) {
		return false
	}
	r := x.intake.parkedRequests.Get(k)
	if r != nil {
		x.intake.parkedRequests.Remove(k)
		id := ident(r, x.env.Auth())
		x.storeVerifiedRequest(id, x.pool.get(id), r)
	}
	return r == nil
}

// tryCountAnnouncement returns false while a body is awaited. Otherwise it counts the announcement as a PROPAGATE of the
// local bodies if they have the announced digest. If they do not, HAVE-REQUESTS compares them one by one.
func (x *propagation) tryCountAnnouncement(from int, h *heldAnnouncement) bool {
	for ; h.arrived < len(h.keys); h.arrived++ {
		if x.awaitsBody(h.keys[h.arrived]) {
			return false
		}
	}
	entries, digest := x.groupDigest(h.keys)
	var unconfirmed []Ident
	for _, q := range entries {
		if digest == h.digest {
			x.countPropagate(q, from)
		} else if q.comparedWith.Add(from) {
			unconfirmed = append(unconfirmed, q.id)
		}
	}
	if len(unconfirmed) > 0 {
		x.env.Send(protocols.NodeID(from), &Have{Idents: unconfirmed})
	}
	return true
}

// recheckAnnouncements counts the held announcements whose bodies have arrived.
func (x *propagation) recheckAnnouncements() {
	a := &x.announcements
	for a.hasNewBody {
		a.hasNewBody = false
		for from, list := range a.held {
			a.held[from] = slices.DeleteFunc(list, func(h *heldAnnouncement) bool {
				done := x.tryCountAnnouncement(from, h)
				if done {
					x.env.CancelTimer(h.timer)
				}
				return done
			})
		}
	}
}

// onBodyWaitTimeout fetches the missing bodies of the held announcement with the given id.
func (x *propagation) onBodyWaitTimeout(id uint64) {
	for from, list := range x.announcements.held {
		for _, h := range list {
			if h.id == id {
				h.timer = 0
				x.sendWantBodies(from, h.keys[h.arrived:])
			}
		}
	}
}

// sendWantBodies asks a peer for the missing bodies that it has announced. Each body is requested from up to f+1 peers,
// without a wait for earlier answers, so that peers that withhold it add no delay.
func (x *propagation) sendWantBodies(peer int, keys []protocols.RequestKey) {
	a := &x.announcements
	var missing []protocols.RequestKey
	for _, k := range keys {
		if asked := a.askedPeers[k]; x.awaitsBody(k) && asked.Len() < x.weakQuorum && asked.Add(peer) {
			if len(a.askedPeers) >= maxOpenQueries {
				clear(a.askedPeers)
			}
			a.askedPeers[k], missing = asked, append(missing, k)
		}
	}
	if len(missing) > 0 {
		x.env.Send(protocols.NodeID(peer), &wantBodies{Keys: packKeys(missing)})
	}
}

// onWantBodies handles WANT-BODIES. A peer gets each body at most once in this way, as in the published protocol, so
// the answer needs no budget. The peer does not ask again.
func (x *propagation) onWantBodies(from protocols.NodeID, m *wantBodies) {
	var bodies []protocols.Request
	keys, size := unpackKeys(m.Keys), 0
	for i, k := range keys {
		if q := x.pool.firstWithBody(k); x.announcements.enabled && q != nil && q.wantedBy.Add(int(from)) {
			bodies, size = append(bodies, *q.body), size+len(q.body.Op)
		}
		if len(bodies) > 0 && (size >= maxPropagateBytes || i == len(keys)-1) {
			x.env.Send(from, &Propagate{Requests: bodies})
			bodies, size = nil, 0
			x.announcements.fetchDebt[from] = min(x.announcements.fetchDebt[from]+groupsPerFetch, maxFetchDebt)
		}
	}
}
