// SPDX-License-Identifier: Apache-2.0

package epcis

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
)

const (
	// DocumentMost bounds a document, in bytes.
	DocumentMost = 16 << 20
	// EventsMost bounds its events; one that is about several parcels counts for each.
	EventsMost = 10_000
)

var errTooMany = fmt.Errorf("more than %d events, counted for each parcel: split the document", EventsMost)

// Read returns the events of a document, of the answer to a query, or the one event that r has, in the order of their times. One that is wrong, or
// repacks goods, has the whole refused.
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
			return nil, errTooMany
		}
	}
	slices.SortStableFunc(events, func(a, b Event) int { return a.Time.Compare(b.Time) })
	return events, nil
}

// eventList has the events of a document as they are written. It is not read beyond EventsMost.
type eventList []json.RawMessage

// UnmarshalJSON implements json.Unmarshaler.
func (l *eventList) UnmarshalJSON(text []byte) error {
	d := json.NewDecoder(bytes.NewReader(text))
	if first, err := d.Token(); err != nil || first != json.Delim('[') {
		return errors.New("eventList is not a list")
	}
	for d.More() {
		if len(*l) == EventsMost {
			return errTooMany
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
		return nil, errors.New("there is no event in epcisBody.eventList")
	}
	return list, nil
}

// decode is json.Unmarshal, with errors that say where to look.
func decode(text []byte, into any) error {
	err := json.Unmarshal(text, into)
	if syntax := (*json.SyntaxError)(nil); errors.As(err, &syntax) {
		return fmt.Errorf("line %d: %w", 1+bytes.Count(text[:syntax.Offset], []byte("\n")), err)
	}
	if wrong := (*json.UnmarshalTypeError)(nil); errors.As(err, &wrong) {
		if wrong.Field == "" {
			return fmt.Errorf("a document or event must be an object, got %.40s", wrong.Value)
		}
		return fmt.Errorf("%s has the wrong type: got %.40s", wrong.Field, wrong.Value)
	}
	return err
}
