// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/probe"
)

// This file holds the backstop behind a client's adaptive timeouts; see decision 25 in doc.go.

// untilBackstop returns the time left until the client must send PANIC, whatever the replicas have answered. The first
// deadline counts from the invocation, so that switches do not restart it. The later ones follow at the configured
// client_timeout_max, because replicas keep a PANIC for only twice that long.
func (c *Client) untilBackstop() time.Duration {
	untilOverdue := probe.AbortFactor*c.timeoutCap() - c.Waited()
	if c.pending.backstopFiredAt == 0 {
		return untilOverdue
	}
	// On a slow network, the request may have seemed overdue only because no round trip had been measured yet.
	return max(untilOverdue, c.maxTimeout-c.env.Now().Sub(c.pending.backstopFiredAt))
}

// setTimer sets requestTimers.timerID. It fires after the delay or when the backstop expires, whichever is first.
func (c *Client) setTimer(delay time.Duration, kind uint32) {
	c.timers.timerID = c.env.SetTimer(min(delay, max(c.untilBackstop(), 0)), kind, c.pending.request.Timestamp)
}

// fireBackstop sends an urgent PANIC. That stops a fast instance, and keeps a Backup from ending.
func (c *Client) fireBackstop() {
	c.pending.backstopFiredAt = c.env.Now()
	c.broadcastPanic(true)
}
