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

// Connections that live for a moment follow each other under load. Every request is answered, and no message is lost, whether links are
// shaped or not.
func TestConnectionsFollowEachOther(t *testing.T) {
	for _, tc := range []struct {
		name  string
		shape *Path
		each  int // requests of each client
	}{
		{"as they are", nil, testenv.Size(100, 400)},
		{"delayed", &Path{Delay: 3 * time.Millisecond}, testenv.Size(20, 80)},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCluster(t, 4, nil, 8)
			life := 100 * time.Millisecond
			if testing.Short() { // under the race detector so many handshakes would leave no time for requests
				life = time.Second
			}
			short := func(cfg *Config) { cfg.Limits.Life = life }
			c.ofClients = short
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
			d := c.drive(0, tc.each, 16)
			d.wait(t)
			all := append([]*Host{d.host}, c.hosts...)
			for _, h := range all {
				testenv.Eventually(t, "connections end", func() bool { return h.Stats().Disconnects >= 20 })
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

// A connection that its opener never replaces is ended by the other side, and the next one serves.
func TestConnectionsEndInAnyCase(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 4, nil, 4, 4)
	for i := range c.n {
		c.start(i, func(cfg *Config) { cfg.Limits.Stay = 2 * dialMost }) // shorter connections count as failed dials and back off
	}
	d := c.drive(0, 200, 16)
	testenv.Eventually(t, "connections end", func() bool { return d.host.Stats().Disconnects >= 12 })
	d.wait(t)
	c.works(1)
}

// Releases that do not know the last word say nothing of it. Connections to them are closed and opened again; what that loses the
// protocol survives.
func TestConnectionsToOlderReleases(t *testing.T) {
	x := hello{versions: Versions{1, 1}, schemas: []uint64{1}, knowsLast: true, follows: true}
	b := x.append(nil)[6:]
	got, err := parseHello(b)
	require.NoError(t, err)
	require.True(t, got.knowsLast && got.follows)
	got, err = parseHello(b[:len(b)-1])
	require.NoError(t, err)
	require.False(t, got.knowsLast || got.follows)

	c := newCluster(t, 4, nil, 4, 4)
	short := func(cfg *Config) { cfg.Limits.Life = time.Second }
	c.ofClients = short
	for i := range c.n {
		c.start(i, short, func(cfg *Config) { cfg.former = i%2 == 0 })
	}
	d := c.drive(0, 200, 16)
	testenv.Eventually(t, "connections end", func() bool { return d.host.Stats().Disconnects >= 12 })
	d.wait(t)
	c.works(1)
}
