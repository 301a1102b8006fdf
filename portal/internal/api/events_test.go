// SPDX-License-Identifier: Apache-2.0

package api

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/stories"
)

// eventReader reads a stream of events.
type eventReader struct {
	t *testing.T
	r *bufio.Reader
}

func (b *fixture) listen(url, query string, headers ...string) (*eventReader, func()) {
	b.Helper()
	ctx, leave := context.WithCancel(context.Background())
	r, err := http.NewRequestWithContext(ctx, "GET", url+"/v1/events"+query, nil)
	require.NoError(b, err)
	for i := 0; i+1 < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	res, err := http.DefaultClient.Do(r)
	require.NoError(b, err)
	require.Equal(b, 200, res.StatusCode)
	require.Equal(b, "text/event-stream", res.Header.Get("Content-Type"))
	l := &eventReader{b.T, bufio.NewReader(res.Body)}
	require.Regexp(b, `^id: \d+\.\d+\n: connected$`, l.nextBlock())
	return l, func() {
		leave()
		_ = res.Body.Close()
	}
}

// nextBlock returns the next block of the stream.
func (l *eventReader) nextBlock() string {
	l.t.Helper()
	var lines []string
	for {
		line, err := l.r.ReadString('\n')
		require.NoError(l.t, err)
		if line = strings.TrimSuffix(line, "\n"); line == "" {
			return strings.Join(lines, "\n")
		}
		lines = append(lines, line)
	}
}

func TestEvents(t *testing.T) {
	beat := make(chan time.Time)
	b := newFixture(t, func(o *Options) { o.After = func(time.Duration) <-chan time.Time { return beat } })
	s := httptest.NewServer(b)
	defer s.Close()
	pay := func(from, to uint64) {
		_, err := b.Order(b.signedTx(from, &market.Transfer{To: to, Amount: 1}))
		require.NoError(t, err)
	}
	pay(buyer, owner)
	all, leave := b.listen(s.URL, "")
	mine, end := b.listen(s.URL, "?account=2&type=transferred,deviceSold")
	defer end()
	pay(buyer, owner)
	pay(buyer, maker)
	require.Equal(t, "event: transferred\nid: 2.0\n"+`data: {"type":"transferred","applied":"2","time":"0","account":"4","counterparty":"3","amount":"1"}`, all.nextBlock())
	require.Contains(t, all.nextBlock(), "id: 3.0")
	require.Contains(t, mine.nextBlock(), "id: 3.0")
	leave()
	streams := &b.Handler.(*server).streamLimits
	// Wait until the server has ended the closed stream, which could otherwise consume the next heartbeat.
	testenv.Eventually(t, "one stream remains", func() bool {
		streams.mu.Lock()
		defer streams.mu.Unlock()
		return streams.openByClient["127.0.0.1"] == 1
	})
	pay(buyer, owner)
	// A heartbeat advances the event ID of a client whose filter matched nothing.
	for heard := ""; heard != ": 4\nid: 4.0"; heard = mine.nextBlock() {
		beat <- time.Time{}
	}

	again, leave := b.listen(s.URL, "?after=1", "Last-Event-ID", "3.0")
	require.Contains(t, again.nextBlock(), "id: 4.0")
	leave()
	again, leave = b.listen(s.URL, "?after=2")
	require.Contains(t, again.nextBlock(), "id: 3.0")
	leave()
	b.do("HEAD", "/v1/events", "") // must not block
	for _, query := range []string{"type=sold", "after=x", "after=1.-1", "device=1", "acount=1"} {
		b.requireStatus(422, "GET", "/v1/events?"+query, "")
	}
}

// A client that resumes from an evicted event receives a resync event, and then only new events.
func TestResync(t *testing.T) {
	b := newFixture(t)
	s := httptest.NewServer(b)
	defer s.Close()
	var block [][]byte
	w := b.wallet(buyer)
	const many = 25_000 // more events than the ledger retains
	w.Scheme = auth.ModelledApp(1)
	b.Cluster = portaltest.New(t, genesis(w.Scheme), w.Scheme)
	for range many {
		op, err := w.Tx(&market.Transfer{To: owner})
		require.NoError(t, err)
		block = append(block, op)
	}
	_, err := b.Order(block...)
	require.NoError(t, err)
	h, err := New(b.Ledger, b.Cluster, Options{})
	require.NoError(t, err)
	s.Config.Handler = h
	l, leave := b.listen(s.URL, "", "Last-Event-ID", "7.0")
	defer leave()
	require.Equal(t, fmt.Sprintf("event: resync\nid: %d.0\ndata: {\"applied\":\"%d\"}", many, many), l.nextBlock())
	op, err := w.Tx(&market.Transfer{To: owner})
	require.NoError(t, err)
	_, err = b.Order(op)
	require.NoError(t, err)
	require.Contains(t, l.nextBlock(), fmt.Sprintf("id: %d.0", many+1))
}

func TestEventTypes(t *testing.T) {
	scheme := auth.ModelledApp(1)
	all, err := stories.All(scheme)
	require.NoError(t, err)
	for _, st := range all {
		c := portaltest.New(t, st.Genesis, scheme)
		for _, step := range st.Steps[:min(len(st.Steps), 500)] {
			_, err := c.Order(step.Tx)
			require.NoError(t, err)
		}
		list, _, whole := c.Ledger.Events(struct {
			Applied uint64
			Index   int
		}{}, 1e6, nil)
		require.True(t, whole)
		for _, e := range list {
			require.Contains(t, eventTypes, e.Type)
		}
	}
}

// A thousand open streams take little memory.
func TestManyStreams(t *testing.T) {
	const streams = 1000
	b := newFixture(t, func(o *Options) { o.Streams = streams })
	s := httptest.NewServer(b)
	defer s.Close()
	used := func() uint64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.HeapInuse + m.StackInuse
	}
	before := used()
	address := s.Listener.Addr().String()
	open := make([]net.Conn, streams)
	for i := range open {
		c, err := net.Dial("tcp", address)
		require.NoError(t, err)
		defer func() { _ = c.Close() }()
		_, err = io.WriteString(c, "GET /v1/events HTTP/1.1\r\nHost: portal\r\n\r\n")
		require.NoError(t, err)
		open[i] = c
	}
	buf := make([]byte, 4096)
	readUntil := func(c net.Conn, want string) {
		text := ""
		for !strings.Contains(text, want) {
			n, err := c.Read(buf)
			require.NoError(t, err)
			text += string(buf[:n])
		}
	}
	for _, c := range open {
		readUntil(c, ": connected")
	}
	_, err := b.Order(b.signedTx(buyer, &market.Transfer{To: owner, Amount: 1}))
	require.NoError(t, err)
	for _, c := range open {
		readUntil(c, "id: 1.0")
	}
	taken := used() - before
	t.Logf("%d streams take %d MB", streams, taken>>20)
	require.Less(t, taken, uint64(200<<20))
}
