// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"slices"
	"sync"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	heartbeatPeriod = 100 * time.Millisecond
	// stallThresholdMS is the threshold for stalls: a longer gap between two heartbeats counts as a stall.
	stallThresholdMS = 250
	// maxStallRecoveryMS caps the time that is allowed for queues to drain after a stall. Each recorded stall is extended
	// by its own length, up to this cap.
	maxStallRecoveryMS = 1000
	// reconnectGraceMS is the time that a provider may need to reconnect to a broker that has restarted.
	reconnectGraceMS = 10_000
)

// newStopwatch returns a monotonic clock in ms. Ledger time cannot measure stalls: its estimate
// steps back after an outage.
func newStopwatch() func() uint64 {
	start := time.Now()
	return func() uint64 { return uint64(time.Since(start).Milliseconds()) }
}

// heartbeat records the periods in which a broker did not respond or this process did not run.
type heartbeat struct {
	elapsedMS func() uint64

	mu         sync.Mutex
	lastBeatAt uint64
	stalls     []span
}

// newHeartbeat returns a heartbeat that records the first reconnectGraceMS after the program's start as a stall. The
// broker and the providers may have restarted together with this program.
func newHeartbeat(elapsed func() uint64) *heartbeat {
	return &heartbeat{elapsedMS: elapsed, lastBeatAt: elapsed(), stalls: []span{{0, reconnectGraceMS}}}
}

func (h *heartbeat) beat(reconnected bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := h.elapsedMS()
	if reconnected {
		h.stalls = addSpan(h.stalls, span{h.lastBeatAt, now + reconnectGraceMS})
	} else if gap := now - h.lastBeatAt; gap > stallThresholdMS {
		h.stalls = addSpan(h.stalls, span{h.lastBeatAt, now + min(gap, maxStallRecoveryMS)})
	}
	h.lastBeatAt = now
}

// stallsSince returns the stalls that end after a time, including one that is in progress.
func (h *heartbeat) stallsSince(from uint64) []span {
	h.mu.Lock()
	defer h.mu.Unlock()
	stalls := slices.Clone(h.stalls[firstSpanEndingFrom(h.stalls, from):])
	if now := h.elapsedMS(); now-h.lastBeatAt > stallThresholdMS {
		stalls = addSpan(stalls, span{h.lastBeatAt, now})
	}
	return stalls
}

// stallsExplainDelay reports whether the period, minus the stalls within it, is at most limitMS long.
func (h *heartbeat) stallsExplainDelay(period span, limitMS uint64) bool {
	return period.length()-overlapMS(h.stallsSince(period[0]), period) <= limitMS
}

// watchProcess records a heartbeat every heartbeatPeriod until ctx ends. It uses no network, so it detects only the
// stalls of this process.
func (h *heartbeat) watchProcess(ctx context.Context) {
	for ctxtime.Sleep(ctx, heartbeatPeriod) == nil {
		h.beat(false)
	}
}

// watchBroker records a heartbeat after each round trip to a broker, until ctx ends. It uses a separate connection, so
// that its round trips cannot queue behind a provider's messages. Each round trip is a subscription request, because
// the broker authorises subscriptions against the ledger just as it authorises frames, so the same stalls delay both.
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
	for failed := false; !failed || ctxtime.Sleep(ctx, time.Second) == nil; failed = true {
		o := mqttOptions(broker).SetAutoReconnect(false).SetKeepAlive(10 * time.Second)
		for _, f := range edit {
			f(o)
		}
		c := paho.NewClient(o)
		for up := completes(c.Connect()); up && completes(c.Subscribe(topic, 0, nil)); failed = false {
			h.beat(failed)
			up = completes(c.Unsubscribe(topic)) && ctxtime.Sleep(ctx, heartbeatPeriod) == nil
		}
		c.Disconnect(0)
	}
}
