// SPDX-License-Identifier: Apache-2.0

package backoff

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Pacer limits the batch size of a leader whose uplink is the bottleneck. One large batch would occupy a slow link for
// so long that the other replicas would time out. Several small batches take as long in total, but each counts as
// progress. A Pacer has no effect while the link keeps up. The zero value is ready for use.
type Pacer struct {
	recentProposals [16]proposal // ring buffer of recent proposals
	proposalCount   uint
	// The estimated link rate is rateBytes bytes of proposals per ratePeriod. measuredAt is the time of that estimate.
	rateBytes  int
	ratePeriod time.Duration
	measuredAt protocols.Time
	// The last two intervals without congestion. Each holds the interval's start time and the bytes proposed in it.
	previousInterval, currentInterval proposal
}

type proposal struct {
	at    protocols.Time
	bytes int
}

// FirstBatch is the batch size in bytes for a new leader until its first decision. A new leader starts with a backlog
// and no estimate of its link rate, and a slow link may be why its predecessor failed.
const FirstBatch = 16 << 10

// estimateLifetimeFactor is how long a rate estimate stays valid after the queue has drained, in multiples of the
// timeout.
const estimateLifetimeFactor = 8

// Sent records a proposal of the given size.
func (p *Pacer) Sent(now protocols.Time, bytes int) {
	p.recentProposals[p.proposalCount%uint(len(p.recentProposals))] = proposal{now, bytes}
	p.proposalCount++
	p.currentInterval.bytes += bytes
}

// Limit returns the maximum size of the next batch: the bytes that the link carries in a quarter of the timeout, capped
// at the parameter limit. A batch may always hold one request, even if that request is larger. The f slowest peers are
// ignored, since they may be faulty.
func (p *Pacer) Limit(env protocols.Env, peers protocols.Group, f int, timeout time.Duration, limit int) int {
	now := env.Now()
	if delay := Congestion(env, peers, f, timeout/8); delay > 0 {
		// By Little's law, the link rate is about the queued bytes divided by the queue delay.
		queued := 0
		for _, x := range p.recentProposals[:min(p.proposalCount, uint(len(p.recentProposals)))] {
			if now.Sub(x.at) <= delay {
				queued += x.bytes
			}
		}
		if queued > 0 {
			p.rateBytes, p.ratePeriod, p.measuredAt = queued, delay, now
		}
		p.previousInterval, p.currentInterval = proposal{}, proposal{at: now}
	} else if now.Sub(p.currentInterval.at) >= timeout/8 {
		// The link was free of congestion for the whole current interval, so it has carried at least the proposals of
		// the previous interval. Raise the estimate to that rate. The estimate can be far too low if the queue held
		// other messages, or waited for a retransmission.
		carried, per := p.previousInterval.bytes, now.Sub(p.previousInterval.at)
		if p.ratePeriod > 0 && bytesCarriedIn(timeout, carried, per) > bytesCarriedIn(timeout, p.rateBytes, p.ratePeriod) {
			p.rateBytes, p.ratePeriod = carried, per
		}
		p.previousInterval, p.currentInterval = p.currentInterval, proposal{at: now}
	}
	if p.ratePeriod == 0 || now.Sub(p.measuredAt)/estimateLifetimeFactor > timeout {
		return limit
	}
	return int(min(bytesCarriedIn(timeout/4, p.rateBytes, p.ratePeriod), int64(limit)))
}

// bytesCarriedIn returns how many bytes a link carries in the time d. The other two parameters give the link's rate, as
// a number of bytes and the time needed to carry them.
func bytesCarriedIn(d time.Duration, bytes int, per time.Duration) int64 {
	permille := int64(d / max(per/1000, 1))
	return int64(bytes) * min(permille, 1<<20) / 1000
}

// Congestion returns the (f+1)-th longest delay of the send queues to the peers. It returns 0 if that delay is below
// threshold.
func Congestion(env protocols.Env, peers protocols.Group, f int, threshold time.Duration) time.Duration {
	var long []time.Duration
	for i, id := range peers {
		if len(long)+len(peers)-i <= f {
			return 0
		}
		if id == env.Self() {
			continue
		}
		if d := protocols.QueueDelay(env, id); d >= threshold {
			long = append(long, d)
		}
	}
	if len(long) <= f {
		return 0
	}
	slices.Sort(long)
	return long[len(long)-1-f]
}
