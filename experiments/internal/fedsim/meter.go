// SPDX-License-Identifier: Apache-2.0

package fedsim

import (
	"math"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/protocols"
)

// payment identifies a remote payment by its transaction.
type payment struct {
	chainID        uint32
	account, nonce uint64
}

type eventKind uint8

const (
	paymentSubmitted eventKind = iota
	paymentRejected            // by the sender's ledger
	paymentCredited
	paymentReturned // refunded, or left unclaimed
)

type event struct {
	at      protocols.Time
	payment payment
	kind    eventKind
}

// events holds the payment events of one ledger in one step. It has duplicates, because every portal reports each
// receipt.
type events []event

func (e *events) add(at protocols.Time, p payment, kind eventKind) {
	*e = append(*e, event{at, p, kind})
}

func (e *events) onReceipt(at protocols.Time, r *federation.Receipt) {
	switch p := (payment{r.From, r.Account, r.Nonce}); r.Outcome {
	case federation.Credited:
		e.add(at, p, paymentCredited)
	case federation.Refunded, federation.LeftUnclaimed:
		e.add(at, p, paymentReturned)
	}
}

// maxSettlementTime exceeds the length of any run.
const maxSettlementTime = 10_000 * time.Hour

// baselineWindow is the period before the first outage in which the normal backlog is measured. It covers two exchanges
// of a busy relay, and excludes earlier peaks, such as at startup.
const baselineWindow = 2 * time.Second

// meter measures the payments of the load.
type meter struct {
	window  scenario.Window
	timeout time.Duration
	pending map[payment]protocols.Time // the time of submission

	// These fields cover the payments that were submitted in the measured window.
	counts                                  [paymentReturned + 1]int64
	creditedInTime                          int64
	settlementTimes                         *hdrhistogram.Histogram
	settlementSumMicros, maxSettlementNanos int64

	creditedInWindow int64
	lastPaymentEndAt protocols.Time

	disconnectedAt, reconnectedAt protocols.Time // the start of the first outage, and the end of the last
	baselinePending, maxPending   int            // peak backlogs: during baselineWindow, and over the whole run
	recoveryTime                  *result.Seconds
}

func newMeter(w scenario.Window, timeout time.Duration, outages []outage) *meter {
	m := &meter{
		window: w, pending: make(map[payment]protocols.Time), settlementTimes: hdrhistogram.New(1, int64(maxSettlementTime), 3),
		disconnectedAt: math.MaxInt64, timeout: timeout,
	}
	for _, o := range outages {
		m.disconnectedAt, m.reconnectedAt = min(m.disconnectedAt, protocols.Time(o.from)), max(m.reconnectedAt, protocols.Time(o.to))
	}
	return m
}

func (m *meter) inWindow(t protocols.Time) bool {
	return time.Duration(t) >= m.window.Start() && time.Duration(t) < m.window.End()
}

func (m *meter) collect(list *events) {
	for _, e := range *list {
		if e.kind == paymentSubmitted {
			m.pending[e.payment] = e.at
		}
		if since, ok := m.pending[e.payment]; ok {
			m.countEvent(e, since)
		}
	}
	*list = (*list)[:0]
}

func (m *meter) countEvent(e event, since protocols.Time) {
	if e.kind != paymentSubmitted {
		delete(m.pending, e.payment)
		m.lastPaymentEndAt = max(m.lastPaymentEndAt, e.at)
	}
	if e.kind == paymentCredited && m.inWindow(e.at) {
		m.creditedInWindow++
	}
	if !m.inWindow(since) {
		return
	}
	m.counts[e.kind]++
	if e.kind == paymentCredited {
		m.recordSettlement(e.at.Sub(since))
		if e.at.Sub(since) <= m.timeout {
			m.creditedInTime++
		}
	}
}

func (m *meter) recordSettlement(d time.Duration) {
	_ = m.settlementTimes.RecordValue(int64(d)) // it is below maxSettlementTime
	m.settlementSumMicros, m.maxSettlementNanos = m.settlementSumMicros+d.Microseconds(), max(m.maxSettlementNanos, int64(d))
}

func (m *meter) endStep(now protocols.Time) {
	m.maxPending = max(m.maxPending, len(m.pending))
	if now <= m.disconnectedAt {
		if m.disconnectedAt.Sub(now) < baselineWindow {
			m.baselinePending = max(m.baselinePending, len(m.pending))
		}
	} else if m.recoveryTime == nil && now >= m.reconnectedAt && len(m.pending) <= m.baselinePending {
		m.recoveryTime = new(result.Seconds(now - m.reconnectedAt))
	}
}

// Payments returns the measurements. Call it once, at the end of the run. "skipped" is true if the portals of a ledger
// have skipped blocks. Payments may have completed unobserved in those blocks.
func (f *Federation) Payments(now protocols.Time, skipped bool) *result.Payments {
	m := f.meter
	p := &result.Payments{
		Sent: m.counts[paymentSubmitted] - m.counts[paymentRejected], Credited: m.counts[paymentCredited], Returned: m.counts[paymentReturned],
		CreditedPerS: result.FixedRatio(m.creditedInWindow*result.Second, int64(m.window.Measure)),
		MaxPending:   int64(m.maxPending), RecoveryS: m.recoveryTime,
	}
	if !skipped || !f.Settled() {
		for _, since := range m.pending {
			if m.inWindow(since) {
				p.Pending++
				m.recordSettlement(now.Sub(since))
			}
		}
	}
	p.Unobserved = p.Sent - p.Credited - p.Returned - p.Pending
	if submitted := m.counts[paymentSubmitted]; submitted > 0 && p.Unobserved == 0 {
		p.ArrivedShare = new(result.FixedRatio(m.creditedInTime, submitted))
	}
	if p.SettlementMS = result.Summarise(m.settlementTimes, m.settlementSumMicros, m.maxSettlementNanos, p.Pending); p.SettlementMS.Count > 0 {
		p.SettlementMS.Mean *= result.Millis(time.Microsecond) // back to ns; a sum in ns could overflow
	}
	return p
}
