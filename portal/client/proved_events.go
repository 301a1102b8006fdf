// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// maxRecentEvents is the size of each generation of eventComparison.recent.
const maxRecentEvents = 4096

// eventComparison streams the events of all portals and delivers those of the portal in use. Events have no proofs, so
// an event that only another portal reports becomes a Resync.
type eventComparison struct {
	client *Client
	ledger *provedLedger
	out    chan response[Event]

	mu     sync.Mutex
	recent [2]map[Event]bool // delivered events
}

// compareEvents streams events through an eventComparison. It returns true if the ledger was replaced and the caller
// wants more events.
func (c *Client) compareEvents(ctx context.Context, l *provedLedger, query, after string, yield func(Event, error) bool,
) bool {
	ctx, cancel := c.whileUsing(ctx, l)
	defer cancel()
	x := &eventComparison{client: c, ledger: l, out: make(chan response[Event]), recent: [2]map[Event]bool{{}}}
	for _, peer := range l.peers {
		go x.follow(withoutWarnings(ctx), peer, query, after)
	}
	for streams := len(l.peers); ; {
		select {
		case r := <-x.out:
			if r.err == nil {
				if x.add(r.value) && !yield(r.value, nil) {
					return false
				}
			} else if streams--; streams == 0 && ctx.Err() == nil {
				yield(Event{}, r.err)
				return false
			}
		case <-ctx.Done():
			if errors.Is(context.Cause(ctx), errReplaced) {
				return yield(Event{Type: Resync}, nil)
			}
			yield(Event{}, context.Cause(ctx))
			return false
		}
	}
}

func (x *eventComparison) follow(ctx context.Context, peer *Client, query, after string) {
	var resynced uint64 // the height that this stream's last Resync covers
	inUse := func() bool { return x.client.URL() == peer.URL() }
	for e, err := range peer.Events(ctx, query, after) {
		if err == nil {
			if e.Applied <= resynced && !inUse() {
				continue
			}
			for begun := time.Now(); !inUse() && !x.has(e) && time.Since(begun) < catchUpTime; {
				if pause(ctx, retryInterval) != nil {
					return
				}
			}
			if x.has(e) {
				continue
			}
			for !x.ledger.reached(ctx, peer, e.Applied) { // otherwise the caller might read a state older than the event
				if pause(ctx, retryInterval) != nil {
					return
				}
			}
			if !inUse() {
				resynced = x.ledger.progress().timeHeight
				e = Event{Type: Resync, ID: fmt.Sprint(resynced), Applied: resynced}
			}
		}
		select {
		case x.out <- response[Event]{e, err}:
		case <-ctx.Done():
			return
		}
	}
}

func (x *eventComparison) has(e Event) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.recent[0][e] || x.recent[1][e]
}

// add reports whether an event is new and of a plausible size, and records it.
func (x *eventComparison) add(e Event) bool {
	if x.has(e) || len(e.Type)+len(e.ID)+len(e.Device)+len(e.Object)+len(e.Verdict) > 1<<10 {
		return false
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if len(x.recent[0]) == maxRecentEvents {
		x.recent = [2]map[Event]bool{{}, x.recent[0]}
	}
	x.recent[0][e] = true
	return true
}
