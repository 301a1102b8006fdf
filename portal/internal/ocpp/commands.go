// SPDX-License-Identifier: Apache-2.0

package ocpp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
)

// ErrUnreachable is returned for a command to which the station sent no response.
var ErrUnreachable = errors.New("the station is not connected or does not respond")

// statusResponse is the payload of an OCPP response that consists only of a status.
type statusResponse struct {
	Status Status `json:"status"`
}

// pendingCommand is a call to the station that awaits its response.
type pendingCommand struct {
	id       string
	response chan frame
}

// RequestStart asks the station to start a charging transaction at an EVSE (charge point) for the driver who has the
// given token. It returns nil if the station accepts.
func (e *Endpoint) RequestStart(ctx context.Context, evse int, token string) error {
	return e.sendCommand(ctx, "RequestStartTransaction", map[string]any{
		"evseId": evse, "remoteStartId": 1 + rand.Int32N(math.MaxInt32), "idToken": Token{token, "Central"},
	})
}

// RequestStop asks the station to stop a transaction. It returns nil if the station accepts.
func (e *Endpoint) RequestStop(ctx context.Context, transaction string) error {
	return e.sendCommand(ctx, "RequestStopTransaction", map[string]any{"transactionId": transaction})
}

// sendCommand calls the station and waits for its response. It must not be called from a method of the Biller.
func (e *Endpoint) sendCommand(ctx context.Context, action string, payload any) error {
	c := e.currentConn.Load()
	if c == nil {
		return ErrUnreachable
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	select {
	case c.callSemaphore <- struct{}{}:
		defer func() { <-c.callSemaphore }()
	case <-ctx.Done():
		return ErrUnreachable
	}
	p := &pendingCommand{fmt.Sprintf("%016x", rand.Uint64()), make(chan frame, 1)}
	c.pendingCommand.Store(p)
	if err := c.write(func() []any { return []any{kindCall, p.id, action, payload} }); err != nil {
		return fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	select {
	case f := <-p.response:
		if f.err != nil {
			return fmt.Errorf("the station rejected %s: %.300q", action, f.err.Error())
		}
		if o := new(statusResponse); json.Unmarshal(f.payload, o) != nil || o.Status != Accepted {
			return fmt.Errorf("the station rejected %s", action)
		}
		return nil
	case <-c.closed:
	case <-ctx.Done():
	}
	return ErrUnreachable
}

// deliver passes a response to the command that awaits it. Unsolicited and repeated responses are dropped.
func (c *connection) deliver(f frame) {
	if p := c.pendingCommand.Load(); p != nil && p.id == f.id && c.pendingCommand.CompareAndSwap(p, nil) {
		p.response <- f
	}
}
