// SPDX-License-Identifier: Apache-2.0

package gateway

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// windowFixture is a gateway with Options.Edge. Its first request, which comes from device 0, is in flight.
type windowFixture struct {
	*Gateway
	host    host
	clients [windowSize]client
}

func newWindowFixture(t *testing.T, instances ...string) *windowFixture {
	return startWindow(newTestConfig(t, func(c *Config) { c.Edge, c.Devices, c.Batch, c.Delay = true, 2000, 200, 0 }), instances)
}

func startWindow(cfg *Config, instances []string) *windowFixture {
	f := new(windowFixture)
	newNode := NewNodes(cfg, instances, func(g *Gateway, _ protocols.NodeID) { f.Gateway = g })
	for k, id := range cfg.IDs(1) {
		newNode(&f.clients[k], id).Start(&f.host, protocols.Boot{})
	}
	f.submit(0, 1, 1)
	return f
}

func (f *windowFixture) submit(firstDevice, count int, number uint64) {
	for i := range count {
		e := &protocols.Envelope{From: protocols.FirstClient + protocols.NodeID(firstDevice+i)}
		f.Receive(e, &Submit{Number: number}, protocols.Verdicts{})
	}
}

func (f *windowFixture) commit(client int, view uint64) {
	f.host.now += protocols.Time(time.Millisecond)
	f.clients[client].env.Complete(protocols.Completion{View: view})
}

type batchSizes [windowSize]int

func (f *windowFixture) inFlight() (sizes batchSizes) {
	for i, s := range f.senders {
		sizes[i] = len(s.batch)
	}
	return sizes
}

func TestWindowDividesQueue(t *testing.T) {
	for _, tc := range []struct {
		name, fast string
		view       uint64
		queued     int
		want       batchSizes
	}{
		{"light load", "quorum", 1, 63, batchSizes{63}},
		{"no small batch", "quorum", 1, 100, batchSizes{32, 32, 36}},
		{"equal shares", "quorum", 3, 400, batchSizes{50, 50, 50, 50, 50, 50, 50, 50}},
		{"full batches", "quorum", 1, 1999, batchSizes{200, 200, 200, 200, 200, 200, 200, 200}},
		{"Quorum's Backup", "quorum", 2, 400, batchSizes{200}},
		{"Chain's Backup", "chain", 2, 64, batchSizes{32, 32}},
	} {
		f := newWindowFixture(t, tc.fast, "backup")
		f.submit(1, tc.queued, 1)
		require.Equal(t, batchSizes{1}, f.inFlight(), tc.name)
		f.commit(0, tc.view)
		require.Equal(t, tc.want, f.inFlight(), tc.name)
	}
}

func TestPipelinedGatewayOverlapsSmallBatches(t *testing.T) {
	cfg := newTestConfig(t, func(c *Config) { c.Pipelined, c.Devices, c.Batch, c.Delay = true, 2000, 200, 0 })
	f := startWindow(cfg, nil)
	f.commit(0, 0)
	f.submit(1, 2, 1)
	require.Equal(t, batchSizes{1, 1}, f.inFlight())
}

func TestWindowClosesDuringFailover(t *testing.T) {
	f := newWindowFixture(t)
	f.commit(0, 0)
	f.submit(1, 1, 1)
	f.host.now += protocols.Time(time.Second)
	f.submit(2, 100, 1)
	require.Equal(t, batchSizes{1}, f.inFlight())
	f.commit(0, 1)
	f.submit(200, 64, 1)
	require.Equal(t, batchSizes{100}, f.inFlight())
	f.commit(0, 1)
	require.Equal(t, batchSizes{32, 32}, f.inFlight())
}

func TestDeviceIsInOneRequestAtATime(t *testing.T) {
	f := newWindowFixture(t)
	f.commit(0, 0)
	f.submit(0, 1, 2)
	f.submit(0, 32, 3)
	require.Equal(t, batchSizes{1, 31}, f.inFlight())
	f.commit(1, 0)
	require.Equal(t, batchSizes{1}, f.inFlight())
	f.commit(0, 0)
	require.Equal(t, deviceState{inFlightNumber: 3}, f.deviceStates[0])
}
