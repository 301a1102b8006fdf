// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// trackedClients is the number of clients for which a Progress records the last execution.
	trackedClients = 256
	// trackingTimeout is the idle time after which another client may replace a tracked client.
	trackingTimeout = 16 * time.Second
	// unitBytes is the number of operation bytes that count as one unit of work, the same as one request.
	unitBytes = 256
	// minWork is the number of work units that a leader must order per timeout to count as busy rather than slow.
	minWork = 32
	// maxBusyWaitFactor bounds, in multiples of the usual limit, how long a busy leader may leave a request waiting.
	maxBusyWaitFactor = 16
)

// Progress tracks the order in which a replica sees requests being served, in bounded time and space. The zero value is
// ready for use.
//
// A client has one open request at a time, so it issued each request after its previous request was served. If a
// request is served although it was issued long after another request that still waits, the leader is not serving its
// queue in order. This test needs no knowledge of the leader's queue, the cluster's capacity or the network's speed.
//
// Mostly idle clients send too rarely for this test, so the waits of served requests are a second signal; see Starved.
type Progress struct {
	// ClientMax is Config.Max of the clients. With 0, no request counts as starved.
	ClientMax time.Duration

	waits     waits
	last      protocols.Time // when the last request was served
	overtaken protocols.Time // a request that was issued after this time has been served
	work      uint64         // one unit per request, and one more per unitBytes
	clients   *[trackedClients]served

	// State of Slow: the last time at which work had grown by minWork, and the value of work at that time.
	pacedAt   protocols.Time
	pacedWork uint64

	// State of Unfair: the time and work of its last sample, and whether the leader did enough work between the last two
	// samples.
	sampledAt   protocols.Time
	sampledWork uint64
	busy        bool
}

type served struct {
	client protocols.NodeID
	at     protocols.Time
}

// Served records that a new request has been ordered or executed. bytes is the size of its operation.
func (p *Progress) Served(now protocols.Time, k protocols.RequestKey, bytes int) {
	client := k.Client
	p.waits.served(now, k)
	if p.clients == nil {
		p.clients = new([trackedClients]served)
	}
	p.last = now
	p.work += 1 + uint64(bytes/unitBytes)
	if p.work-p.pacedWork >= minWork {
		p.pacedAt, p.pacedWork = now, p.work
	}
	switch s := &p.clients[uint32(client)%trackedClients]; {
	case s.client == client:
		p.overtaken, s.at = max(p.overtaken, s.at), now
	case s.client == 0 || now.Sub(s.at) > trackingTimeout:
		*s = served{client, now}
	}
}

// Within reports whether a request has been served in the last d.
func (p *Progress) Within(now protocols.Time, d time.Duration) bool {
	return p.work > 0 && now.Sub(p.last) < d
}

// Overtaken reports whether a waiting request was passed over: another request was both issued and served in the second
// half of its wait. The first half allows for differences in network delay.
func (p *Progress) Overtaken(now protocols.Time, waited time.Duration) bool {
	return p.overtaken > 0 && now.Sub(p.overtaken) < waited/2
}

// Starved reports whether a request has waited for ClientMax, and no queue explains its wait: in a long queue, the
// requests that are being served have waited long too.
func (p *Progress) Starved(waited time.Duration) bool {
	return p.ClientMax > 0 && waited >= p.ClientMax && !p.waits.common(waited)
}

// ResetWaits discards the waits of the requests served so far, which do not describe the queue of a new instance.
func (p *Progress) ResetWaits() { p.waits = waits{} }

// Slow reports whether the leader is below the pace that Unfair demands. It needs no regular calls. An idle cluster is
// slow too, so the caller has to know that a request has waited for at least the timeout.
func (p *Progress) Slow(now protocols.Time, timeout time.Duration, batchMax int) bool {
	return now.Sub(p.pacedAt) >= timeout*minWork/time.Duration(min(batchMax, minWork))
}

// Unfair reports whether the leader is to blame for the wait of the oldest request. waited counts only the time under
// this leader. Below limit, the result is false. From limit on, it is true unless the leader serves its queue in order
// and at a minimum pace: per timeout, 32 requests or 8 KiB, or batchMax requests if that is less. From 16 times the
// limit, it is always true. Call Unfair about once per timeout while requests wait.
func (p *Progress) Unfair(now protocols.Time, waited, limit, timeout time.Duration, batchMax int) bool {
	if span := now.Sub(p.sampledAt); span >= limit/3 {
		p.busy = p.work-p.sampledWork >= uint64(min(batchMax, minWork))*uint64(max(span/timeout, 1))
		p.sampledAt, p.sampledWork = now, p.work
	}
	return waited >= limit && (!p.busy || p.Overtaken(now, waited) || waited/maxBusyWaitFactor >= limit)
}

// OnProbe records a client's probe, and reports whether the client has reason to retransmit (Busy.Stalled). timeout is
// how long this replica waits for progress before it suspects the leader.
func (p *Progress) OnProbe(now protocols.Time, client protocols.NodeID, m *Probe, timeout time.Duration) bool {
	waited := time.Duration(m.Waited)
	total := p.waits.probed(now, protocols.RequestKey{Client: client, Timestamp: m.Timestamp}, min(waited, p.ClientMax))
	// An execution just after the request was sent does not show that the leader is still alive.
	return !p.Within(now, min(waited-waited/4, timeout)) || p.Overtaken(now, waited) || p.Starved(total)
}
