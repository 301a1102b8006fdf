// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// maxTrackedClients is the number of clients for which a Progress records the last execution.
	maxTrackedClients = 256
	// trackingTimeout is the idle time after which another client may replace a tracked client.
	trackingTimeout = 16 * time.Second
	// bytesPerWorkUnit is the number of operation bytes that count as one unit of work. Each request also counts as one
	// unit.
	bytesPerWorkUnit = 256
	// minWorkUnits is the number of work units that a leader must order per timeout to count as busy rather than slow.
	minWorkUnits = 32
	// maxBusyWaitFactor is how long a busy leader may leave a request waiting, in multiples of the limit that is passed
	// to Unfair.
	maxBusyWaitFactor = 16
)

// Progress tracks the order in which a replica sees requests being served, in bounded time and space. The zero value is
// ready for use.
//
// A client has one open request at a time, so it issued each request after its previous request was served. That gives
// a lower bound on the time at which a request was issued. If the leader serves a request that was issued long after a
// request that is still waiting, the leader is not serving its queue in order. This test needs no knowledge of the
// leader's queue, the cluster's capacity or the network's speed.
//
// Clients that are mostly idle send too rarely for this test. The waiting times of served requests are therefore used
// as a second signal; see Starved.
type Progress struct {
	// ClientMax is Config.Max of the clients. With 0, no request counts as starved.
	ClientMax time.Duration

	waits           waitTracker
	lastServedAt    protocols.Time // when the last request was served
	overtakenBefore protocols.Time // a request issued after this time was served, overtaking older requests
	workUnits       uint64         // one unit per request, and one more per bytesPerWorkUnit
	clients         *[maxTrackedClients]servedClient

	// These fields are for the method Slow. Each time the leader completes another minWorkUnits of work, they record the
	// time and the value of workUnits.
	minWorkDoneAt      protocols.Time
	workUnitsAtMinWork uint64

	// These fields are for the method Unfair. They hold the time of the last sample, the value of workUnits at that time,
	// and whether the leader did enough work between the last two samples.
	sampledAt         protocols.Time
	workUnitsAtSample uint64
	isLeaderBusy      bool
}

type servedClient struct {
	client protocols.NodeID
	at     protocols.Time
}

// Served records that a new request has been ordered or executed. bytes is the size of its operation.
func (p *Progress) Served(now protocols.Time, k protocols.RequestKey, bytes int) {
	client := k.Client
	p.waits.recordServed(now, k)
	if p.clients == nil {
		p.clients = new([maxTrackedClients]servedClient)
	}
	p.lastServedAt = now
	p.workUnits += 1 + uint64(bytes/bytesPerWorkUnit)
	if p.workUnits-p.workUnitsAtMinWork >= minWorkUnits {
		p.minWorkDoneAt, p.workUnitsAtMinWork = now, p.workUnits
	}
	switch s := &p.clients[uint32(client)%maxTrackedClients]; {
	case s.client == client:
		p.overtakenBefore, s.at = max(p.overtakenBefore, s.at), now
	case s.client == 0 || now.Sub(s.at) > trackingTimeout:
		*s = servedClient{client, now}
	}
}

// Within reports whether any request was served less than the duration d ago.
func (p *Progress) Within(now protocols.Time, d time.Duration) bool {
	return p.workUnits > 0 && now.Sub(p.lastServedAt) < d
}

// Overtaken reports whether the leader has passed over a request that has waited for the given duration. That is the
// case if another request was both issued and served within the last waited/2. Requests issued earlier do not count,
// because differences in network delay could explain their order.
func (p *Progress) Overtaken(now protocols.Time, waited time.Duration) bool {
	return p.overtakenBefore > 0 && now.Sub(p.overtakenBefore) < waited/2
}

// Starved reports whether a request has waited for at least ClientMax although recently served requests waited much
// less. A long queue cannot be the cause then, because it would have delayed those requests too.
func (p *Progress) Starved(waited time.Duration) bool {
	return p.ClientMax > 0 && waited >= p.ClientMax && !p.waits.isCommonWait(waited)
}

// ResetWaits discards the recorded waiting times. Call it when a new protocol instance starts, because the old times do
// not describe that instance's queue.
func (p *Progress) ResetWaits() { p.waits = waitTracker{} }

// Slow reports whether the leader serves requests below the minimum pace of [Progress.Unfair]. Unlike Unfair, it need
// not be called regularly. An idle cluster also counts as slow, so the caller must check that a request has waited for
// at least the timeout.
func (p *Progress) Slow(now protocols.Time, timeout time.Duration, batchMax int) bool {
	return now.Sub(p.minWorkDoneAt) >= timeout*minWorkUnits/time.Duration(min(batchMax, minWorkUnits))
}

// Unfair reports whether the leader is to blame for the wait of the oldest request. The parameter waited is how long
// that request has waited under the current leader. The result is:
//   - false if waited is below limit;
//   - true if waited is at least 16 times limit;
//   - otherwise true unless the leader serves its queue in order and at the minimum pace.
//
// The minimum pace is 32 requests or 8 KiB per timeout, or batchMax requests if that is less. Call Unfair about once
// per timeout while requests wait.
func (p *Progress) Unfair(now protocols.Time, waited, limit, timeout time.Duration, batchMax int) bool {
	if span := now.Sub(p.sampledAt); span >= limit/3 {
		p.isLeaderBusy = p.workUnits-p.workUnitsAtSample >= uint64(min(batchMax, minWorkUnits))*uint64(max(span/timeout, 1))
		p.sampledAt, p.workUnitsAtSample = now, p.workUnits
	}
	return waited >= limit && (!p.isLeaderBusy || p.Overtaken(now, waited) || waited/maxBusyWaitFactor >= limit)
}

// OnProbe records a client's probe, and reports whether the client has reason to retransmit (Busy.Stalled). timeout is
// how long this replica waits for progress before it suspects the leader.
func (p *Progress) OnProbe(now protocols.Time, client protocols.NodeID, m *Probe, timeout time.Duration) bool {
	waited := time.Duration(m.Waited)
	total := p.waits.recordProbe(now, protocols.RequestKey{Client: client, Timestamp: m.Timestamp},
		min(waited, p.ClientMax))
	// Only recent executions show that the leader is alive, so ignore those in the first quarter of the client's wait.
	return !p.Within(now, min(waited-waited/4, timeout)) || p.Overtaken(now, waited) || p.Starved(total)
}
