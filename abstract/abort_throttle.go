// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"cmp"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
)

// abortThrottle limits how many clients get the ABORT of a stopped instance. One client, a carrier, suffices to start
// the next instance. Hundreds of carriers would each send the history to all replicas, and a Backup would order every
// copy, saturating the links beyond the clients' timeouts.
//
// The first carriers are the clients that ask first, and a few that appear in the history, because all replicas choose
// the same ones. The other clients wait for HERE. Carriers may crash or be Byzantine, so growing groups of waiting
// clients get the ABORT until the next instance starts.
type abortThrottle struct {
	groupSize        int                // number of clients that get the ABORT in the next group
	preferredClients []protocols.NodeID // clients from the history that get the ABORT immediately
	// lowestRankedClient is the client that sorts first by compareClientRank, among preferredClients and the clients
	// that have requested the ABORT. It is 0 if there is no such client.
	lowestRankedClient protocols.NodeID
	proofCarriers      map[protocols.NodeID]struct{}
	waitingClients     map[protocols.NodeID]struct{}
	groupInterval      time.Duration // delay before the next group gets the ABORT
	// groupGrownAt is when shouldDefer last doubled groupSize. Initially it is the creation time of the throttle.
	groupGrownAt protocols.Time
	timer        protocols.TimerID
	slowLink     bool // set once an ABORT has been delayed in the send queue
}

const (
	// minInitialProofCarriers is the minimum number of clients that get the ABORT without waiting, and can carry the
	// proof to the next instance. The value is for four replicas, and is scaled down for larger clusters.
	minInitialProofCarriers = 8
	// maxPreferredClientsOnSlowLink is the maximum length of abortThrottle.preferredClients once the link is found to
	// be slow.
	maxPreferredClientsOnSlowLink = 2
	// maxClientsPrioritizedByRank limits an exception to the throttle: a client gets the ABORT immediately if its rank
	// (see compareClientRank) is the lowest so far. The exception ends once this many clients have the ABORT. Otherwise
	// Byzantine clients could all bypass the throttle by asking in descending order of rank.
	maxClientsPrioritizedByRank = 64
	// historyEntriesForFirstClients is the total number of history entries, about 50 bytes each, in the ABORTs for the
	// first group of clients. If the history is short, this budget lets the group be larger than
	// minInitialProofCarriers.
	historyEntriesForFirstClients = 2048
	// entriesPerResendInterval scales timeouts with the length of a history. A timeout grows by one resend interval for
	// each multiple of this many entries.
	entriesPerResendInterval = 512
	// maxTrackedClients bounds each table of waiting clients.
	maxTrackedClients  = 1 << 16
	timerAbortThrottle = uint32(0x4104)
)

var pointThrottleAbort = protocols.Point{
	Name: "abstract/crowd",
	Doc:  "clients of a stopped instance are queued for its abort history, as with many clients and a long history",
}

// newAbortThrottle returns the throttle for an instance that stopped with history h.
func (x *Replica) newAbortThrottle(h *History) *abortThrottle {
	// A client that forwards the proof sends up to 2f+1 histories to n replicas, so its cost grows with n². The
	// constants that give the number of such clients are for n = 4, and are scaled down accordingly.
	scaled := func(clients int) int { return max(1, clients*16/max(16, x.cfg.N*x.cfg.N)) }
	c := &abortThrottle{
		groupSize:     scaled(max(minInitialProofCarriers, historyEntriesForFirstClients/(len(h.Entries)+1))),
		groupInterval: x.opt.resendInterval * time.Duration(1+len(h.Entries)/entriesPerResendInterval),
		groupGrownAt:  x.env.Now(),
		proofCarriers: make(map[protocols.NodeID]struct{}), waitingClients: make(map[protocols.NodeID]struct{}),
	}
	ids := make([]protocols.NodeID, len(h.Entries))
	for i := range h.Entries {
		ids[i] = h.Entries[i].client()
	}
	slices.SortFunc(ids, compareClientRank)
	ids = slices.Compact(ids)
	c.preferredClients = slices.Clone(ids[:min(len(ids), scaled(minInitialProofCarriers))])
	if len(ids) > 0 {
		c.lowestRankedClient = ids[0]
	}
	return c
}

// shouldDefer reports whether a client must wait for the ABORT. If not, the client is recorded as a carrier.
func (c *abortThrottle) shouldDefer(x *Replica, to protocols.NodeID, f *retainedInstance) bool {
	if _, ok := c.proofCarriers[to]; ok || len(c.proofCarriers)+len(c.waitingClients) >= maxTrackedClients {
		return false
	}
	if !c.slowLink && len(c.proofCarriers) > 0 && protocols.QueueDelay(x.env, to) > 0 {
		c.slowLink, c.groupSize, c.preferredClients = true, 1, c.preferredClients[:min(len(c.preferredClients),
			maxPreferredClientsOnSlowLink)]
	}
	// If the histories have diverged, preferredClients may differ between replicas, so that no client collects 2f+1
	// ABORTs. Client ranks are the same at all replicas, so also send the ABORT to a client whose rank is the lowest so
	// far. Of c clients, about ln(c) get the ABORT in this way.
	ranksLowest := f.Instance == x.current.number && !x.kindOf(f.Instance).Final &&
		len(c.proofCarriers) < maxClientsPrioritizedByRank &&
		(c.lowestRankedClient == 0 || compareClientRank(to, c.lowestRankedClient) < 0)
	if ranksLowest {
		c.lowestRankedClient = to
	}
	if !protocols.PointsOf(x.env).Hit(&pointThrottleAbort) &&
		(len(c.proofCarriers) < c.groupSize || slices.Contains(c.preferredClients, to) || ranksLowest) {
		delete(c.waitingClients, to)
		c.proofCarriers[to] = struct{}{}
		return false
	}
	if f.Instance < x.current.number {
		// A later instance has started, so do not queue the client for this ABORT. The client will be redirected by
		// HERE, or will request the ABORT again.
		if now := x.env.Now(); now.Sub(c.groupGrownAt) >= c.groupInterval && !x.congested(c.groupGrownAt) {
			c.groupGrownAt = now
			c.growClientGroup(x)
		}
		return true
	}
	c.waitingClients[to] = struct{}{}
	if c.timer == 0 {
		c.timer = x.env.SetTimer(c.groupInterval, timerAbortThrottle, f.Instance)
	}
	return true
}

// growClientGroup doubles the number of clients that get the ABORT next, and the delay until they get it. On a slow
// link the delay quadruples, because the proofs that these clients forward would delay the proofs already in transit.
func (c *abortThrottle) growClientGroup(x *Replica) {
	c.groupSize = min(2*c.groupSize, maxTrackedClients)
	if c.slowLink {
		c.groupInterval = backoff.Doubled(c.groupInterval, 2, maxTimeoutFactor*x.opt.maxClientTimeout)
	} else {
		c.groupInterval = backoff.Doubled(c.groupInterval, 1, 64*x.opt.resendInterval)
	}
}

// compareClientRank orders clients by rank, which is a hash of the client id and so the same at all replicas. Clients
// get the ABORT in this order. Consecutive ids usually share a connection; hashing spreads them out, so that one lost
// packet cannot stall all clients that forward the proof.
func compareClientRank(a, b protocols.NodeID) int {
	const golden = 0x9E3779B1 // an odd multiplier maps distinct ids to distinct ranks
	return cmp.Compare(golden*uint32(a), golden*uint32(b))
}

// takeWaitingClients removes and returns up to n waiting clients, lowest rank first.
func (c *abortThrottle) takeWaitingClients(n int) protocols.Group {
	ids := make(protocols.Group, 0, len(c.waitingClients))
	for id := range c.waitingClients {
		ids = append(ids, id)
	}
	slices.SortFunc(ids, compareClientRank)
	ids = ids[:min(n, len(ids))]
	for _, id := range ids {
		delete(c.waitingClients, id)
	}
	return ids
}

// onAbortThrottleTimer sends the ABORT of a stopped instance to the next group of waiting clients.
func (x *Replica) onAbortThrottleTimer(instance uint64) {
	i := slices.IndexFunc(x.stoppedInstances, func(f retainedInstance) bool { return f.Instance == instance })
	if i < 0 {
		return
	}
	f, c := &x.stoppedInstances[i], x.stoppedInstances[i].clientThrottle
	c.timer = 0
	if limit := maxTimeoutFactor * x.opt.maxClientTimeout; c.slowLink && c.groupInterval < limit &&
		x.congested(x.env.Now()) {
		// The link is still congested. Once the queued ABORTs have arrived, their receivers need about as long again to
		// forward the proof, so postpone the next group of clients.
		c.groupInterval = min(2*c.groupInterval, limit)
		c.timer = x.env.SetTimer(c.groupInterval, timerAbortThrottle, instance)
		return
	}
	ids := c.takeWaitingClients(c.groupSize)
	for _, id := range ids {
		c.proofCarriers[id] = struct{}{}
	}
	if len(ids) > 0 {
		x.env.Multicast(ids, x.signedAbort(f))
	}
	c.growClientGroup(x)
	if len(c.waitingClients) > 0 {
		c.timer = x.env.SetTimer(c.groupInterval, timerAbortThrottle, instance)
	}
}
