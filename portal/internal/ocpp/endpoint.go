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
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gorilla/websocket"

	"github.com/edgebft/edgebft/internal/base/httpserver"
)

const (
	// Heartbeat is the heartbeat interval requested from a station. A connection that is silent for three intervals is
	// closed.
	Heartbeat = 5 * time.Minute
	// peerTimeout bounds a handshake, the write of a message, and the wait for the response to a call.
	peerTimeout = 30 * time.Second
	// OCPP's bounds on the length of a password, in characters.
	minPasswordLength, maxPasswordLength = 16, 40
)

// ErrSettings is returned if the settings of an endpoint are invalid.
var ErrSettings = errors.New("invalid station settings")

// stationNamePattern matches the name of a station.
var stationNamePattern = regexp.MustCompile(`^[\w*=:+|@.~-]+$`)

// Biller authorises tokens and stores the events that a station reports. Its methods are called one at a time.
type Biller interface {
	Authorize(ctx context.Context, token string) Status
	// Transaction must store the event durably before it returns: the station discards the event after a success, and
	// resends it after an error. The status may be empty if the event has no token.
	Transaction(ctx context.Context, e *TransactionEvent) (Status, error)
}

// Endpoint is the OCPP server for one station. A new connection replaces the previous connection.
type Endpoint struct {
	// Name is the station's identity: the last element of its URL path, and its user name. Without a Password, the
	// endpoint can listen only on a loopback address.
	Name, Password string
	// Certificate and Key are the paths of the PEM files for TLS.
	Certificate, Key string
	Biller           Biller
	Logger           *slog.Logger
	// Drivers, if set, serves POST requests. The handler must authenticate these requests itself, because the drivers who
	// send them do not have the station's password.
	Drivers http.Handler

	listener    net.Listener
	serveMu     sync.Mutex // held by the connection that is served
	mu          sync.Mutex
	disconnect  context.CancelFunc // closes the newest connection
	currentConn atomic.Pointer[connection]

	messageTimeout time.Duration // time limit for the rest of a partly received message; 0 means Heartbeat
}

// Listen opens a listener and returns the URL for the station. Serve closes the listener.
func (e *Endpoint) Listen(address string) (string, error) {
	if !stationNamePattern.MatchString(e.Name) || e.Name == "." || e.Name == ".." {
		return "", fmt.Errorf("%w: its name %q must consist of letters, digits and any of .*-_=:+|@", ErrSettings, e.Name)
	}
	if n := len(e.Password); n != 0 && (n < minPasswordLength || n > maxPasswordLength) {
		return "", fmt.Errorf("%w: its password has %d characters, and OCPP requires %d to %d", ErrSettings, n, minPasswordLength, maxPasswordLength)
	}
	at, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrSettings, err)
	}
	if !at.IP.IsLoopback() && e.Password == "" {
		return "", fmt.Errorf("%w: any host that reaches %s could report charges, so the station needs a password", ErrSettings, address)
	}
	if !at.IP.IsLoopback() && e.Certificate == "" {
		e.Logger.Warn("the password of the station and the tokens of drivers travel unencrypted without a certificate", "address", address)
	}
	if e.listener, err = net.ListenTCP("tcp", at); err != nil {
		return "", err
	}
	u := url.URL{Scheme: "ws", Host: e.listener.Addr().String(), Path: "/ocpp/" + e.Name, RawPath: "/ocpp/" + e.Name}
	if e.Certificate != "" {
		u.Scheme = "wss"
	}
	return u.String(), nil
}

// Close closes the listener. It is needed only if Serve is never called.
func (e *Endpoint) Close() error { return e.listener.Close() }

// Serve answers the station until ctx ends. The Biller is not called afterwards.
func (e *Endpoint) Serve(ctx context.Context) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	s := &http.Server{
		Handler: http.HandlerFunc(e.serveHTTP), MaxHeaderBytes: 16 << 10,
		ReadHeaderTimeout: peerTimeout / 3, ReadTimeout: peerTimeout, WriteTimeout: 3 * peerTimeout, IdleTimeout: peerTimeout,
		BaseContext: func(net.Listener) context.Context { return ctx }, ErrorLog: slog.NewLogLogger(e.Logger.Handler(), slog.LevelDebug),
	}
	context.AfterFunc(ctx, func() { _ = s.Close() })
	if e.Certificate != "" {
		err = httpserver.ServeTLS(s, e.listener, e.Certificate, e.Key)
	} else {
		err = s.Serve(e.listener)
	}
	cancel()
	_ = e.listener.Close() // ServeTLS leaves the listener open if it cannot read the certificate
	e.serveMu.Lock()
	defer e.serveMu.Unlock()
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

// mayBeFromWebPage reports whether a web page may have made the request. An Origin header alone does not prove that,
// because some websocket libraries send the server's own host as Origin. A web page can send the same Origin, but only
// if this machine serves the page. Such a page is recognised by the headers that the browser adds, which the page
// cannot remove.
func mayBeFromWebPage(r *http.Request) bool {
	origin := r.Header.Get("Origin")
	if origin == "" {
		return false
	}
	if _, host, found := strings.Cut(origin, "://"); found {
		origin = host
	}
	name := (&url.URL{Host: r.Host}).Hostname()
	local := name == "localhost" || net.ParseIP(name).IsLoopback() // any other name allows DNS rebinding
	browser := strings.HasPrefix(r.UserAgent(), "Mozilla/") || r.Header.Get("Accept-Language") != "" ||
		r.Header.Get("Sec-Fetch-Mode") != ""
	return browser || !local || origin != r.Host && strings.Trim(origin, "[]") != name
}

// serveHTTP authenticates the station and serves its connection.
func (e *Endpoint) serveHTTP(w http.ResponseWriter, r *http.Request) {
	user, password, _ := r.BasicAuth()
	got, want := sha256.Sum256([]byte(user+":"+password)), sha256.Sum256([]byte(e.Name+":"+e.Password))
	switch {
	case r.Method == http.MethodPost && e.Drivers != nil:
		e.Drivers.ServeHTTP(w, r)
		return
	case e.Password != "" && subtle.ConstantTimeCompare(got[:], want[:]) != 1:
		w.Header().Set("WWW-Authenticate", `Basic realm="OCPP"`)
		http.Error(w, "log in with the name of the station and its password", http.StatusUnauthorized)
		return
	case e.Password == "" && mayBeFromWebPage(r):
		http.Error(w, "a station that runs in a browser or sends a foreign Origin needs a password", http.StatusForbidden)
		return
	case path.Base(r.URL.Path) != e.Name:
		http.Error(w, "the station's endpoint is /ocpp/"+e.Name, http.StatusNotFound)
		return
	}
	u := websocket.Upgrader{Subprotocols: []string{Subprotocol}, HandshakeTimeout: peerTimeout, CheckOrigin: func(*http.Request) bool { return true }}
	c, err := u.Upgrade(w, r, nil)
	if err != nil {
		return // Upgrade has sent the error response
	}
	defer c.Close()
	if c.Subprotocol() != Subprotocol {
		e.Logger.Warn("the station does not support "+Subprotocol, "offers", websocket.Subprotocols(r))
		_ = c.WriteControl(websocket.CloseMessage, websocket.FormatCloseMessage(websocket.CloseProtocolError, "only "+Subprotocol+" is supported"), time.Now().Add(peerTimeout))
		return
	}
	ctx, hangUp := context.WithCancel(r.Context())
	defer hangUp()
	context.AfterFunc(ctx, func() { _ = c.Close() })
	e.mu.Lock()
	if e.disconnect != nil {
		e.disconnect()
	}
	e.disconnect = hangUp
	e.mu.Unlock()
	e.serveMu.Lock()
	defer e.serveMu.Unlock()
	if err := e.serveConnection(ctx, c); ctx.Err() == nil {
		e.Logger.Info("station disconnected", "reason", err)
	}
}

// answer handles a message and returns its response, or nil if the message is itself a response.
func (e *Endpoint) answer(ctx context.Context, text []byte) []any {
	f, err := readFrame(text)
	if f.kind == kindResult || f.kind == kindError {
		if c := e.currentConn.Load(); c != nil {
			c.deliver(f)
		}
		return nil
	}
	var result any
	if err == nil {
		result, err = e.handleCall(ctx, &f)
	}
	if err != nil {
		answer := errorFrame(f.id, err)
		e.Logger.Info("rejected a call from the station", "code", err.Code, "reason", answer[3])
		return answer
	}
	return []any{kindResult, f.id, result}
}

// notificationActions are the calls whose response is empty.
var notificationActions = []string{
	"ClearedChargingLimit", "FirmwareStatusNotification", "LogStatusNotification", "MeterValues", "NotifyChargingLimit",
	"NotifyCustomerInformation", "NotifyDisplayMessages", "NotifyEvent", "NotifyMonitoringReport", "NotifyReport",
	"PublishFirmwareStatusNotification", "ReportChargingProfiles", "ReservationStatusUpdate",
	"SecurityEventNotification", "StatusNotification",
}

// unsupportedActions are the calls that request certificates or charging schedules.
var unsupportedActions = []string{
	"Get15118EVCertificate", "GetCertificateStatus", "NotifyEVChargingNeeds", "NotifyEVChargingSchedule",
	"SignCertificate",
}

func (e *Endpoint) handleCall(ctx context.Context, f *frame) (any, *Error) {
	switch f.action {
	case "BootNotification":
		return timeResponse{now(), Accepted, int(Heartbeat.Seconds())}, readRequest(f.payload, new(ignoredPayload))
	case "Heartbeat":
		return timeResponse{CurrentTime: now()}, readRequest(f.payload, new(ignoredPayload))
	case "DataTransfer":
		return statusResponse{"UnknownVendorId"}, readRequest(f.payload, new(ignoredPayload))
	case "Authorize":
		var a Authorize
		if err := readRequest(f.payload, &a); err != nil {
			return nil, err
		}
		return newVerdict(e.Biller.Authorize(ctx, a.Token.Token)), nil
	case "TransactionEvent":
		var event TransactionEvent
		if err := readRequest(f.payload, &event); err != nil {
			return nil, err
		}
		status, err := e.Biller.Transaction(ctx, &event)
		if err != nil {
			e.Logger.Error("cannot store an event from the station", "error", err)
			return nil, newError(InternalError, "cannot store the event now: send it again")
		}
		return newVerdict(status), nil
	}
	if slices.Contains(notificationActions, f.action) {
		return struct{}{}, readRequest(f.payload, new(ignoredPayload))
	}
	if slices.Contains(unsupportedActions, f.action) {
		return nil, newError("NotSupported", "%s is not needed for billing", f.action)
	}
	return nil, newError("NotImplemented", "unknown action %q", f.action)
}
