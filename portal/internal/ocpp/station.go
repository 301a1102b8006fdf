// SPDX-License-Identifier: Apache-2.0

package ocpp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"sync"
	"time"

	"github.com/gorilla/websocket"
)

// Station is the OCPP client of a charging station. It connects at the first call, and reconnects at the next call
// after a connection failure. Calls are serialised.
type Station struct {
	// URL ends with the name of the station.
	URL, Password string

	mu        sync.Mutex
	conn      *websocket.Conn
	callCount uint64
}

// Call sends a request and decodes the response into the given value, unless that is nil. A rejection is returned as an
// *Error.
func (s *Station) Call(ctx context.Context, action string, request, into any) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conn == nil {
		if err := s.connect(ctx); err != nil {
			return err
		}
	}
	f, err := s.exchange(ctx, action, request)
	switch {
	case err != nil:
		s.disconnect()
		return err
	case f.err != nil:
		return f.err
	case into == nil:
		return nil
	}
	return json.Unmarshal(f.payload, into)
}

func (s *Station) connect(ctx context.Context) error {
	login := &http.Request{Header: make(http.Header)}
	if s.Password != "" {
		name, err := url.PathUnescape(path.Base(s.URL))
		if err != nil {
			return err
		}
		login.SetBasicAuth(name, s.Password)
	}
	d := websocket.Dialer{Subprotocols: []string{Subprotocol}, HandshakeTimeout: peerTimeout}
	c, answer, err := d.DialContext(ctx, s.URL, login.Header)
	if errors.Is(err, websocket.ErrBadHandshake) {
		return fmt.Errorf("%s answered %s", s.URL, answer.Status)
	}
	if err != nil {
		return err
	}
	c.SetReadLimit(MessageMost)
	s.conn = c
	return nil
}

// exchange sends a call and reads its answer.
func (s *Station) exchange(ctx context.Context, action string, request any) (frame, error) {
	c, deadline := s.conn, time.Now().Add(peerTimeout)
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	s.callCount++
	id := strconv.FormatUint(s.callCount, 10)
	if err := errors.Join(c.SetWriteDeadline(deadline), c.SetReadDeadline(deadline), c.WriteJSON([]any{kindCall, id, action, request})); err != nil {
		return frame{}, err
	}
	for {
		_, text, err := c.ReadMessage()
		if err != nil {
			return frame{}, err
		}
		f, parseErr := readFrame(text)
		if parseErr != nil || f.kind != kindCall && f.id != id {
			return f, fmt.Errorf("%.80q is not a response to call %s", text, id)
		}
		if f.kind != kindCall {
			return f, nil
		}
		if err := c.WriteJSON(errorFrame(f.id, newError("NotSupported", "this station takes no commands"))); err != nil {
			return frame{}, err
		}
	}
}

// Close ends the connection, if there is one.
func (s *Station) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.disconnect()
}

func (s *Station) disconnect() {
	if s.conn != nil {
		_ = s.conn.Close()
		s.conn = nil
	}
}
