// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// A client process can lose its stored incarnation, for example with its SD card. Its clock then gives too low an
// incarnation if that clock is behind now, or was ahead earlier. Each replica's hello therefore states the highest
// incarnation that the replica has executed for the process. The process starts its clients above the floor: the
// highest incarnation that a majority of the members has reached. Byzantine replicas cannot inflate that number.

// floorTimeout is how long the clients' start waits for the replicas' hellos.
const floorTimeout = 2 * time.Second

var errStaleIncarnation = errors.New("the replicas have executed requests of this identity with later timestamps, " +
	"because a clock was wrong or another machine has used the identity; restart this process")

// executedIncarnations holds the highest incarnation among each client's executed requests.
type executedIncarnations struct {
	mu       sync.Mutex
	byClient map[protocols.NodeID]uint32
}

// RecordIncarnation records that the replica has executed a request of a client's incarnation. Use it as
// protocols.Config.OnIncarnation. A client process then learns from the replicas which timestamps it has used.
func (h *Host) RecordIncarnation(client protocols.NodeID, incarnation uint32) {
	x := &h.executedIncarnations
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.byClient == nil {
		x.byClient = make(map[protocols.NodeID]uint32)
	}
	x.byClient[client] = max(x.byClient[client], incarnation)
}

// lastIncarnationOf returns the highest recorded incarnation of a client process, or a reason to refuse the connection.
// It waits until the replica has replayed its log, because the result would be too low before.
func (h *Host) lastIncarnationOf(ctx context.Context, m *Member) (last uint32, refusal string) {
	if !m.First.IsClient() {
		return 0, ""
	}
	select {
	case <-h.replicaStarted:
	case <-ctx.Done():
		return 0, "this replica is still replaying its log"
	}
	x := &h.executedIncarnations
	x.mu.Lock()
	defer x.mu.Unlock()
	for client, incarnation := range x.byClient {
		if m.Has(client) {
			last = max(last, incarnation)
		}
	}
	return last, ""
}

// incarnationFloor collects the replicas' reports in a client process.
type incarnationFloor struct {
	mu        sync.Mutex
	members   map[protocols.NodeID]bool // only the reports of current members count
	reports   map[protocols.NodeID]uint32
	own       uint32 // the incarnation of this process's clients
	isStarted bool   // the clients use "own", so it can no longer be raised
	known     latch
}

// confirmIncarnation returns a function that waits for the floor, and returns boot with an incarnation above it.
func (h *Host) confirmIncarnation(boot protocols.Boot) func() protocols.Boot {
	hasAdversary := slices.ContainsFunc(h.clientPools, func(p *clientPool) bool { return p.spec.Adversary != nil })
	if h.cfg.Control != nil || h.isLeaf() || hasAdversary { // Byzantine clients choose their own timestamps
		return func() protocols.Boot { return boot }
	}
	f := &incarnationFloor{
		members: make(map[protocols.NodeID]bool), reports: make(map[protocols.NodeID]uint32), own: boot.Incarnation,
	}
	for _, m := range h.cfg.Directory.Replicas {
		current := h.cfg.Directory.Current
		f.members[m.First] = current == nil || slices.Contains(current, m.First)
	}
	h.incarnationFloor = f
	return sync.OnceValue(func() protocols.Boot {
		select {
		case <-f.known.Done():
		case <-time.After(floorTimeout):
		case <-h.stopSignal.Done():
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		f.isStarted, boot.Incarnation = true, f.own
		return boot
	})
}

// onIncarnationReport handles hello.receiverIncarnation.
func (h *Host) onIncarnationReport(from *peer, incarnation uint32) {
	h.updateFloor(func(f *incarnationFloor) { f.reports[from.member.First] = min(incarnation, math.MaxUint32-2) })
}

// onMembershipChange updates the replicas whose reports count.
func (h *Host) onMembershipChange(peers []protocols.Peer) {
	h.updateFloor(func(f *incarnationFloor) {
		for _, p := range peers {
			f.members[p.ID] = p.ID.IsReplica() && !p.Left
		}
	})
}

// updateFloor applies a change. Before the clients have started, it then raises their incarnation above the floor.
// Afterwards, it can only store the floor for the next process, and fail the host.
func (h *Host) updateFloor(change func(*incarnationFloor)) {
	f := h.incarnationFloor
	if f == nil {
		return
	}
	f.mu.Lock()
	change(f)
	floor := f.floorIfMissingAre(0)
	isStale := f.isStarted && floor > f.own
	if !f.isStarted && floor >= f.own {
		f.own = floor + 1
		h.storeIncarnation(f.own)
	} else if isStale {
		h.storeIncarnation(floor)
	}
	if f.floorIfMissingAre(math.MaxUint32) < f.own { // the missing reports cannot matter
		f.known.Set()
	}
	f.mu.Unlock()
	if isStale {
		h.onFailed(fmt.Errorf("%s: %w", h.self, errStaleIncarnation))
	}
}

// floorIfMissingAre returns the floor, assuming the given report for each member that has not reported.
func (f *incarnationFloor) floorIfMissingAre(assumed uint32) uint32 {
	var all []uint32
	for id, isMember := range f.members {
		report, ok := f.reports[id]
		if !ok {
			report = assumed
		}
		if isMember {
			all = append(all, report)
		}
	}
	if len(all) == 0 {
		return assumed
	}
	slices.Sort(all)
	return all[(len(all)-1)/2]
}

// storeIncarnation raises the stored incarnation, if this process has one. A failure is harmless, because the next
// process learns the floor again.
func (h *Host) storeIncarnation(incarnation uint32) {
	if dir := h.cfg.Identity.Dir; dir != "" {
		if err := LiveAfter(dir, incarnation); err != nil {
			h.logger.Warn("cannot store the incarnation number of these clients", "error", err)
		}
	}
}
