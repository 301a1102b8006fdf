// SPDX-License-Identifier: Apache-2.0

package ocpp

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/gorilla/websocket"
)

const (
	// Heartbeat is how often a station is asked to be heard of. After three times as long its connection is closed.
	Heartbeat = 5 * time.Minute
	// patience is how long the other side may take for a handshake, to take a message, or to answer a call.
	patience = 30 * time.Second
	// A password has so many characters.
	passwordLeast, passwordMost = 16, 40
)

// ErrSettings says that an endpoint cannot be opened as it was described.
var ErrSettings = errors.New("invalid station settings")

// Biller decides who charges, and keeps what stations report. Its methods are called one at a time.
type Biller interface {
	Authorize(ctx context.Context, token string) Status
	// Transaction returns when the event cannot be lost any more: the station forgets it then, and after an error sends it again.
	// The status may be empty if the event has no token.
	Transaction(ctx context.Context, e *TransactionEvent) (Status, error)
}

// Endpoint is what one station connects to. A new connection ends the one before.
type Endpoint struct {
	// Name is the identity of the station: the end of the path that it calls, and its user name. Without a Password only this
	// machine can be listened to.
	Name, Password string
	// Certificate and Key are files in PEM, for TLS.
	Certificate, Key string
	Biller           Biller
	Logger           *slog.Logger

	listener net.Listener
	talking  sync.Mutex // held by the connection that is served
	mu       sync.Mutex
	hangUp   context.CancelFunc // of the newest connection
}

// Listen opens an address, and returns the URL for the station. Serve closes it.
func (e *Endpoint) Listen(address string) (string, error) {
	if e.Name == "" || url.QueryEscape(e.Name) != e.Name || path.Clean("/"+e.Name) != "/"+e.Name {
		return "", fmt.Errorf("%w: its name %q must consist of letters, digits, - and _", ErrSettings, e.Name)
	}
	if n := len(e.Password); n != 0 && (n < passwordLeast || n > passwordMost) {
		return "", fmt.Errorf("%w: its password has %d characters, and OCPP requires %d to %d", ErrSettings, n, passwordLeast, passwordMost)
	}
	at, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrSettings, err)
	}
	if !at.IP.IsLoopback() && e.Password == "" {
		return "", fmt.Errorf("%w: whoever reaches %s could report charges, so the station needs a password", ErrSettings, address)
	}
	if !at.IP.IsLoopback() && e.Certificate == "" {
		e.Logger.Warn("the password of the station and the tokens of drivers travel unencrypted without a certificate", "address", address)
	}
	if e.listener, err = net.ListenTCP("tcp", at); err != nil {
		return "", err
	}
	u := url.URL{Scheme: "ws", Host: e.listener.Addr().String(), Path: "/ocpp/" + e.Name}
	if e.Certificate != "" {
		u.Scheme = "wss"
	}
	return u.String(), nil
}

// Close closes the address of an endpoint that is not served after all.
func (e *Endpoint) Close() error { return e.listener.Close() }

// Serve answers the station until ctx ends. The Biller is not called afterwards.
func (e *Endpoint) Serve(ctx context.Context) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	s := &http.Server{
		Handler: http.HandlerFunc(e.greet), ReadTimeout: patience, IdleTimeout: patience, MaxHeaderBytes: 16 << 10,
		BaseContext: func(net.Listener) context.Context { return ctx }, ErrorLog: slog.NewLogLogger(e.Logger.Handler(), slog.LevelDebug),
	}
	context.AfterFunc(ctx, func() { _ = s.Close() })
	if e.Certificate != "" {
		err = s.ServeTLS(e.listener, e.Certificate, e.Key)
	} else {
		err = s.Serve(e.listener)
	}
	cancel()
	_ = e.listener.Close() // a certificate that cannot be read leaves it open
	e.talking.Lock()
	defer e.talking.Unlock()
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

// greet lets the station in, and nobody else.
func (e *Endpoint) greet(w http.ResponseWriter, r *http.Request) {
	user, password, _ := r.BasicAuth()
	got, want := sha256.Sum256([]byte(user+":"+password)), sha256.Sum256([]byte(e.Name+":"+e.Password))
	switch {
	case e.Password != "" && subtle.ConstantTimeCompare(got[:], want[:]) != 1:
		w.Header().Set("WWW-Authenticate", `Basic realm="OCPP"`)
		http.Error(w, "log in with the name of the station and its password", http.StatusUnauthorized)
		return
	case e.Password == "" && r.Header.Get("Origin") != "": // any page in a browser on this machine could call
		http.Error(w, "a station that sends the header Origin needs a password", http.StatusForbidden)
		return
	case path.Base(r.URL.Path) != e.Name:
		http.Error(w, "the station's endpoint is /ocpp/"+e.Name, http.StatusNotFound)
		return
	}
	u := websocket.Upgrader{Subprotocols: []string{Subprotocol}, HandshakeTimeout: patience, CheckOrigin: func(*http.Request) bool { return true }}
	c, err := u.Upgrade(w, r, nil)
	if err != nil {
		return // it has answered
	}
	defer c.Close()
	if c.Subprotocol() != Subprotocol {
		e.Logger.Warn("the station does not support "+Subprotocol, "offers", websocket.Subprotocols(r))
		_ = c.WriteControl(websocket.CloseMessage, websocket.FormatCloseMessage(websocket.CloseProtocolError, "only "+Subprotocol+" is supported"), time.Now().Add(patience))
		return
	}
	ctx, hangUp := context.WithCancel(r.Context())
	defer hangUp()
	context.AfterFunc(ctx, func() { _ = c.Close() })
	e.mu.Lock()
	if e.hangUp != nil {
		e.hangUp()
	}
	e.hangUp = hangUp
	e.mu.Unlock()
	e.talking.Lock()
	defer e.talking.Unlock()
	if err := e.talk(ctx, c); ctx.Err() == nil {
		e.Logger.Info("station disconnected", "reason", err)
	}
}

// talk answers calls until the connection ends.
func (e *Endpoint) talk(ctx context.Context, c *websocket.Conn) error {
	alive := func() error { return c.SetReadDeadline(time.Now().Add(3 * Heartbeat)) }
	pong := c.PingHandler()
	c.SetPingHandler(func(data string) error { return errors.Join(alive(), pong(data)) })
	c.SetReadLimit(MessageMost)
	for {
		if err := errors.Join(ctx.Err(), alive()); err != nil {
			return err
		}
		_, text, err := c.ReadMessage()
		if err != nil {
			return err
		}
		if answer := e.answer(ctx, text); answer != nil {
			if err := errors.Join(c.SetWriteDeadline(time.Now().Add(patience)), c.WriteJSON(answer)); err != nil {
				return err
			}
		}
	}
}

// answer returns the answer to a message, and nil to one that is an answer itself.
func (e *Endpoint) answer(ctx context.Context, text []byte) []any {
	f, err := readFrame(text)
	if f.kind == kindResult || f.kind == kindError {
		return nil
	}
	var result any
	if err == nil {
		result, err = e.call(ctx, &f)
	}
	if err != nil {
		answer := errorFrame(f.id, err)
		e.Logger.Info("rejected a call from the station", "code", err.Code, "reason", answer[3])
		return answer
	}
	return []any{kindResult, f.id, result}
}

// others are the calls that stations make and the endpoint does not take.
var others = []string{
	"ClearedChargingLimit", "DataTransfer", "FirmwareStatusNotification", "Get15118EVCertificate", "GetCertificateStatus", "LogStatusNotification",
	"MeterValues", "NotifyChargingLimit", "NotifyCustomerInformation", "NotifyDisplayMessages", "NotifyEVChargingNeeds", "NotifyEVChargingSchedule",
	"NotifyEvent", "NotifyMonitoringReport", "NotifyReport", "PublishFirmwareStatusNotification", "ReportChargingProfiles", "ReservationStatusUpdate",
	"SecurityEventNotification", "SignCertificate",
}

func (e *Endpoint) call(ctx context.Context, f *frame) (any, *Error) {
	switch f.action {
	case "BootNotification":
		return clock{now(), Accepted, int(Heartbeat.Seconds())}, readRequest(f.payload, new(BootNotification))
	case "Heartbeat":
		return clock{CurrentTime: now()}, readRequest(f.payload, new(heartbeat))
	case "StatusNotification":
		return struct{}{}, readRequest(f.payload, new(StatusNotification))
	case "Authorize":
		var a Authorize
		if err := readRequest(f.payload, &a); err != nil {
			return nil, err
		}
		return verdict(e.Biller.Authorize(ctx, a.Token.Token)), nil
	case "TransactionEvent":
		var event TransactionEvent
		if err := readRequest(f.payload, &event); err != nil {
			return nil, err
		}
		status, err := e.Biller.Transaction(ctx, &event)
		if err != nil {
			e.Logger.Error("cannot store an event from the station", "error", err)
			return nil, fault(InternalError, "cannot store the event now: send it again")
		}
		return verdict(status), nil
	}
	if slices.Contains(others, f.action) {
		return nil, fault("NotSupported", "%s is not needed for billing", f.action)
	}
	return nil, fault("NotImplemented", "there is no action %q", f.action)
}
