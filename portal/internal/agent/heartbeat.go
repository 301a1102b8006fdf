// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"slices"
	"sync"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	heartbeatPeriod = 100 * time.Millisecond
	// stallMS is the longest time between two heartbeats that is not a stall.
	stallMS = 250
	// A stall is extended by its own length, up to maxRecoveryMS, while queues drain.
	maxRecoveryMS = 1000
	// reconnectGraceMS is the time that a provider may need to reconnect to a broker that has restarted.
	reconnectGraceMS = 10_000
)

// stopwatch returns a monotonic clock in ms. Ledger time cannot measure stalls: its estimate
// steps back after an outage.
func stopwatch() func() uint64 {
	start := time.Now()
	return func() uint64 { return uint64(time.Since(start).Milliseconds()) }
}

// heartbeat records the periods in which a broker did not respond or this process did not run.
type heartbeat struct {
	elapsed func() uint64

	mu     sync.Mutex
	last   uint64
	stalls []span
}

// newHeartbeat counts the program's start as a stall, because broker and providers may have restarted with it.
func newHeartbeat(elapsed func() uint64) *heartbeat {
	return &heartbeat{elapsed: elapsed, last: elapsed(), stalls: []span{{0, reconnectGraceMS}}}
}

func (h *heartbeat) beat(reconnected bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := h.elapsed()
	if reconnected {
		h.stalls = addSpan(h.stalls, span{h.last, now + reconnectGraceMS})
	} else if gap := now - h.last; gap > stallMS {
		h.stalls = addSpan(h.stalls, span{h.last, now + min(gap, maxRecoveryMS)})
	}
	h.last = now
}

// since returns the stalls that end after a time, including one that is in progress.
func (h *heartbeat) since(from uint64) []span {
	h.mu.Lock()
	defer h.mu.Unlock()
	stalls := slices.Clone(h.stalls[firstEnding(h.stalls, from):])
	if now := h.elapsed(); now-h.last > stallMS {
		stalls = addSpan(stalls, span{h.last, now})
	}
	return stalls
}

// explains reports whether a period would have been within a limit without its stalls.
func (h *heartbeat) explains(period span, limitMS uint64) bool {
	return period.length()-overlap(h.since(period[0]), period) <= limitMS
}

// watchProcess beats until ctx ends, which detects only the stalls of this process.
func (h *heartbeat) watchProcess(ctx context.Context) {
	for sleep(ctx, heartbeatPeriod) == nil {
		h.beat(false)
	}
}

// watchBroker beats after each round trip to a broker until ctx ends. It has its own connection, on which no provider
// can queue messages. The round trip is a subscription, because the broker checks that against the ledger like a frame.
func (h *heartbeat) watchBroker(ctx context.Context, address string, edit ...func(*paho.ClientOptions)) {
	broker, err := brokerURL(address)
	if err != nil {
		return
	}
	completes := func(t paho.Token) bool {
		select {
		case <-t.Done():
			return t.Error() == nil
		case <-time.After(time.Minute):
		case <-ctx.Done():
		}
		return false
	}
	topic := feed.Topic(market.ID{}, "heartbeat")
	for failed := false; !failed || sleep(ctx, time.Second) == nil; failed = true {
		o := mqttOptions(broker).SetAutoReconnect(false).SetKeepAlive(10 * time.Second)
		for _, f := range edit {
			f(o)
		}
		c := paho.NewClient(o)
		for up := completes(c.Connect()); up && completes(c.Subscribe(topic, 0, nil)); failed = false {
			h.beat(failed)
			up = completes(c.Unsubscribe(topic)) && sleep(ctx, heartbeatPeriod) == nil
		}
		c.Disconnect(0)
	}
}
