// SPDX-License-Identifier: Apache-2.0

package ocpp

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// Subprotocol is the websocket subprotocol name of OCPP 2.0.1.
const Subprotocol = "ocpp2.0.1"

const (
	// MessageMost bounds a message, in bytes. The last event of a transaction may repeat all its samples, which take
	// about 3 MB a day for a three-phase meter.
	MessageMost = 8 << 20
	// maxIDLength bounds message IDs, transaction IDs and tokens. maxDescriptionLength bounds the description of an
	// error.
	maxIDLength          = 36
	maxDescriptionLength = 255
	// unknownMessageID is the ID in the response to a message whose own ID cannot be read.
	unknownMessageID = "-1"
)

// Kinds of messages.
const (
	kindCall   = 2
	kindResult = 3
	kindError  = 4
)

// InternalError is the error code after which the caller should retry.
const InternalError = "InternalError"

// Error is a CALLERROR: an OCPP error code and a human-readable description.
type Error struct{ Code, Description string }

func (e *Error) Error() string { return e.Code + ": " + e.Description }

func newError(code, format string, args ...any) *Error {
	return &Error{code, fmt.Sprintf(format, args...)}
}

// frame is an OCPP message: a call, a result or an error. Only a call has an action. An error has no payload.
type frame struct {
	kind    int
	id      string
	action  string
	payload json.RawMessage
	err     *Error
}

// readFrame parses a message. Even after an error, the frame has an ID for the response.
func readFrame(text []byte) (f frame, _ *Error) {
	var parts []json.RawMessage
	if json.Unmarshal(text, &parts) != nil || len(parts) < 3 || json.Unmarshal(parts[0], &f.kind) != nil ||
		json.Unmarshal(parts[1], &f.id) != nil || f.id == "" || len(f.id) > maxIDLength {
		return frame{id: unknownMessageID}, newError("RpcFrameworkError", `a message must have the form [2, "id", "Action", {}], with an id of %d characters at most`, maxIDLength)
	}
	complete := false
	switch f.kind {
	case kindCall:
		complete, f.payload = len(parts) == 4 && json.Unmarshal(parts[2], &f.action) == nil, parts[len(parts)-1]
	case kindResult:
		complete, f.payload = len(parts) == 3, parts[2]
	case kindError:
		f.err = new(Error)
		complete = len(parts) == 5 && json.Unmarshal(parts[2], &f.err.Code) == nil && json.Unmarshal(parts[3], &f.err.Description) == nil
	default:
		return f, newError("MessageTypeNotSupported", "unsupported message type %d: must be 2, 3 or 4", f.kind)
	}
	if !complete {
		return f, newError("RpcFrameworkError", "incomplete message of type %d", f.kind)
	}
	return f, nil
}

// errorFrame is the answer to a call that failed.
func errorFrame(id string, e *Error) []any {
	return []any{kindError, id, e.Code, strings.ToValidUTF8(e.Description[:min(len(e.Description), maxDescriptionLength)], ""), struct{}{}}
}

// request is the payload of a call.
type request interface{ check() *Error }

// readRequest decodes and checks a payload.
func readRequest(payload json.RawMessage, into request) *Error {
	if payload[0] != '{' {
		return newError("FormatViolation", "the payload of a call must be an object")
	}
	err := json.Unmarshal(payload, into)
	if typeErr := (*json.UnmarshalTypeError)(nil); errors.As(err, &typeErr) {
		return newError("TypeConstraintViolation", "%s has the wrong type: got %s", typeErr.Field, typeErr.Value)
	}
	if err != nil {
		return newError("PropertyConstraintViolation", "%v", err)
	}
	return into.check()
}
