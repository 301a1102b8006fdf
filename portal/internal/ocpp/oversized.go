// SPDX-License-Identifier: Apache-2.0

package ocpp

import (
	"context"
	"encoding/json"
	"io"
	"slices"
)

// Bounds on the memory that an oversized message can occupy.
const (
	maxPartBytes = 256 << 10 // one field or meter value
	maxParts     = 32        // limits the fields, and the meter values that are kept from each end of their list
)

// rejectOversized returns the error response for a message that exceeds the size limit. If the message is a transaction
// event, its abridged form is billed first, because the station will not resend the event in a shorter form.
func (e *Endpoint) rejectOversized(ctx context.Context, f *frame) []any {
	effect := "it was ignored"
	if f.payload != nil {
		if _, err := e.handleCall(ctx, f); err == nil {
			effect = "only its first and last meter readings were stored"
		} else if err.Code == InternalError {
			return errorFrame(f.id, err)
		}
	}
	err := newError("FormatViolation", "the message exceeds the limit of %d bytes, so %s; send fewer samples "+
		"(SampledDataCtrlr.TxEndedInterval, AlignedDataCtrlr.TxEndedInterval)", MessageMost, effect)
	e.Logger.Warn("rejected a message from the station", "reason", err.Description)
	if f.kind == kindResult || f.kind == kindError {
		return nil
	}
	return errorFrame(f.id, err)
}

// partReader decodes a stream of JSON in parts of bounded size.
type partReader struct {
	input   *io.LimitedReader
	decoder *json.Decoder
}

func (p partReader) expect(delimiter json.Delim) bool {
	token, err := p.decoder.Token()
	return err == nil && token == delimiter
}

func (p partReader) decode(into any) bool {
	err := p.decoder.Decode(into)
	p.input.N = maxPartBytes
	return err == nil
}

// readAbridged parses a message of any length in bounded memory. The returned frame has a payload only if the message
// is a well-formed TransactionEvent. That payload omits the intermediate meter values.
func readAbridged(message io.Reader) (f frame) {
	input := &io.LimitedReader{R: message, N: maxPartBytes}
	p := partReader{input, json.NewDecoder(input)}
	if !p.expect('[') || !p.decode(&f.kind) || !p.decode(&f.id) || f.id == "" || len(f.id) > maxIDLength {
		return frame{id: unknownMessageID}
	}
	if f.kind == kindCall && p.decode(&f.action) && f.action == "TransactionEvent" && p.expect('{') {
		f.payload = p.readAbridgedEvent()
	}
	return f
}

func (p partReader) readAbridgedEvent() json.RawMessage {
	fields := make(map[string]any)
	for p.decoder.More() {
		token, _ := p.decoder.Token()
		name, ok := token.(string)
		if name == "meterValue" {
			fields[name], ok = p.readAbridgedMeterValues()
		} else if ok {
			fields[name] = new(json.RawMessage)
			ok = p.decode(fields[name])
		}
		if !ok || len(fields) > maxParts {
			return nil
		}
	}
	if !p.expect('}') {
		return nil
	}
	payload, _ := json.Marshal(fields) // nil on failure
	return payload
}

// readAbridgedMeterValues reads a list of meter values, and skips those without a billable sample. Of the rest, it
// returns the values at both ends of the list, and the values marked Begin or End.
func (p partReader) readAbridgedMeterValues() ([]MeterValue, bool) {
	if !p.expect('[') {
		return nil, false
	}
	var kept, tail []MeterValue
	for p.decoder.More() {
		var v MeterValue
		if !p.decode(&v) {
			return nil, false
		}
		v.Samples = slices.DeleteFunc(v.Samples, func(s Sample) bool { _, _, ok := s.meterAndPhase(); return !ok })
		v.Samples = slices.Clone(v.Samples[:min(len(v.Samples), maxParts)])
		marked := slices.ContainsFunc(v.Samples, func(s Sample) bool { return rankByContext[s.Context] != 0 })
		switch {
		case len(v.Samples) == 0:
		case len(kept) < maxParts || marked && len(kept) < 2*maxParts:
			kept = append(kept, v)
		default:
			tail = append(tail[max(len(tail)+1-maxParts, 0):], v)
		}
	}
	return append(kept, tail...), p.expect(']')
}
