// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// A backup learns of a waiting request only after the client's timeout. This file keeps the two timeouts from adding
// up when the primary has crashed; see decision 23 in doc.go.

// pingWaitDivisor gives the part of the timeout within which a ping must be answered. A derived timeout is eight
// worst-case message delays, so this part is one worst-case round trip.
const pingWaitDivisor = 4

// pingIfPrimaryIsSilent pings all replicas if the primary has sent nothing for a quarter of the timeout. A backup calls
// it when it starts to wait for a delivery.
func (o *Orderer) pingIfPrimaryIsSilent() {
	p, now, timeout := &o.progress, o.env.Now(), o.ProgressTimeout()
	fixed := o.cfg.MaxTimeout <= o.cfg.Timeout
	if fixed || o.isPrimary() || o.storage.replaying || now.Sub(p.lastReceivedAt[o.Primary()]) < timeout/pingWaitDivisor {
		return
	}
	p.pingRepeated = p.pingedAt > 0 && p.pingedView == o.view && p.lastReceivedAt[o.Primary()] > p.pingedAt
	p.pingedAt, p.pingedView = now, o.view
	p.rttMeter.Ping()
	o.cancelTimer(&p.timer)
	p.timer = o.env.SetTimer(o.pingWait(timeout), timerProgress, 0)
}

// pingWait returns the time within which the primary must answer the current ping. After a false alarm in this view, it
// also allows for a lost packet. A faulty client could otherwise provoke pings until some of them were delayed.
func (o *Orderer) pingWait(timeout time.Duration) time.Duration {
	if o.progress.pingRepeated {
		return 2 * timeout / pingWaitDivisor
	}
	return timeout / pingWaitDivisor
}

// progressDeadline returns the time at which the current wait for a delivery times out.
func (o *Orderer) progressDeadline(timeout time.Duration) protocols.Time {
	p := &o.progress
	if o.primaryMissedPing() {
		return max(p.lastReceivedAt[o.Primary()].Add(timeout), p.pingedAt.Add(o.pingWait(timeout)))
	}
	return p.waitingSince.Add(timeout)
}

// primaryMissedPing reports whether a quorum without the primary has answered the ping of the current wait. On a slow
// network it returns false, because the primary's answer may be queued behind its proposals.
func (o *Orderer) primaryMissedPing() bool {
	p, answers := &o.progress, 1
	if p.pingedAt != p.waitingSince || p.lastReceivedAt[o.Primary()] >= p.pingedAt || p.rttMeter.Trip() > 0 {
		return false
	}
	for _, at := range p.lastReceivedAt {
		if at > p.pingedAt {
			answers++
		}
	}
	return answers >= o.cfg.N-o.cfg.F
}
