// SPDX-License-Identifier: Apache-2.0

package client

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"net/http"
	"strings"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
)

// Event is a ledger event. Fields that do not apply to its type are zero.
type Event struct {
	Type string
	// ID is the cursor for resuming the stream after this event.
	ID      string `json:"-"`
	Applied uint64 `json:",string"`
	// Time is the ledger time in ms.
	Time                  uint64 `json:",string"`
	Account, Counterparty uint64 `json:",string"`
	Device, Object        string
	Amount, Until         uint64 `json:",string"`
	Epoch                 uint32
	Verdict               string
	// For a payment between two ledgers, Chain identifies the other ledger. If the payment was returned, Reason says why.
	Chain  uint32
	Reason string
}

// Resync is the event type that reports missed events or an outage. The caller must reload its state.
const Resync = "resync"

// maxLineSize is the maximum length of a line in an event stream, in bytes.
const maxLineSize = 1 << 20

// Events streams events until ctx ends or the caller stops iterating. query is a filter, such as
// "type=auctionAwarded&account=13". The parameter "after" is the ID of the last event seen, the Applied value of a
// response, or "" for new events only. Events reconnects after a broken connection without missing events. Any other
// failure ends the sequence with an error. Events have no proofs: before acting on an event, read the record that it
// concerns.
func (c *Client) Events(ctx context.Context, query, after string) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		for {
			if l, err := c.provedLedger(ctx); err != nil {
				yield(Event{}, err)
				return
			} else if l != nil {
				if !c.compareEvents(ctx, l, query, after, yield) {
					return
				}
				after = ""
				continue
			}
			wantsMore, err := c.streamEvents(ctx, query, &after, func(e Event) bool { return yield(e, nil) })
			switch {
			case !wantsMore:
				return
			case ctx.Err() != nil:
				yield(Event{}, context.Cause(ctx))
				return
			case asProblem(err) != nil && asProblem(err).Status < http.StatusInternalServerError &&
				asProblem(err).Status != http.StatusTooManyRequests:
				yield(Event{}, err)
				return
			}
			if err := ctxtime.Sleep(ctx, retryInterval); err != nil {
				yield(Event{}, err)
				return
			}
		}
	}
}

// streamEvents delivers the events of one connection. wantsMore is false if the caller has stopped iterating.
func (c *Client) streamEvents(ctx context.Context, query string, after *string, yield func(Event) bool) (wantsMore bool, err error) {
	header := http.Header{"Accept": {"text/event-stream"}}
	if *after != "" {
		header.Set("Last-Event-ID", *after)
	}
	a, err := c.roundTrip(ctx, http.MethodGet, "/v1/events?"+query, header, nil)
	if err != nil {
		return true, err
	}
	defer a.Body.Close()
	if a.StatusCode != http.StatusOK {
		p := &Problem{Status: a.StatusCode}
		if err := json.NewDecoder(io.LimitReader(a.Body, maxLineSize)).Decode(p); err != nil {
			p.Detail = fmt.Sprintf("%s answered %s", c.URL(), a.Status)
		}
		return true, p
	}
	lines := bufio.NewScanner(a.Body)
	lines.Buffer(nil, maxLineSize)
	var kind, data string
	id := *after
	for lines.Scan() {
		name, value, _ := strings.Cut(lines.Text(), ":")
		value = strings.TrimPrefix(value, " ")
		switch name {
		case "event":
			kind = value
		case "id":
			id = value
		case "data":
			data += value
		}
		if lines.Text() != "" {
			continue
		}
		*after = id // advance the cursor only after the whole event has arrived
		if data == "" {
			continue
		}
		e := Event{}
		if err := json.Unmarshal([]byte(data), &e); err != nil {
			return true, fmt.Errorf("event %s: %w", *after, err)
		}
		e.Type, e.ID = kind, *after
		kind, data = "", ""
		c.selector.observeHeight(e.Applied)
		if !yield(e) {
			return false, nil
		}
	}
	return true, lines.Err()
}
