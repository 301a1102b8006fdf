// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
)

// Replica 0 is Byzantine. The others answer every probe at once, and report switches at any pace. The request's earlier
// latencies are arbitrary too.
func TestNoAnswerOrSwitchPostponesTheBackstop(t *testing.T) {
	const tick = 50 * time.Millisecond
	rapid.Check(t, func(rt *rapid.T) {
		c := startStubbedClient(t, rapid.SampledFrom([]*probe.Host{nil, {}, {View: 2}, {View: 3}}).Draw(rt, "host"))
		for kind := range c.latencies.smoothedByKind {
			c.latencies.smoothedByKind[kind] = time.Duration(rapid.Int64Range(0, int64(time.Hour)).Draw(rt, "latency"))
		}
		c.Invoke(1, nil)
		drawBusy := func(round uint32) *probe.Busy {
			return &probe.Busy{
				Timestamp: c.timestamp, Round: round, Held: rapid.Bool().Draw(rt, "held"),
				Stalled: rapid.IntRange(0, 7).Draw(rt, "stalled") == 7,
			}
		}
		deadline, nextActionAt := c.network.Now.Add(8*c.maxTimeout), c.network.Now
		for end := c.network.Now.Add(12 * c.maxTimeout); c.network.Now < end; {
			sent := c.advance(tick)
			for _, m := range scripted.Sent[*Panic](sent) {
				if m.Again && m.Timestamp == c.timestamp && m.Instance == c.current.number {
					deadline = max(deadline, c.network.Now.Add(c.maxTimeout))
				}
			}
			require.LessOrEqual(rt, c.network.Now, deadline, "no urgent PANIC")
			for _, m := range scripted.Sent[*probe.Probe](sent) {
				for _, id := range c.cfg.Replicas {
					c.deliver(id, drawBusy(m.Round))
				}
			}
			if c.network.Now < nextActionAt {
				continue
			}
			nextActionAt = c.network.Now.Add(tick * time.Duration(rapid.IntRange(1, 400).Draw(rt, "pause")))
			switch next := c.current.number + 1; rapid.IntRange(0, 4).Draw(rt, "action") {
			case 0:
				c.deliver(0, drawBusy(rapid.Uint32Range(0, 20).Draw(rt, "round")))
			case 1:
				c.deliver(0, &standBy{c.current.number})
				c.deliver(1, &standBy{c.current.number})
			case 2:
				c.deliver(0, &Here{Instance: next})
				c.deliver(1, &Here{Instance: next})
			case 3:
				c.NoteInnerLatency(time.Duration(rapid.Int64Range(0, int64(time.Hour)).Draw(rt, "inner latency")))
			case 4:
				if c.host != nil {
					c.host.View = next
				}
			}
		}
	})
}

// The PANICs name an earlier instance, as those of a client that has not yet heard of this Backup.
func TestBackupDoesNotEndWhileTheBackstopRepeatsItsPanic(t *testing.T) {
	const overdue = firstClient + 1
	r := startStubbed(t, stubSetup{adaptive: true, kinds: []int{1, 2}}).enter(2)
	for timestamp := range uint64(20) {
		r.onPanic(overdue, &Panic{Instance: 1, Timestamp: 1, Again: true})
		r.advance(r.opt.maxClientTimeout)
		r.order(firstClient, 1+timestamp, nil)
		require.False(t, hasSent(r.host, tagReady))
	}
	r.advance(time.Second)
	r.order(overdue, 1, nil)
	require.True(t, hasSent(r.host, tagReady))
}
