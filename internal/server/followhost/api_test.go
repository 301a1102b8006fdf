// SPDX-License-Identifier: Apache-2.0

package followhost

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/statemachine"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// register is a state machine without a method Query.
type register struct{ value []byte }

func (r *register) Apply(op []byte) []byte             { r.value = op; return nil }
func (r *register) Snapshot(w io.Writer) error         { _, err := w.Write(r.value); return err }
func (r *register) Restore(from io.Reader) (err error) { r.value, err = io.ReadAll(from); return err }

func newRegister() protocols.Application {
	app := statemachine.App("register", func() statemachine.Machine { return new(register) }, nil)
	return app.NewApplication(nil, nil, protocols.Options{})
}

// firstByteApp is an application whose Query panics on an empty query.
type firstByteApp struct{ protocols.Application }

func (firstByteApp) Query(q []byte) []byte { return []byte{q[0]} }

func runDirectly(f func()) bool { f(); return true }

// echo is a Follower that returns its input.
type echo struct {
	calls   int
	err     error
	onServe func(from protocols.NodeID)
}

func (*echo) Confirmed() error                             { return nil }
func (*echo) Demand(time.Duration) func() bool             { return func() bool { return false } }
func (*echo) Status() follow.Status                        { return follow.Status{} }
func (e *echo) Submit(op []byte, done func([]byte, error)) { e.calls++; done(op, e.err) }

func (e *echo) Serve(from protocols.NodeID, m protocols.WireMessage, reply func(protocols.WireMessage)) {
	if e.calls++; e.onServe != nil {
		e.onServe(from)
	}
	reply(m)
}

func newServer(f Follower, app protocols.Application, loopback bool) *http.ServeMux {
	mux := http.NewServeMux()
	machine := follow.NewMachine(app, smr.Certificate{Applied: 1}, nil)
	(&API{Follower: f, Machine: machine, Lane: runDirectly, Loopback: loopback}).Register(mux)
	return mux
}

func post(h http.Handler, path string, body []byte, change func(*http.Request)) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodPost, "http://127.0.0.1:8480"+path, bytes.NewReader(body))
	if r.RemoteAddr = "[::1]:5000"; change != nil {
		change(r)
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

func withHeader(key, value string) func(*http.Request) {
	return func(r *http.Request) { r.Header.Set(key, value) }
}

func TestAPIAcceptsOperationsOnlyFromLocalPrograms(t *testing.T) {
	for name, caller := range map[string]struct {
		change      func(*http.Request)
		local, page bool
	}{
		"local program":        {local: true},
		"cross-site form":      {change: withHeader("Origin", "https://site.example"), page: true},
		"page on another port": {change: withHeader("Sec-Fetch-Site", "same-site"), page: true},
		"DNS rebinding":        {change: func(r *http.Request) { r.Host = "localhost.site.example:8480" }},
		"another machine":      {change: func(r *http.Request) { r.RemoteAddr = "192.0.2.1:5000" }},
	} {
		for _, route := range []struct {
			path    string
			body    []byte
			submits bool
		}{
			{"/v1/invoke", []byte("op"), true},
			{"/v1/follow", follow.Encode(&follow.Submit{ID: 1, Op: []byte("op")}), true},
			{"/v1/follow", follow.Encode(&follow.Peek{ID: 1}), false},
			{"/v1/query", []byte("q"), false},
		} {
			for _, loopback := range []bool{false, true} {
				f, want := new(echo), http.StatusOK
				w := post(newServer(f, firstByteApp{}, loopback), route.path, route.body, caller.change)
				if caller.page || !caller.local && (loopback || route.submits) {
					want = http.StatusForbidden
					require.Zero(t, f.calls, "%s: %+v", name, route)
				}
				require.Equal(t, want, w.Code, "%s: %+v, loopback %v", name, route, loopback)
			}
		}
	}
}

func TestAPIResponses(t *testing.T) {
	get := func(r *http.Request) { r.Method = http.MethodGet }
	for _, tc := range []struct {
		path, body string
		change     func(*http.Request)
		err        error
		status     int
		want       string
	}{
		{"/v1/query?q=41", "", get, nil, 200, `"result":"QQ=="`},
		{"/v1/query?q=colour", "", get, nil, 400, "hexadecimal"},
		{"/v1/query", "", nil, nil, 500, "Query panicked"},
		{"/v1/query", strings.Repeat("q", maxQueryBytes+1), nil, nil, 413, "65536"},
		{"/v1/proof", "key", nil, nil, 501, "no_proofs"},
		{"/v1/invoke", "op", get, nil, 405, "Not Allowed"},
		{"/v1/invoke", "op", withHeader("Idempotency-Key", "k"), nil, 400, "edgebft gateway"},
		{"/v1/invoke", "\x00edgebft/epoch/1", nil, nil, 400, "reserved"},
		{"/v1/invoke", strings.Repeat("o", protocols.MaxOperation+1), nil, nil, 413, "1048576"},
		{"/v1/invoke", "op", nil, errors.New("no quorum"), 503, "no quorum"},
		{"/v1/invoke", "op", nil, follow.ErrOutcomeUnknown, 504, "outcome_unknown"},
		{"/v1/follow", "text", nil, nil, 400, "not a valid message"},
	} {
		w := post(newServer(&echo{err: tc.err}, firstByteApp{}, true), tc.path, []byte(tc.body), tc.change)
		require.Contains(t, w.Body.String(), tc.want)
		require.Equal(t, tc.status, w.Code, tc.want)
	}
	require.Equal(t, 501, post(newServer(new(echo), newRegister(), true), "/v1/query", nil, nil).Code)
}

func TestAPIGivesConcurrentSubscribersDistinctIDsUpToALimit(t *testing.T) {
	f, ids, statuses := new(echo), map[protocols.NodeID]bool{}, map[int]int{}
	server := newServer(f, nil, true)
	peek := func() { statuses[post(server, "/v1/follow", follow.Encode(&follow.Peek{ID: 1}), nil).Code]++ }
	f.onServe = func(from protocols.NodeID) { ids[from] = true; peek() }
	peek()
	peek()
	require.Len(t, ids, maxSubscribers)
	require.Equal(t, map[int]int{200: 2 * maxSubscribers, 503: 2}, statuses)
}
