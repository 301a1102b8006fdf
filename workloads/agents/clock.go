// SPDX-License-Identifier: Apache-2.0

package agents

import (
	"time"

	"github.com/edgebft/edgebft/internal/contract/clockview"
	"github.com/edgebft/edgebft/protocols"
)

// Memory is the number of recent reports that a clock retains for resending if it has no ClockConfig.View.
const Memory = 16

// ClockConfig configures the clock of one replica.
type ClockConfig struct {
	// Seed is the seed of the replica's application key, and Scheme is its signature scheme.
	Seed   [32]byte
	Scheme protocols.AppScheme
	Ledger Ledger
	// Origin is the wall clock at ledger time 0.
	Origin protocols.Time
	// Collectors are the nodes whose requests are answered.
	Collectors protocols.Group
	// Source, if set, replaces the wall clock and returns ledger time in ms. While the value of Source does not change,
	// the clock adds 1 ms for each tick. A clock with a Source also trusts ClockRequest.After, so use Source only for
	// generated workloads.
	Source func() uint64
	// View shows the last tick in the replica's ledger. If View is set, the clock signs only the tick that the ledger
	// expects next. While View is nil or empty, the clock trusts the tick numbers of its collectors.
	View *clockview.View
}

// Clock signs readings of the wall clock of its host. It implements
// protocols.Node.
type Clock struct {
	cfg         ClockConfig
	env         protocols.Env
	hasLostDisk bool
	// The clock signs no new reading for any tick up to and including lastClosedTick.
	lastClosedTick uint64
	signedReports  []ClockReport // the most recent reports, in ascending order of tick
	// pendingRequests holds, for each collector, at most one request that cannot be answered yet.
	pendingRequests []pendingRequest

	// reading is the latest signed clock reading, and readAt is when it was signed. They are used only if the clock can
	// observe its ledger (ClockConfig.View). Other clocks use hasLostDisk, lastClosedTick and signedReports instead.
	reading ClockReport
	readAt  protocols.Time
	setBack setBackDetector
}

type pendingRequest struct {
	request   ClockRequest
	timer     protocols.TimerID
	pollCount int
}

var _ protocols.Node = (*Clock)(nil)

// NewClock returns the clock of one replica.
func NewClock(cfg ClockConfig) *Clock {
	return &Clock{cfg: cfg, pendingRequests: make([]pendingRequest, len(cfg.Collectors))}
}

// Start implements protocols.Node.
func (c *Clock) Start(env protocols.Env, boot protocols.Boot) {
	c.env = env.Sub(Path)
	switch boot.Kind {
	case protocols.Wiped:
		c.hasLostDisk = true
		c.env.Compact(&ClockRecord{Wiped: true})
	case protocols.Recovered:
		for _, r := range boot.For(c.env.Path()).Records {
			if rec, ok := r.Message.(*ClockRecord); ok {
				c.hasLostDisk, c.lastClosedTick, c.signedReports = rec.Wiped, rec.Floor, append([]ClockReport(nil), rec.Reports...)
			}
		}
	}
}

// Receive implements protocols.Node.
func (c *Clock) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	r, ok := m.(*ClockRequest)
	i := c.cfg.Collectors.Index(e.From)
	if !ok || i < 0 || e.Path != c.env.Path() {
		return
	}
	if p := c.cfg.View.Load(); p != nil {
		c.answerWithView(i, *r, p)
		return
	}
	if c.hasLostDisk { // after a disk loss, skip the ticks that this clock may already have signed
		if !r.Synced {
			return
		}
		c.hasLostDisk, c.lastClosedTick = false, max(r.Tick, r.Tick+1)
		c.env.Compact(&ClockRecord{Floor: c.lastClosedTick})
		return
	}
	c.answerWithoutView(i, *r)
}

// Timeout implements protocols.Node. It reconsiders a waiting request.
func (c *Clock) Timeout(t protocols.Timer) {
	if i := int(t.Arg); i < len(c.pendingRequests) && c.pendingRequests[i].timer == t.ID {
		c.pendingRequests[i].timer = 0
		if p := c.cfg.View.Load(); p != nil {
			c.reportNextTick(i, p)
		} else {
			c.answerWithoutView(i, c.pendingRequests[i].request)
		}
	}
}

// answerWithoutView handles a collector's request if the clock cannot observe its replica's ledger.
func (c *Clock) answerWithoutView(collector int, r ClockRequest) {
	w := &c.pendingRequests[collector]
	c.env.CancelTimer(w.timer)
	*w = pendingRequest{}
	to := c.cfg.Collectors[collector]
	if n := len(c.signedReports); n > 0 && r.Tick <= c.signedReports[n-1].Tick {
		for i := range c.signedReports[:n-1] {
			if c.signedReports[i].Tick == r.Tick {
				c.send(to, c.signedReports[i])
			}
		}
		c.send(to, c.signedReports[n-1]) // also send the latest report, so that the collector can catch up
		return
	}
	if r.Tick <= c.lastClosedTick {
		return
	}
	clock := int64(c.env.Clock() - c.cfg.Origin)
	now := clock / int64(time.Millisecond)
	if c.cfg.Source != nil {
		now = int64(max(c.cfg.Source(), r.After+1))
	}
	if now <= 0 || uint64(now) <= r.After {
		if r.After >= 1<<43 { // no wall clock will reach this time
			return
		}
		past := int64(r.After+1)*int64(time.Millisecond) - clock
		*w = pendingRequest{request: r, timer: c.env.SetTimer(time.Duration(max(past, 1)), 0, uint64(collector))}
		return
	}
	c.signAndLog(r.Tick, uint64(now))
	c.send(to, c.signedReports[len(c.signedReports)-1])
}

func (c *Clock) newReport(tick, now uint64) ClockReport {
	c.env.Auth().Charge(protocols.OpSign, 0)
	sig := c.cfg.Scheme.Sign(c.cfg.Seed, c.cfg.Ledger.Message(tick, now))
	return ClockReport{Tick: tick, Time: now, Signature: sig[:]}
}

func (c *Clock) signAndLog(tick, now uint64) {
	if len(c.signedReports) == Memory {
		c.signedReports = append(c.signedReports[:0], c.signedReports[1:]...)
	}
	c.signedReports = append(c.signedReports, c.newReport(tick, now))
	c.lastClosedTick = tick
	// This log record replaces all earlier records, so the log stays small.
	c.env.Compact(&ClockRecord{Floor: c.lastClosedTick, Reports: append([]ClockReport(nil), c.signedReports...)})
}

func (c *Clock) send(to protocols.NodeID, r ClockReport) { c.env.Send(to, &r) }
