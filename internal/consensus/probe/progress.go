// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// sampled is the number of clients whose last execution a Progress remembers.
	sampled = 256
	// sampleLife is after how long a client that does not return gives up its place to another one.
	sampleLife = 16 * time.Second
	// unitBytes is how many bytes of operations count as much work as one more request.
	unitBytes = 256
	// minWork is how much a leader has to order per timeout to count as busy rather than slow.
	minWork = 32
	// maxExcuse bounds, in multiples of the usual limit, how long a busy leader may leave a request waiting.
	maxExcuse = 16
)

// Progress is what a replica observes of the order in which requests are served. Its time and space are bounded. The
// zero value is ready for use.
//
// A client has one request open, so it issued the request that is served now after its previous one was served. If that
// happened long after another request arrived, which still waits, the leader does not serve its queue in order. This
// needs no knowledge of the leader's queue, the capacity of the cluster or the speed of the network.
//
// Mostly idle clients return too rarely for that, so the waits of served requests are a second source; see Starved.
type Progress struct {
	// ClientMax is Config.Max of the clients. With 0, no request counts as starved.
	ClientMax time.Duration

	waits     waits
	last      protocols.Time // of the last request served
	overtaken protocols.Time // a request that was issued after this time has been served
	work      uint64         // one unit per request, and one more per unitBytes
	clients   *[sampled]served

	// Of Slow: when another minWork was last complete, and work at that time.
	pacedAt   protocols.Time
	pacedWork uint64

	// Of Unfair: work when it last took a sample, and whether enough had been done since the sample before.
	sampledAt   protocols.Time
	sampledWork uint64
	busy        bool
}

type served struct {
	client protocols.NodeID
	at     protocols.Time
}

// Served notes that a new request, whose operation has so many bytes, has been ordered or executed.
func (p *Progress) Served(now protocols.Time, k protocols.RequestKey, bytes int) {
	client := k.Client
	p.waits.served(now, k)
	if p.clients == nil {
		p.clients = new([sampled]served)
	}
	p.last = now
	p.work += 1 + uint64(bytes/unitBytes)
	if p.work-p.pacedWork >= minWork {
		p.pacedAt, p.pacedWork = now, p.work
	}
	switch s := &p.clients[uint32(client)%sampled]; {
	case s.client == client:
		p.overtaken, s.at = max(p.overtaken, s.at), now
	case s.client == 0 || now.Sub(s.at) > sampleLife:
		*s = served{client, now}
	}
}

// Within reports whether a request has been served in the last d.
func (p *Progress) Within(now protocols.Time, d time.Duration) bool {
	return p.work > 0 && now.Sub(p.last) < d
}

// Overtaken reports whether a request that has waited so long was passed over: another one was issued and served in the
// second half of that time. The first half is tolerance for paths of different lengths.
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

// Unfair reports whether the leader is to blame for the oldest request, which has waited so long under it. It is not
// before limit. After that it is, unless it serves its queue in order and at a real pace: in each timeout 32 requests or
// 8 KiB, or a batch of batchMax if that is less. Even then it is to blame after 16 times the limit. Call it about once
// per timeout while requests wait.
func (p *Progress) Unfair(now protocols.Time, waited, limit, timeout time.Duration, batchMax int) bool {
	if span := now.Sub(p.sampledAt); span >= limit/3 {
		p.busy = p.work-p.sampledWork >= uint64(min(batchMax, minWork))*uint64(max(span/timeout, 1))
		p.sampledAt, p.sampledWork = now, p.work
	}
	return waited >= limit && (!p.busy || p.Overtaken(now, waited) || waited/maxExcuse >= limit)
}

// OnProbe records a client's probe, and reports whether the client has reason to retransmit (Busy.Stalled). timeout is
// how long this replica waits for progress before it suspects the leader.
func (p *Progress) OnProbe(now protocols.Time, client protocols.NodeID, m *Probe, timeout time.Duration) bool {
	waited := time.Duration(m.Waited)
	total := p.waits.probed(now, protocols.RequestKey{Client: client, Timestamp: m.Timestamp}, min(waited, p.ClientMax))
	// What was executed just after the request was sent does not show that the leader is still alive.
	return !p.Within(now, min(waited-waited/4, timeout)) || p.Overtaken(now, waited) || p.Starved(total)
}
