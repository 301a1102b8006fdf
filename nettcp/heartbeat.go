// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// An open connection does not show that a peer is alive, because the kernel keeps a frozen process's connections open.
// Replicas therefore periodically send their height (number of executed requests) as a heartbeat.
const (
	heartbeatInterval   = 10 * time.Second
	heartbeatTimeout    = 25 * time.Second
	minHeartbeatVersion = 2 // the first wire protocol version with heartbeats
)

// Heights returns the number of executed requests that each replica last reported, or 0 if unknown. The entry for this
// replica is its local height.
func (h *Host) Heights() []uint64 {
	all := h.replicaPeers()
	list := make([]uint64, len(all))
	for i, p := range all {
		switch {
		case p != nil:
			list[i] = p.height.Load()
		case h.cfg.Height != nil:
			list[i] = h.cfg.Height()
		}
	}
	return list
}

// Responsive returns the number of other members that are connected and have sent something in the last 25 s. The
// result is meaningful only if all replicas set Config.Height, which enables heartbeats. A member that runs a release
// without heartbeats counts as responsive while it is connected.
func (h *Host) Responsive() int {
	n := 0
	for _, p := range h.replicaPeers() {
		if p != nil && p.membership.Load() == peerActive && p.isConnected() && !p.isSilent(h.elapsed()) {
			n++
		}
	}
	return n
}

func (p *peer) isSilent(now protocols.Time) bool {
	k := p.links[protocols.ClassOrder]
	if k == nil {
		return false
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.conn != nil && k.conn.version >= minHeartbeatVersion && now.Sub(protocols.Time(p.lastReadAt.Load())) > heartbeatTimeout
}

// reportHeightPeriodically sends the replica's number of executed requests to its peers, even on idle links. It does so
// within a second of each change, and once per heartbeatInterval.
func (h *Host) reportHeightPeriodically() {
	poll, beat := time.NewTicker(time.Second), time.NewTicker(heartbeatInterval)
	defer poll.Stop()
	defer beat.Stop()
	for reported := uint64(0); ; {
		select {
		case <-poll.C:
			if height := h.cfg.Height(); height != reported {
				reported = height
				h.broadcastStatus()
			}
		case <-beat.C:
			h.heartbeatCount.Add(1)
			h.broadcastStatus()
		case <-h.stopSignal.Done():
			return
		}
	}
}
