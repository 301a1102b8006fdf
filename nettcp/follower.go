// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Follower configures a client process as a relay or a leaf. A relay is a client process that has an address in the
// directory; a leaf only dials relays. Both exchange messages of protocols.ClassClient with relays. Relays keep a full
// mesh of connections, each of which is dialled by the relay with the higher id. A leaf dials a relay when it has a
// message for that relay, and closes the connection after 10 s without traffic. Messages for an unreachable relay are
// dropped.
type Follower struct {
	// Leaf marks a process that accepts no connections and sends no messages to replicas. A leaf authenticates relays
	// only by their keys in the directory, and ignores certificate dates, so it needs no clock. The directory must list
	// the leaf itself.
	Leaf bool
	// Guest, if set, decides whether a relay admits a guest: a client that has a certificate from the cluster's CA but is
	// not in the directory. If Guest returns an error, the client is refused and receives that error. Guest is called for
	// each connection, and by Host.SetClients for each connected guest. It must be safe for concurrent use and must not
	// call the Host.
	//
	// A guest can send only messages with protocols.SealNone, and only to the relay's first node.
	Guest func(id protocols.NodeID) error
	// MaxGuests is the maximum number of connected guests; default 512.
	MaxGuests int

	idleTimeout time.Duration // replaces leafIdleTimeout in tests
}

const (
	leafIdleTimeout = 10 * time.Second
	// leafDialPause is a leaf's initial backoff between dials. It is longer than minDialPause, because hundreds of leaves
	// may retry at one relay.
	leafDialPause = 500 * time.Millisecond
)

var errIdle = errors.New("the connection was idle")

func (h *Host) isLeaf() bool { return h.cfg.Follower != nil && h.cfg.Follower.Leaf }

// isRelay reports whether m is a relay other than this host. It returns false if m is nil or Config.Follower is unset.
func (h *Host) isRelay(m *Member) bool {
	return h.cfg.Follower != nil && m != nil && m.First.IsClient() && m.Address != "" && m.First != h.self.First
}

// dialRelaysWithLowerIDs dials the relays with lower ids. The caller holds h.mu.
func (h *Host) dialRelaysWithLowerIDs() {
	if h.isLeaf() || h.startupPhase < phaseConnecting || h.stopSignal.IsSet() {
		return
	}
	clients := h.clientDirectory.Load().Clients
	for i := range clients {
		if m := &clients[i]; h.isRelay(m) && m.First < h.self.First && h.clients[m.First] == nil {
			h.dialClient(m)
		}
	}
}

// dialOnDemand returns the link from a leaf to a relay, or nil. The link queues messages during the handshake.
func (h *Host) dialOnDemand(to protocols.NodeID, class protocols.Class) *link {
	h.mu.Lock()
	defer h.mu.Unlock()
	m := h.member(to)
	if !h.isRelay(m) || class != protocols.ClassClient || h.stopSignal.IsSet() {
		return nil
	}
	p := h.clients[m.First]
	if p == nil {
		p = h.dialClient(m)
		h.spawn(func() { h.closeWhenIdle(p) })
	}
	return p.links[class]
}

func (h *Host) closeWhenIdle(p *peer) {
	k, timeout := p.links[protocols.ClassClient], cmp.Or(h.cfg.Follower.idleTimeout, leafIdleTimeout)
	for wait := timeout; wait > 0; {
		if !h.sleep(wait) {
			return
		}
		k.mu.Lock()
		wait = timeout - h.elapsed().Sub(max(k.writeHistory.firstQueuedAt, protocols.Time(p.lastReadAt.Load())))
		k.mu.Unlock()
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.removeClient(p, errIdle)
}

// sleep waits for d. It returns false if the host stops first.
func (h *Host) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-h.stopSignal.Done():
		return false
	}
}

// pollForNewEpochs asks for membership changes while this leaf follower is connected to no relay, because the relays
// that it knows may have been replaced. Each attempt asks one relay and, if that yields nothing new, one replica.
func (h *Host) pollForNewEpochs() {
	for pause, turn := minExchangePause, rand.N(1<<16); h.sleep(withJitter(pause)); turn++ {
		h.mu.RLock()
		connected := slices.ContainsFunc(h.clientList, (*peer).isConnected)
		h.mu.RUnlock()
		if connected {
			pause = minExchangePause
			continue
		}
		var relays, replicas []*Member
		for _, m := range h.clientDirectory.Load().Clients {
			if h.isRelay(&m) {
				relays = append(relays, &m)
			}
		}
		for _, p := range h.replicaPeers() {
			if p != nil && p.membership.Load() == peerActive {
				replicas = append(replicas, h.member(p.member.First))
			}
		}
		known := h.cfg.Epochs.Current()
		for _, list := range [][]*Member{relays, replicas} {
			if len(list) > 0 && h.cfg.Epochs.Current() == known {
				h.dialEpochExchange(list[turn%len(list)])
			}
		}
		if pause = min(2*pause, maxExchangePause); h.cfg.Epochs.Current() != known {
			pause = minExchangePause
		}
	}
}
