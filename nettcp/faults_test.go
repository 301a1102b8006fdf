// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

// logBuffer captures log output for tests.
type logBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (l *logBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(b)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.String()
}

// manualPeer is a connection to a replica on which the test writes the wire protocol directly.
type manualPeer struct {
	t   testing.TB
	raw net.Conn
	tls *tls.Conn
}

// dialManually connects to a replica and performs the TLS handshake with the given identity.
func (c *cluster) dialManually(replica int, id *Identity) (*manualPeer, error) {
	raw, err := net.Dial("tcp", c.dir.Replicas[replica].Address)
	require.NoError(c.t, err)
	c.t.Cleanup(func() { _ = raw.Close() }) // usually already closed
	pool := x509.NewCertPool()
	pool.AddCert(c.dir.Authority)
	cfg := &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: pool, ServerName: serverName}
	if id != nil {
		// Present the certificate regardless of which CAs the replica asks for.
		cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &id.Certificate, nil }
	}
	s := &manualPeer{t: c.t, raw: raw, tls: tls.Client(raw, cfg)}
	return s, s.tls.Handshake()
}

// sendHello sends x and returns the reason for a refusal, or "".
func (s *manualPeer) sendHello(x hello) string {
	_, err := s.tls.Write(x.append(nil))
	require.NoError(s.t, err)
	return s.readRefusal()
}

func (s *manualPeer) readRefusal() string {
	x, _, err := readHello(s.tls)
	if err != nil {
		return "closed: " + err.Error()
	}
	return x.refusal
}

// awaitClose waits until the replica has closed the connection.
func (s *manualPeer) awaitClose() {
	_, err := io.Copy(io.Discard, s.tls)
	_ = err // a read error also means that the connection is closed
}

func (c *cluster) helloOf(id protocols.NodeID, life int64) hello {
	m := c.dir.Member(id)
	return hello{versions: Speaks, class: byte(protocols.ClassClient), clusterID: 7, schemaHashes: slices.Clone(c.hosts[0].schemaHashes), firstNode: m.First, nodeCount: uint32(m.Count), startUnixNano: life, nonce: uint64(life)}
}

// requireServed runs the clients of a process and fails the test unless all their requests complete.
func (c *cluster) requireServed(process int) { c.startClients(process, 10, 16).wait(c.t) }

// captureLog redirects the cluster's log to the returned buffer.
func (c *cluster) captureLog() *logBuffer {
	l := new(logBuffer)
	c.logger = slog.New(slog.NewTextHandler(l, nil))
	return l
}

func TestInvalidCertificatesAreRefused(t *testing.T) {
	other, err := NewAuthority("another cluster", time.Now(), time.Hour)
	require.NoError(t, err)
	for _, tc := range []struct {
		name string
		id   func(c *cluster) *Identity
		log  string
	}{
		{"no certificate", func(*cluster) *Identity { return nil }, "didn't provide a certificate"},
		{"wrong authority", func(*cluster) *Identity {
			x, err := other.Issue(protocols.FirstClient, seedOf(protocols.FirstClient), time.Now(), time.Hour)
			require.NoError(t, err)
			return x
		}, "unknown authority"},
		{"expired", func(c *cluster) *Identity {
			x, err := c.authority.Issue(protocols.FirstClient, seedOf(protocols.FirstClient), time.Now().Add(-48*time.Hour), time.Hour)
			require.NoError(t, err)
			return x
		}, "expired"},
		{"key not in the directory", func(c *cluster) *Identity {
			x, err := c.authority.Issue(protocols.FirstClient, seedOf(99), time.Now(), time.Hour)
			require.NoError(t, err)
			return x
		}, "is not in the directory"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCluster(t, 4, nil, 1, 1)
			log := c.captureLog()
			c.startAll()
			s, err := c.dialManually(0, tc.id(c))
			if err == nil { // in TLS 1.3, the client sees the rejection only when it reads
				s.awaitClose()
			}
			testenv.Eventually(t, tc.log, func() bool { return strings.Contains(log.String(), tc.log) })
			testenv.Eventually(t, "refused", func() bool { return c.hosts[0].Stats().Refused == 1 })
			c.requireServed(1)
		})
	}
}

func TestHellosThatAreRefused(t *testing.T) {
	for _, tc := range []struct {
		name   string
		change func(x *hello)
		answer string
	}{
		{"another cluster", func(x *hello) { x.clusterID = 8 }, "it belongs to cluster 8, this is cluster 7"},
		{"another node", func(x *hello) { x.firstNode++ }, "but its key belongs to clients 1048576 to 1048576"},
		{"more clients than granted", func(x *hello) { x.nodeCount = 100 }, "it claims to be node 1048576 and 99 more"},
		{"another protocol", func(x *hello) { x.schemaHashes[len(x.schemaHashes)-1]++ }, "it runs another protocol"},
		{"a later release", func(x *hello) { x.versions = Versions{5, 8} }, "it supports versions 5 to 8, this process supports versions 1 to 4: upgrade to an intermediate release first"},
		{"no such class", func(x *hello) { x.class = 17 }, "traffic class 17"},
		{"an unused class", func(x *hello) { x.class = byte(protocols.ClassGossip) }, "does not use"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCluster(t, 4, nil, 1, 1)
			c.startAll()
			s, err := c.dialManually(0, c.identity(protocols.FirstClient))
			require.NoError(t, err)
			x := c.helloOf(protocols.FirstClient, 1)
			tc.change(&x)
			require.Contains(t, s.sendHello(x), tc.answer)
			s.awaitClose()
			testenv.Eventually(t, "refused", func() bool { return c.hosts[0].Stats().Refused == 1 })
			c.requireServed(1)
		})
	}
}

// TestBadFrames sends invalid frames. Each closes its connection and logs a reason, without affecting other clients.
func TestBadFrames(t *testing.T) {
	u32 := func(n uint32) []byte { return binary.BigEndian.AppendUint32(nil, n) }
	frame := func(t *testing.T, from, to protocols.NodeID, m protocols.WireMessage) []byte {
		mt := pbftEntry.Messages().Lookup(m.Tag())
		b, err := protocols.AppendFrame(nil, from, to, "", mt, m, make([]byte, mt.Seal.SealSize()))
		require.NoError(t, err)
		return b
	}
	request := &protocols.Request{Client: protocols.FirstClient, Timestamp: 1, Op: []byte("op"), Auth: make([]byte, 4*protocols.MACSize)}
	for _, tc := range []struct {
		name string
		send func(t *testing.T) []byte
		log  string
	}{
		{"too long", func(*testing.T) []byte { return u32(protocols.MaxFrame) }, "invalid frame length of 67108864 bytes"},
		{"too short", func(*testing.T) []byte { return u32(1) }, "invalid frame length of 1 bytes"},
		{"garbage", func(*testing.T) []byte { return append(u32(64), bytes.Repeat([]byte{0xa5}, 64)...) }, "unknown message tag 0xa5a5"},
		{"trailing bytes", func(t *testing.T) []byte {
			b := append(frame(t, protocols.FirstClient, 0, request), 0)
			binary.BigEndian.PutUint32(b, uint32(len(b)-4))
			return b
		}, "1 bytes after the message"},
		{"another sender", func(t *testing.T) []byte { return frame(t, 2, 0, request) }, "a REQUEST names node 2 as its sender"},
		{"another receiver", func(t *testing.T) []byte { return frame(t, protocols.FirstClient, 3, request) }, "is for node 3, which is not in this process"},
		{"another class", func(t *testing.T) []byte {
			return frame(t, protocols.FirstClient, 0, pbftEntry.Messages().Types()[orderTypeIndex(t)].New())
		}, "it belongs to order"},
		{"bad gap", func(*testing.T) []byte { return append(u32(5), 0, 0, controlGap, 2, 3) }, "a control frame of kind 1 has 2 bytes, not 8"},
		{"unknown control frame", func(*testing.T) []byte { return append(u32(11), 0, 0, 99, 1, 2, 3, 4, 5, 6, 7, 8) }, "control frame of unknown kind 99"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCluster(t, 4, nil, 1, 1)
			log := c.captureLog()
			c.startAll()
			s, err := c.dialManually(0, c.identity(protocols.FirstClient))
			require.NoError(t, err)
			require.Empty(t, s.sendHello(c.helloOf(protocols.FirstClient, 1)))
			_, err = s.tls.Write(tc.send(t))
			require.NoError(t, err)
			s.awaitClose()
			testenv.Eventually(t, tc.log, func() bool { return strings.Contains(log.String(), tc.log) })
			require.EqualValues(t, 1, c.hosts[0].Stats().BadFrame)
			c.requireServed(1)
		})
	}
}

// orderTypeIndex returns the index of a message type in ClassOrder.
func orderTypeIndex(t *testing.T) int {
	for i, mt := range pbftEntry.Messages().Types() {
		if mt.Class == protocols.ClassOrder && !mt.Record {
			return i
		}
	}
	t.Fatal("the table has no message of ClassOrder")
	return 0
}

// TestForgedRequestsDoNotDisturbTheirClient sends requests in another client's name with invalid MACs. These requests
// must have no effect on the impersonated client.
func TestForgedRequestsDoNotDisturbTheirClient(t *testing.T) {
	c := newCluster(t, 4, nil, 1, 1)
	c.startAll()
	s, err := c.dialManually(0, c.identity(protocols.FirstClient))
	require.NoError(t, err)
	require.Empty(t, s.sendHello(c.helloOf(protocols.FirstClient, 1)))
	mt := pbftEntry.Messages().Lookup(protocols.TagRequest)
	victim := protocols.FirstClient + 1
	forged := &protocols.Request{Client: victim, Timestamp: 1<<40 + 1, Op: []byte("forged"), Auth: bytes.Repeat([]byte{1}, 4*protocols.MACSize)}
	for range 50 {
		b, err := protocols.AppendFrame(nil, protocols.FirstClient, 0, "", mt, forged, nil)
		require.NoError(t, err)
		_, err = s.tls.Write(b)
		require.NoError(t, err)
	}
	testenv.Eventually(t, "arrived", func() bool { return c.hosts[0].Stats().FramesIn[protocols.ClassClient] >= 50 })
	c.requireServed(1)
}

// TestSlowFrames checks the timeouts for an incomplete frame and a missing hello.
func TestSlowFrames(t *testing.T) {
	testenv.Slow(t)
	short := func(cfg *Config) {
		cfg.Limits = Limits{Frame: 50 * time.Millisecond, Handshake: 500 * time.Millisecond}
	}
	c := newCluster(t, 4, nil, 1, 1)
	log := c.captureLog()
	for i := range 4 {
		c.start(i, short)
	}
	s, err := c.dialManually(0, c.identity(protocols.FirstClient))
	require.NoError(t, err)
	require.Empty(t, s.sendHello(c.helloOf(protocols.FirstClient, 1)))
	_, err = s.tls.Write([]byte{0, 0, 1, 0, 1, 2, 3})
	require.NoError(t, err)
	s.awaitClose()
	testenv.Eventually(t, "the frame times out", func() bool {
		return strings.Contains(log.String(), "timed out reading a frame: 7 bytes of 260")
	})
	require.EqualValues(t, 1, c.hosts[0].Stats().BadFrame)

	s, err = c.dialManually(0, c.identity(protocols.FirstClient))
	require.NoError(t, err)
	s.awaitClose()
	testenv.Eventually(t, "refused", func() bool { return c.hosts[0].Stats().Refused == 1 })

	raw, err := net.Dial("tcp", c.dir.Replicas[0].Address)
	require.NoError(t, err)
	_, _ = io.Copy(io.Discard, raw) // a connection without a TLS handshake also times out
	require.NoError(t, raw.Close())
	c.requireServed(1)
}

// TestPendingHandshakesAreLimited exceeds Limits.Pending with connections that never authenticate.
func TestPendingHandshakesAreLimited(t *testing.T) {
	c := newCluster(t, 4, nil, 1)
	log := c.captureLog()
	for i := range 4 {
		c.start(i, func(cfg *Config) { cfg.Limits = Limits{Pending: 8, Handshake: 200 * time.Millisecond} })
	}
	testenv.Eventually(t, "all replicas are connected", func() bool { return c.hosts[0].Stats().Connects >= 3*3 })
	testenv.Eventually(t, "some are refused, and the log says why", func() bool {
		for range 40 { // repeated, because the first connections may time out if accepting is slow
			raw, err := net.Dial("tcp", c.dir.Replicas[0].Address)
			require.NoError(t, err)
			t.Cleanup(func() { _ = raw.Close() })
		}
		return c.hosts[0].Stats().Refused >= 30 && strings.Contains(log.String(), "too many pending handshakes")
	})
	c.requireServed(0)
}

// TestPeerThatStopsReading checks that a client process that reads no replies is disconnected without affecting other
// clients.
func TestPeerThatStopsReading(t *testing.T) {
	testenv.Slow(t)
	c := newCluster(t, 4, nil, 1, 1)
	log := c.captureLog()
	for i := range 4 {
		c.start(i, func(cfg *Config) { cfg.Limits = Limits{Write: 100 * time.Millisecond, Queue: 1 << 20} })
	}
	s, err := c.dialManually(0, c.identity(protocols.FirstClient))
	require.NoError(t, err)
	require.Empty(t, s.sendHello(c.helloOf(protocols.FirstClient, 1)))
	h := c.hosts[0]
	reply := &protocols.Reply{Client: protocols.FirstClient, Result: make([]byte, 200<<10)}
	e := newEnv(h.replica.lanes[0], 0, 0, h.keys, "")
	testenv.Eventually(t, "the connection is closed", func() bool {
		pl := e.encodePayload(reply, nil)
		if k := h.existingLinkTo(protocols.FirstClient, protocols.ClassClient); k != nil {
			k.add(pl, protocols.FirstClient)
			k.wakeWriter()
		}
		return strings.Contains(log.String(), "the peer has read nothing for 100ms")
	})
	require.NoError(t, s.raw.Close())
	c.requireServed(1)
}

// TestTwoProcessesWithOneIdentity checks that the newer process wins, and that the older process receives the reason
// for its refusal.
func TestTwoProcessesWithOneIdentity(t *testing.T) {
	c := newCluster(t, 4, nil, 1, 1)
	log := c.captureLog()
	c.startAll()
	id := c.identity(protocols.FirstClient)
	first, err := c.dialManually(0, id)
	require.NoError(t, err)
	require.Empty(t, first.sendHello(c.helloOf(protocols.FirstClient, 10)))
	second, err := c.dialManually(0, id)
	require.NoError(t, err)
	require.Empty(t, second.sendHello(c.helloOf(protocols.FirstClient, 20)))
	first.awaitClose()
	require.Contains(t, log.String(), "a newer process replaced")
	again, err := c.dialManually(0, id)
	require.NoError(t, err)
	require.Contains(t, again.sendHello(c.helloOf(protocols.FirstClient, 10)), "a newer process with the identity of clients 1048576 to 1048576 is connected")
	require.NoError(t, second.raw.Close())
	testenv.Eventually(t, "the newer process is disconnected", func() bool { return c.hosts[0].existingLinkTo(protocols.FirstClient, protocols.ClassClient) == nil })
	again, err = c.dialManually(0, id)
	require.NoError(t, err)
	require.Empty(t, again.sendHello(c.helloOf(protocols.FirstClient, 10)), "a clock that was set back must not lock out the client")
	c.requireServed(1)
}

// TestFloodOfOneProcess checks that a client process is served while another floods the replica with requests.
func TestFloodOfOneProcess(t *testing.T) {
	c := newCluster(t, 4, nil, 1, 4)
	c.startAll()
	s, err := c.dialManually(0, c.identity(protocols.FirstClient))
	require.NoError(t, err)
	require.Empty(t, s.sendHello(c.helloOf(protocols.FirstClient, 1)))
	mt := pbftEntry.Messages().Lookup(protocols.TagRequest)
	junk := &protocols.Request{Client: protocols.FirstClient, Timestamp: 5, Op: make([]byte, 100), Auth: make([]byte, 4*protocols.MACSize)}
	b, err := protocols.AppendFrame(nil, protocols.FirstClient, 0, "", mt, junk, nil)
	require.NoError(t, err)
	b = bytes.Repeat(b, 100)
	ctx, cancel := context.WithCancel(context.Background())
	var group sync.WaitGroup
	group.Go(func() {
		for ctx.Err() == nil {
			if _, err := s.tls.Write(b); err != nil {
				return
			}
		}
	})
	c.startClients(1, 50, 16).wait(t)
	cancel()
	require.NoError(t, s.raw.Close())
	group.Wait()
	require.Greater(t, c.hosts[0].Stats().FramesIn[protocols.ClassClient], uint64(1000))
}

func FuzzReadHello(f *testing.F) {
	x := hello{versions: Versions{3, 4}, class: 1, clusterID: 7, schemaHashes: []uint64{8, 9}, firstNode: protocols.FirstClient, nodeCount: 9, startUnixNano: 10, nonce: 11, refusal: "no"}
	f.Add(x.append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		x, former, err := readHello(bytes.NewReader(b))
		if err != nil || former || len(x.refusal) > 1024 {
			return
		}
		again, _, err := readHello(bytes.NewReader(x.append(nil)))
		require.NoError(t, err)
		require.Equal(t, x, again)
	})
}
