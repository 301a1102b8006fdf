// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

// Short-lived connections are rotated under load. Every request is answered and no message is lost, with or without
// shaping.
func TestConnectionRotationLosesNoMessages(t *testing.T) {
	testenv.Slow(t)
	for _, tc := range []struct {
		name  string
		shape *Path
		each  int // number of requests per client
	}{
		{"unshaped", nil, testenv.Size(100, 400)},
		{"delayed", &Path{Delay: 3 * time.Millisecond}, testenv.Size(20, 80)},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCluster(t, 4, nil, 8)
			life := 100 * time.Millisecond
			if testing.Short() { // under the race detector so many handshakes would leave no time for requests
				life = time.Second
			}
			short := func(cfg *Config) { cfg.Limits.Life = life }
			c.configureClients = short
			for i := range c.n {
				h := c.start(i, short)
				if tc.shape != nil {
					s := Shape{Paths: make(map[protocols.NodeID]Path)}
					for _, m := range append(slices.Clone(c.dir.Replicas), c.dir.Clients...) {
						if m.First != protocols.NodeID(i) {
							s.Paths[m.First] = *tc.shape
						}
					}
					require.NoError(t, h.Shape(s))
				}
			}
			d := c.startClients(0, tc.each, 16)
			d.wait(t)
			all := append([]*Host{d.host}, c.hosts...)
			for _, h := range all {
				testenv.Eventually(t, "connections are rotated", func() bool { return h.Stats().Disconnects >= 20 })
			}
			for _, h := range all {
				s := h.Stats()
				require.Zero(t, s.Gaps, h.self)
				require.Zero(t, s.Dropped, h.self)
				require.Zero(t, s.BadFrame, h.self)
			}
		})
	}
}

// If the dialling side never rotates a connection, the accepting side closes it, and service continues on a new
// connection.
func TestInboundConnectionsCloseAtMaxAge(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := newCluster(t, 4, nil, 4, 4)
	for i := range c.n {
		c.start(i, func(cfg *Config) { cfg.Limits.Stay = 2 * maxDialPause }) // shorter connections count as failed dials and back off
	}
	d := c.startClients(0, 200, 16)
	testenv.Eventually(t, "connections are closed", func() bool { return d.host.Stats().Disconnects >= 12 })
	d.wait(t)
	c.requireServed(1)
}

// Older releases lack controlFinal and omit the hello's flag byte. Connections to such releases cannot be rotated, so
// they are closed and reopened. The protocol tolerates the resulting message loss.
func TestConnectionsToOlderReleases(t *testing.T) {
	testenv.Slow(t)
	x := hello{versions: Versions{1, 1}, schemaHashes: []uint64{1}, supportsFinalFrame: true, isReplacement: true}
	b := x.append(nil)[6:]
	got, err := parseHello(b)
	require.NoError(t, err)
	require.True(t, got.supportsFinalFrame && got.isReplacement)
	got, err = parseHello(b[:len(b)-1])
	require.NoError(t, err)
	require.False(t, got.supportsFinalFrame || got.isReplacement)

	c := newCluster(t, 4, nil, 4, 4)
	short := func(cfg *Config) { cfg.Limits.Life = time.Second }
	c.configureClients = short
	for i := range c.n {
		c.start(i, short, func(cfg *Config) { cfg.legacyHello = i%2 == 0 })
	}
	d := c.startClients(0, 200, 16)
	testenv.Eventually(t, "connections are closed", func() bool { return d.host.Stats().Disconnects >= 12 })
	d.wait(t)
	c.requireServed(1)
}
