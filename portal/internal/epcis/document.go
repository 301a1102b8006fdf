// SPDX-License-Identifier: Apache-2.0

package epcis

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

const (
	// DocumentMost bounds a document, in bytes.
	DocumentMost = 16 << 20
	// EventsMost bounds the events in a document. An event about several parcels counts once per parcel.
	EventsMost = 10_000
)

var errTooManyEvents = fmt.Errorf("more than %d events, counted for each parcel: split the document", EventsMost)

// Read returns the events of a document, a query result or a single event, sorted by time. An event that does not
// concern the ledger is returned with Skip set. Any other event must be well formed.
func Read(r io.Reader) ([]Event, error) {
	text, err := io.ReadAll(io.LimitReader(r, DocumentMost+1))
	if err != nil {
		return nil, err
	}
	if len(text) > DocumentMost {
		return nil, fmt.Errorf("more than %d MiB: split the document", DocumentMost>>20)
	}
	list, err := eventsIn(bytes.TrimPrefix(text, []byte("\ufeff")))
	if err != nil {
		return nil, err
	}
	var events []Event
	for i, text := range list {
		more, err := readEvent(text)
		if err != nil {
			return nil, fmt.Errorf("event %d: %w", i+1, err)
		}
		if events = append(events, more...); len(events) > EventsMost {
			return nil, errTooManyEvents
		}
	}
	Reconcile(events)
	return events, nil
}

// Reconcile sorts events by time. If an event in the list is an EPCIS error declaration, the event that it retracts is
// skipped. At equal times, commissioning precedes packing, and packing precedes other steps.
func Reconcile(events []Event) {
	retracted := make(map[market.Hash]bool)
	for i := range events {
		if events[i].Skip == errorDeclarationSkipReason {
			retracted[events[i].retractionKey] = true
		}
	}
	for i := range events {
		if e := &events[i]; retracted[e.retractionKey] && e.Skip != errorDeclarationSkipReason {
			*e = Event{Parcel: e.Parcel, BizStep: e.BizStep, Time: e.Time, Skip: "an errorDeclaration retracts the event"}
		}
	}
	rank := func(e *Event) int {
		switch {
		case e.Anchor.BizStep != market.Commissioning:
			return 2
		case e.Packs():
			return 1
		}
		return 0
	}
	slices.SortStableFunc(events, func(a, b Event) int { return cmp.Or(a.Time.Compare(b.Time), rank(&a)-rank(&b)) })
}

// eventList holds the raw JSON of a document's events. Decoding fails beyond EventsMost events.
type eventList []json.RawMessage

// UnmarshalJSON implements json.Unmarshaler.
func (l *eventList) UnmarshalJSON(text []byte) error {
	d := json.NewDecoder(bytes.NewReader(text))
	if first, err := d.Token(); err != nil || first != json.Delim('[') {
		return errors.New("eventList is not a list")
	}
	for d.More() {
		if len(*l) == EventsMost {
			return errTooManyEvents
		}
		var event json.RawMessage
		if err := d.Decode(&event); err != nil {
			return err
		}
		*l = append(*l, event)
	}
	return nil
}

func eventsIn(text []byte) (eventList, error) {
	switch head := bytes.TrimSpace(text); {
	case len(head) == 0:
		return nil, errors.New("the document is empty")
	case bytes.IndexByte(head[:min(len(head), 4)], 0) >= 0:
		return nil, errors.New("this looks like UTF-16: save it as UTF-8")
	case head[0] == '<':
		return nil, errors.New("this looks like XML: convert it to EPCIS 2.0 in JSON")
	}
	var d struct {
		Type      string
		EpcisBody struct {
			EventList    eventList
			QueryResults struct{ ResultsBody struct{ EventList eventList } }
		}
	}
	if err := decode(text, &d); err != nil {
		return nil, err
	}
	if d.Type != "EPCISDocument" && d.Type != "EPCISQueryDocument" {
		return eventList{text}, nil
	}
	list := append(d.EpcisBody.EventList, d.EpcisBody.QueryResults.ResultsBody.EventList...)
	if len(list) == 0 {
		return nil, errors.New("epcisBody.eventList contains no events")
	}
	return list, nil
}

// decode is like json.Unmarshal, but its errors name the line or field.
func decode(text []byte, into any) error {
	err := json.Unmarshal(text, into)
	if syntax := (*json.SyntaxError)(nil); errors.As(err, &syntax) {
		return fmt.Errorf("line %d: %w", 1+bytes.Count(text[:syntax.Offset], []byte("\n")), err)
	}
	if typeErr := (*json.UnmarshalTypeError)(nil); errors.As(err, &typeErr) {
		if typeErr.Field == "" {
			return fmt.Errorf("a document or event must be an object, got %.40s", typeErr.Value)
		}
		return fmt.Errorf("%s has the wrong type: got %.40s", typeErr.Field, typeErr.Value)
	}
	return err
}
