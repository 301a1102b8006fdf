// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"cmp"
	"crypto/ed25519"
	"errors"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// Replicas can come while a host runs, and get other addresses and keys (protocols.PeerEnv). What the directory says of them does not count
// any more then. A replica that has left the cluster stays known: it may ask who is there now. Clients stop dialling it. Replicas go on with the
// last few, seldom: one that was switched off when it was removed has no other way to hear of that.

// latest are the replicas of which the host has learnt more than the directory says, by number; nil where the directory holds.
type latest []*Member

// member returns the process that a node belongs to, or nil.
func (h *Host) member(id protocols.NodeID) *Member {
	if id >= protocols.FirstAgent {
		id = Home(id)
	}
	if list := h.latest.Load(); list != nil && id.IsReplica() && int(id) < len(*list) && (*list)[id] != nil {
		return (*list)[id]
	}
	return h.granted.Load().Member(id)
}

// holder returns the process that has a key, or nil.
func (h *Host) holder(key ed25519.PublicKey) *Member {
	if list := h.latest.Load(); list != nil {
		for _, m := range *list {
			if m != nil && string(m.TLS[:]) == string(key) {
				return m
			}
		}
	}
	if m := h.granted.Load().owner(key); m != nil && h.member(m.First) == m {
		return m
	}
	return nil
}

// keyBook is the directory as the keys of this process see it.
type keyBook struct{ h *Host }

// Public implements auth.Directory.
func (b keyBook) Public(id protocols.NodeID) (auth.Public, bool) {
	if m := b.h.member(id); m != nil {
		return m.Public, true
	}
	return auth.Public{}, false
}

// Range implements auth.Directory.
func (b keyBook) Range(id protocols.NodeID) (first protocols.NodeID, count int) {
	if m := b.h.member(id); m != nil && id < protocols.FirstAgent {
		return m.First, m.Count
	}
	return id, 1
}

// others returns the other replicas by number; nil where there is none, and for this process.
func (h *Host) others() []*peer {
	if list := h.peers.Load(); list != nil {
		return *list
	}
	return nil
}

// other returns another replica, or nil.
func (h *Host) other(id protocols.NodeID) *peer {
	if list := h.others(); id.IsReplica() && int(id) < len(list) {
		return list[id]
	}
	return nil
}

// Admit implements protocols.PeerEnv.
func (e *env) Admit(peers []protocols.Peer) { e.l.h.admitPeers(peers) }

// admitPeers takes up what others say of replicas. Whoever is new is connected.
func (h *Host) admitPeers(peers []protocols.Peer) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, p := range peers {
		if p.Left {
			h.dismiss(h.other(p.ID))
			continue
		}
		m := &Member{First: p.ID, Count: 1, Address: p.Address, TLS: p.TLS, Public: auth.Public{Verify: p.Verify, Agree: p.Agree}}
		old := h.member(p.ID)
		if !p.ID.IsReplica() || p.ID >= protocols.MaxReplicas || p.ID == h.self.First || old != nil && *old == *m {
			continue
		}
		h.learn(m)
		if h.other(p.ID) == nil {
			h.meet(m)
		}
		if old != nil && old.Public != m.Public {
			for _, k := range h.rings {
				auth.Forget(k, p.ID)
			}
		}
	}
}

var errRevoked = errors.New("its identity was revoked")

// SetClients replaces Directory.Clients on the host of a replica or a follower. Processes whose entries have changed
// are disconnected, as are guests that Follower.Guest no longer admits. A follower keeps its own entry.
func (h *Host) SetClients(clients []Member) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.cfg.Follower != nil {
		clients = slices.DeleteFunc(slices.Clone(clients), func(m Member) bool { return m.First == h.self.First })
		clients = append(clients, *h.self)
		slices.SortFunc(clients, func(a, b Member) int { return cmp.Compare(a.First, b.First) })
	}
	old, next := h.granted.Load(), *h.cfg.Directory
	if next.Clients = clients; !slices.Equal(clients, old.Clients) {
		if err := next.Check(); err != nil {
			return err
		}
		h.granted.Store(&next)
		for _, m := range slices.Concat(old.Clients, clients) {
			if slices.Contains(old.Clients, m) && slices.Contains(clients, m) {
				continue
			}
			for _, k := range h.rings {
				auth.Forget(k, m.First)
			}
			if p := h.clients[m.First]; p != nil {
				h.removeClient(p, errRevoked)
			}
		}
		h.completeMesh()
	}
	for _, p := range h.ranges {
		if err := h.checkGrant(p.member); err != nil {
			h.removeClient(p, err)
		}
	}
	return nil
}

// checkGrant returns an error if an authenticated client process may not be connected.
func (h *Host) checkGrant(m *Member) error {
	switch current := h.member(m.First); {
	case !m.First.IsClient():
	case current == nil && h.isGuest(m):
		return h.cfg.Follower.Guest(m.First)
	case current == nil || current.TLS != m.TLS || h.isGuest(m):
		return errRevoked
	}
	return nil
}

// lastLeft is how many of those that left a replica goes on dialling.
const lastLeft = 4

// What has become of a replica, in peer.standing.
const (
	belongs   = iota
	hasLeft   // it is dialled seldom
	forgotten // it is dialled no more
)

// dismiss notes that a replica has left. p may be nil.
func (h *Host) dismiss(p *peer) {
	if p == nil || !p.standing.CompareAndSwap(belongs, hasLeft) {
		return
	}
	if h.left = append(h.left, p); len(h.left) > lastLeft || !h.self.First.IsReplica() {
		h.left[0].standing.Store(forgotten)
		h.left = slices.Delete(h.left, 0, 1)
	}
}

// learn notes what is known of a replica.
func (h *Host) learn(m *Member) {
	var list latest
	if old := h.latest.Load(); old != nil {
		list = slices.Clone(*old)
	}
	for len(list) <= int(m.First) {
		list = append(list, nil)
	}
	list[m.First] = m
	h.latest.Store(&list)
}

// meet makes another replica a peer, and connects to it if this process runs already.
func (h *Host) meet(m *Member) {
	list := slices.Clone(h.others())
	for len(list) <= int(m.First) {
		list = append(list, nil)
	}
	p := newPeer(h, m)
	list[m.First] = p
	h.peers.Store(&list)
	if h.phase >= writes {
		p.run(h)
	}
	if h.phase >= connects {
		h.reach(p)
	}
}

// Phases of a host, for its peers.
const (
	writes   = iota + 1 // they have writers
	connects            // they are being connected
)

// reach keeps connections to a replica open if this side has to.
func (h *Host) reach(p *peer) {
	if h.isLeaf() {
		return
	}
	if h.cfg.Epochs != nil && p.member.First.IsReplica() {
		h.goRun(func() { h.offerEpochs(p) })
	}
	if !h.dials(p.member) {
		return
	}
	for class := range protocols.NumClasses {
		if h.uses(class) {
			h.goRun(func() { h.dial(p, class) })
		}
	}
}
