// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
)

// maxRecentEvents is the capacity of each of the two maps in eventComparison.recentEvents.
const maxRecentEvents = 4096

// eventComparison detects events that the portal in use omits. It streams the events of all portals, but delivers only
// those of the portal in use. An event that only another portal reports cannot be trusted, because events have no
// proofs. The caller receives a Resync event instead of such an event.
type eventComparison struct {
	client  *Client
	ledger  *provedLedger
	results chan response[Event]

	mu sync.Mutex
	// recentEvents holds the recently delivered events in two generations. When map 0 is full, it replaces map 1.
	recentEvents [2]map[Event]bool
}

// compareEvents streams events from all portals, cross-checks them (see eventComparison), and passes them to yield. It
// returns true if the stream must be restarted: the ledger was replaced, and the caller still wants events.
func (c *Client) compareEvents(ctx context.Context, l *provedLedger, query, after string, yield func(Event, error) bool,
) bool {
	ctx, cancel := c.watchLedger(ctx, l)
	defer cancel()
	x := &eventComparison{client: c, ledger: l, results: make(chan response[Event]), recentEvents: [2]map[Event]bool{{}}}
	for _, peer := range l.portals {
		go x.follow(withoutWarnings(ctx), peer, query, after)
	}
	for streams := len(l.portals); ; {
		select {
		case r := <-x.results:
			if r.err == nil {
				if x.addIfNew(r.value) && !yield(r.value, nil) {
					return false
				}
			} else if streams--; streams == 0 && ctx.Err() == nil {
				yield(Event{}, r.err)
				return false
			}
		case <-ctx.Done():
			if errors.Is(context.Cause(ctx), errLedgerReplaced) {
				return yield(Event{Type: Resync}, nil)
			}
			yield(Event{}, context.Cause(ctx))
			return false
		}
	}
}

func (x *eventComparison) follow(ctx context.Context, peer *Client, query, after string) {
	var resynced uint64 // the ledger height of the last Resync event that this portal's stream caused
	inUse := func() bool { return x.client.URL() == peer.URL() }
	for e, err := range peer.Events(ctx, query, after) {
		if err == nil {
			if e.Applied <= resynced && !inUse() {
				continue
			}
			for begun := time.Now(); !inUse() && !x.wasDelivered(e) && time.Since(begun) < maxCatchUpDelay; {
				if ctxtime.Sleep(ctx, retryInterval) != nil {
					return
				}
			}
			if x.wasDelivered(e) {
				continue
			}
			for !x.ledger.hasReachedHeight(ctx, peer, e.Applied) { // otherwise the caller might read a state older than the event
				if ctxtime.Sleep(ctx, retryInterval) != nil {
					return
				}
			}
			if !inUse() {
				resynced = x.ledger.progress().heightOfTime
				e = Event{Type: Resync, ID: fmt.Sprint(resynced), Applied: resynced}
			}
		}
		select {
		case x.results <- response[Event]{e, err}:
		case <-ctx.Done():
			return
		}
	}
}

func (x *eventComparison) wasDelivered(e Event) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.recentEvents[0][e] || x.recentEvents[1][e]
}

// addIfNew records an event as delivered. It returns false if the event is a duplicate or implausibly large.
func (x *eventComparison) addIfNew(e Event) bool {
	if x.wasDelivered(e) || len(e.Type)+len(e.ID)+len(e.Device)+len(e.Object)+len(e.Verdict) > 1<<10 {
		return false
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if len(x.recentEvents[0]) == maxRecentEvents {
		x.recentEvents = [2]map[Event]bool{{}, x.recentEvents[0]}
	}
	x.recentEvents[0][e] = true
	return true
}
