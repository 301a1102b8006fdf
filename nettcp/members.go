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

// While a host runs, replicas can join and can change their addresses and keys (protocols.PeerEnv). These updates
// override the directory. A replica that has left the cluster can still connect, to ask for the current membership.
// Clients stop dialling such a departed replica. Replicas keep dialling the last few departed replicas at a low rate,
// because a replica that was powered off during its removal has no other way to learn that it was removed.

// memberUpdates holds the entries that override the directory, indexed by replica id. A nil entry means that the
// directory applies.
type memberUpdates []*Member

// member returns the process that a node belongs to, or nil.
func (h *Host) member(id protocols.NodeID) *Member {
	if id >= protocols.FirstAgent {
		id = Home(id)
	}
	if list := h.memberUpdates.Load(); list != nil && id.IsReplica() && int(id) < len(*list) && (*list)[id] != nil {
		return (*list)[id]
	}
	return h.clientDirectory.Load().Member(id)
}

// memberByKey returns the process that currently has the given TLS key, or nil.
func (h *Host) memberByKey(key ed25519.PublicKey) *Member {
	if list := h.memberUpdates.Load(); list != nil {
		for _, m := range *list {
			if m != nil && string(m.TLS[:]) == string(key) {
				return m
			}
		}
	}
	if m := h.clientDirectory.Load().memberByKey(key); m != nil && h.member(m.First) == m {
		return m
	}
	return nil
}

// keyDirectory gives this process's key rings a view of the directory that includes all updates.
type keyDirectory struct{ h *Host }

// Public implements auth.Directory.
func (b keyDirectory) Public(id protocols.NodeID) (auth.Public, bool) {
	if m := b.h.member(id); m != nil {
		return m.Public, true
	}
	return auth.Public{}, false
}

// Range implements auth.Directory.
func (b keyDirectory) Range(id protocols.NodeID) (first protocols.NodeID, count int) {
	if m := b.h.member(id); m != nil && id < protocols.FirstAgent {
		return m.First, m.Count
	}
	return id, 1
}

// replicaPeers returns the other replicas, indexed by id. The entries for unused ids and for this process are nil.
func (h *Host) replicaPeers() []*peer {
	if list := h.peers.Load(); list != nil {
		return *list
	}
	return nil
}

// replicaPeer returns another replica, or nil.
func (h *Host) replicaPeer(id protocols.NodeID) *peer {
	if list := h.replicaPeers(); id.IsReplica() && int(id) < len(list) {
		return list[id]
	}
	return nil
}

// Admit implements protocols.PeerEnv.
func (e *env) Admit(peers []protocols.Peer) {
	e.lane.h.admitPeers(peers)
	e.lane.h.onMembershipChange(peers)
}

// admitPeers applies membership updates and connects to new replicas.
func (h *Host) admitPeers(peers []protocols.Peer) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, p := range peers {
		if p.Left {
			h.markDeparted(h.replicaPeer(p.ID))
			continue
		}
		m := &Member{First: p.ID, Count: 1, Address: p.Address, TLS: p.TLS, Public: auth.Public{Verify: p.Verify, Agree: p.Agree}}
		old := h.member(p.ID)
		if !p.ID.IsReplica() || p.ID >= protocols.MaxReplicas || p.ID == h.self.First || old != nil && *old == *m {
			continue
		}
		h.updateMember(m)
		if h.replicaPeer(p.ID) == nil {
			h.addReplicaPeer(m)
		}
		if old != nil && old.Public != m.Public {
			for _, k := range h.keyRings {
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
	old, next := h.clientDirectory.Load(), *h.cfg.Directory
	if next.Clients = clients; !slices.Equal(clients, old.Clients) {
		if err := next.Check(); err != nil {
			return err
		}
		h.clientDirectory.Store(&next)
		for _, m := range slices.Concat(old.Clients, clients) {
			if slices.Contains(old.Clients, m) && slices.Contains(clients, m) {
				continue
			}
			for _, k := range h.keyRings {
				auth.Forget(k, m.First)
			}
			if p := h.clients[m.First]; p != nil {
				h.removeClient(p, errRevoked)
			}
		}
		h.dialRelaysWithLowerIDs()
	}
	for _, p := range h.clientList {
		if err := h.authorizeClient(p.member); err != nil {
			h.removeClient(p, err)
		}
	}
	return nil
}

// authorizeClient returns an error if an authenticated client process is not allowed to connect.
func (h *Host) authorizeClient(m *Member) error {
	switch current := h.member(m.First); {
	case !m.First.IsClient():
	case current == nil && h.isGuest(m):
		return h.cfg.Follower.Guest(m.First)
	case current == nil || current.TLS != m.TLS || h.isGuest(m):
		return errRevoked
	}
	return nil
}

// maxDepartedPeers is the number of departed replicas that a replica keeps dialling.
const maxDepartedPeers = 4

// Values of peer.membership.
const (
	peerActive   = iota
	peerDeparted // has left the cluster, and is dialled rarely
	peerRemoved  // is no longer dialled
)

// markDeparted records that a replica has left the cluster. p may be nil.
func (h *Host) markDeparted(p *peer) {
	if p == nil || !p.membership.CompareAndSwap(peerActive, peerDeparted) {
		return
	}
	if h.departedPeers = append(h.departedPeers, p); len(h.departedPeers) > maxDepartedPeers ||
		!h.self.First.IsReplica() {
		h.departedPeers[0].membership.Store(peerRemoved)
		h.departedPeers = slices.Delete(h.departedPeers, 0, 1)
	}
}

// updateMember stores a replica's current address and keys.
func (h *Host) updateMember(m *Member) {
	var list memberUpdates
	if old := h.memberUpdates.Load(); old != nil {
		list = slices.Clone(*old)
	}
	for len(list) <= int(m.First) {
		list = append(list, nil)
	}
	list[m.First] = m
	h.memberUpdates.Store(&list)
}

// addReplicaPeer creates the peer for another replica, and connects to it if the host is already running.
func (h *Host) addReplicaPeer(m *Member) {
	list := slices.Clone(h.replicaPeers())
	for len(list) <= int(m.First) {
		list = append(list, nil)
	}
	p := newPeer(h, m)
	list[m.First] = p
	h.peers.Store(&list)
	if h.startupPhase >= phaseWritersStarted {
		p.startWriters(h)
	}
	if h.startupPhase >= phaseConnecting {
		h.keepConnected(p)
	}
}

// Startup phases of a host, which determine how a new peer is set up.
const (
	phaseWritersStarted = iota + 1 // the link writers are running
	phaseConnecting                // peers are also being dialled
)

// keepConnected starts offering epoch exchanges to a replica, and keeps connections to it open if this side dials.
func (h *Host) keepConnected(p *peer) {
	if h.isLeaf() {
		return
	}
	if h.cfg.Epochs != nil && p.member.First.IsReplica() {
		h.spawn(func() { h.offerEpochExchanges(p) })
	}
	if !h.shouldDial(p.member) {
		return
	}
	for class := range protocols.NumClasses {
		if h.usesClass(class) {
			h.spawn(func() { h.dialLoop(p, class) })
		}
	}
}
