// SPDX-License-Identifier: Apache-2.0

package ocpp

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// Subprotocol is the name of this version in the handshake of the websocket.
const Subprotocol = "ocpp2.0.1"

const (
	// MessageMost bounds a message, in bytes. The last event of a transaction may repeat all its samples, which take
	// about 3 MB a day for a three-phase meter.
	MessageMost = 8 << 20
	// idMost bounds the ids of messages and transactions, and tokens; textMost the description of an error.
	idMost   = 36
	textMost = 255
	// noID stands in the answer to a message whose id cannot be read.
	noID = "-1"
)

// Kinds of messages.
const (
	kindCall   = 2
	kindResult = 3
	kindError  = 4
)

// InternalError is the code of an error after which a call is to be made again.
const InternalError = "InternalError"

// Error is a CALLERROR: one of the codes that OCPP has, and what people need to know.
type Error struct{ Code, Description string }

func (e *Error) Error() string { return e.Code + ": " + e.Description }

func fault(code, format string, args ...any) *Error {
	return &Error{code, fmt.Sprintf(format, args...)}
}

// frame is a message. Only a call has an action, and an error has no payload.
type frame struct {
	kind    int
	id      string
	action  string
	payload json.RawMessage
	err     *Error
}

// readFrame takes a message apart. With an error, too, the frame has an id to answer to.
func readFrame(text []byte) (f frame, _ *Error) {
	var parts []json.RawMessage
	if json.Unmarshal(text, &parts) != nil || len(parts) < 3 || json.Unmarshal(parts[0], &f.kind) != nil ||
		json.Unmarshal(parts[1], &f.id) != nil || f.id == "" || len(f.id) > idMost {
		return frame{id: noID}, fault("RpcFrameworkError", `a message must have the form [2, "id", "Action", {}], with an id of %d characters at most`, idMost)
	}
	whole := false
	switch f.kind {
	case kindCall:
		whole, f.payload = len(parts) == 4 && json.Unmarshal(parts[2], &f.action) == nil, parts[len(parts)-1]
	case kindResult:
		whole, f.payload = len(parts) == 3, parts[2]
	case kindError:
		f.err = new(Error)
		whole = len(parts) == 5 && json.Unmarshal(parts[2], &f.err.Code) == nil && json.Unmarshal(parts[3], &f.err.Description) == nil
	default:
		return f, fault("MessageTypeNotSupported", "unsupported message type %d: must be 2, 3 or 4", f.kind)
	}
	if !whole {
		return f, fault("RpcFrameworkError", "incomplete message of type %d", f.kind)
	}
	return f, nil
}

// errorFrame is the answer to a call that failed.
func errorFrame(id string, e *Error) []any {
	return []any{kindError, id, e.Code, strings.ToValidUTF8(e.Description[:min(len(e.Description), textMost)], ""), struct{}{}}
}

// request is the payload of a call.
type request interface{ check() *Error }

// readRequest decodes and checks a payload.
func readRequest(payload json.RawMessage, into request) *Error {
	if payload[0] != '{' {
		return fault("FormatViolation", "the payload of a call must be an object")
	}
	err := json.Unmarshal(payload, into)
	if wrong := (*json.UnmarshalTypeError)(nil); errors.As(err, &wrong) {
		return fault("TypeConstraintViolation", "%s has the wrong type: got %s", wrong.Field, wrong.Value)
	}
	if err != nil {
		return fault("PropertyConstraintViolation", "%v", err)
	}
	return into.check()
}
