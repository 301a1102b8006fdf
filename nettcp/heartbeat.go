// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// The kernel of a frozen process keeps its connections open, so replicas repeat their height as a heartbeat.
const (
	heartbeatInterval = 10 * time.Second
	heartbeatTimeout  = 25 * time.Second
	heartbeatVersion  = 2 // the first wire protocol version that sends them
)

// Heights returns the number of executed requests that each replica last reported, or 0 if unknown. The entry for this
// replica is its local height.
func (h *Host) Heights() []uint64 {
	all := h.others()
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

// Responsive returns the number of other members that are connected and have sent something in the last 25 s. It is
// meaningful where all replicas set Config.Height. Members of a release without heartbeats count while connected.
func (h *Host) Responsive() int {
	n := 0
	for _, p := range h.others() {
		if p != nil && p.membership.Load() == peerActive && p.connected() && !p.silent(h.elapsed()) {
			n++
		}
	}
	return n
}

func (p *peer) silent(now protocols.Time) bool {
	k := p.links[protocols.ClassOrder]
	if k == nil {
		return false
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.conn != nil && k.conn.version >= heartbeatVersion && now.Sub(protocols.Time(p.lastRead.Load())) > heartbeatTimeout
}

// reportHeight sends the replica's height on idle links: within a second of a change, and as a heartbeat.
func (h *Host) reportHeight() {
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
			h.heartbeats.Add(1)
			h.broadcastStatus()
		case <-h.stop.Done():
			return
		}
	}
}
