// SPDX-License-Identifier: Apache-2.0

package agents

import (
	"time"

	"github.com/edgebft/edgebft/internal/contract/clockview"
	"github.com/edgebft/edgebft/protocols"
)

const (
	// maxReadingAge is how long a clock reuses a reading. It bounds the number of signatures that requests can cause.
	maxReadingAge = 50 * time.Millisecond
	// A clock cannot answer a request until its ledger has reached the requested tick and the host's wall clock is ahead
	// of ledger time. The clock rechecks such a request every viewPollInterval, at most maxViewPolls times. By then, the
	// collector has resent the request.
	viewPollInterval = 10 * time.Millisecond
	maxViewPolls     = 100
	// rewindDelay is how long a clock must be far behind the ledger's last tick before it signs its reading anyway. The
	// tick after a rewind may advance ledger time by a whole step, so rewinds must be rarer than one per step.
	rewindDelay = 5 * time.Second
)

// answerWithView handles a collector's request if the clock can observe its replica's ledger (ClockConfig.View).
func (c *Clock) answerWithView(collector int, r ClockRequest, p *clockview.Position) {
	if r.Tick == 0 || r.Tick > p.Tick+1 {
		c.send(c.cfg.Collectors[collector], ClockReport{Time: p.Paused, Signature: make([]byte, 64)})
	}
	if r.Tick > 0 {
		c.cfg.View.RecordRequest()
	}
	w := &c.pendingRequests[collector]
	c.env.CancelTimer(w.timer)
	*w = pendingRequest{request: r}
	c.reportNextTick(collector, p)
}

// reportNextTick answers a collector's pending request with a reading for the tick after position p, even if the
// request names an earlier tick. A request for a later tick waits until the replica has caught up.
func (c *Clock) reportNextTick(collector int, p *clockview.Position) {
	w := &c.pendingRequests[collector]
	if w.request.Tick <= p.Tick+1 && c.refreshReading(p, w.request.After) {
		c.send(c.cfg.Collectors[collector], c.reading)
		// A low reading does not count, because a stop is then due to this validator's clock.
		if w.request.Tick == c.reading.Tick && c.reading.Time > p.Reading {
			c.cfg.View.RecordSigned(c.reading.Tick)
		}
		return
	}
	if w.pollCount++; w.pollCount <= maxViewPolls {
		w.timer = c.env.SetTimer(viewPollInterval, 0, uint64(collector))
	}
}

// refreshReading ensures that c.reading is recent, and would advance or rewind a ledger that is at position p. It
// returns false if the wall clock is not ahead of the ledger, unless it has been set back.
func (c *Clock) refreshReading(p *clockview.Position, after uint64) bool {
	now := uint64(max(c.env.Clock().Sub(c.cfg.Origin).Milliseconds(), 0))
	recent := c.env.Now().Sub(c.readAt) < maxReadingAge
	if c.cfg.Source != nil {
		now = max(c.cfg.Source(), after+1, p.Reading+1)
		recent = now == c.reading.Time
	}
	setBack := c.setBack.observe(c.env.Now(), now, p)
	if c.reading.Tick == p.Tick+1 && (c.reading.Time > p.Reading || setBack) && recent {
		return true
	}
	if now <= p.Reading && !setBack {
		return false
	}
	c.reading, c.readAt = c.newReport(p.Tick+1, now), c.env.Now()
	return true
}

// setBackDetector measures how long a wall clock has been far behind the ledger's last tick.
type setBackDetector struct {
	isBehind bool
	since    protocols.Time
	rewound  uint64 // Position.Rewound at the time "since"
}

// observe reports whether the readings have been low enough for a rewind for rewindDelay. Each rewind restarts the
// delay. A reading of 0 never counts, because the clock is then before the ledger's origin, and does not advance.
func (d *setBackDetector) observe(now protocols.Time, reading uint64, p *clockview.Position) bool {
	isBehind := 0 < reading && reading < p.RewindBelow
	if !isBehind || !d.isBehind || d.rewound != p.Rewound {
		*d = setBackDetector{isBehind: isBehind, since: now, rewound: p.Rewound}
	}
	return now.Sub(d.since) >= rewindDelay
}
