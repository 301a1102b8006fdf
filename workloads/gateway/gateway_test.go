// SPDX-License-Identifier: Apache-2.0

package gateway

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// client is a fake protocol client inside a gateway. It records the invoked operations.
type client struct {
	protocols.Client
	env protocols.Env
	ops [][]byte
}

func (c *client) Start(env protocols.Env, _ protocols.Boot) { c.env = env }
func (c *client) Invoke(_ uint64, op []byte)                { c.ops = append(c.ops, op) }

// One request is in flight at a time. Transactions wait until the batch is full or the batch delay expires; lookups do
// not wait for a batch.
func TestGatewayBatches(t *testing.T) {
	cfg := newTestConfig(t, func(c *Config) { c.Anchored, c.Batch = true, 3 })
	inner, h := &client{}, &host{}
	g := NewGateway(cfg, First, inner)
	g.Start(h, protocols.Boot{})
	kinds := func() (out []kind) {
		list, ok := decodeEntries(inner.ops[len(inner.ops)-1])
		require.True(t, ok)
		for _, e := range list {
			out = append(out, e.kind)
		}
		return out
	}
	from := func(device protocols.NodeID, m protocols.Message) {
		g.Receive(&protocols.Envelope{From: protocols.FirstClient + device}, m, protocols.Verdicts{})
	}
	from(0, &Submit{Number: 1, Op: []byte("a")})
	from(0, &Submit{Number: 1, Op: []byte("a")}) // a retransmission
	from(9, &Submit{Number: 1})                  // an unknown device
	require.Empty(t, inner.ops)
	from(1, &Lookup{Number: 1, Gateway: 1, Slot: 5})
	require.Equal(t, []kind{kindLookup}, kinds())

	from(1, &Submit{Number: 2, Op: []byte("b")})
	from(2, &Submit{Number: 1, Op: []byte("c")})
	require.Len(t, inner.ops, 1, "a request is in flight")
	inner.env.Complete(protocols.Completion{Result: appendResult(nil, statusStale, nil)})
	require.Equal(t, []kind{kindAnchor}, kinds(), "three readings share one root")
	require.Equal(t, Stats{Requests: 2, Transactions: 3, Bytes: uint64(len(inner.ops[0]) + len(inner.ops[1]))}, cfg.Stats())

	from(3, &Submit{Number: 1, Op: []byte("d")})
	inner.env.Complete(protocols.Completion{Result: appendResult(nil, statusOK, nil)})
	require.Len(t, inner.ops, 2)
	h.now += protocols.Time(cfg.Delay)
	g.Timeout(protocols.Timer{ID: h.timers})
	require.Equal(t, []kind{kindAnchor}, kinds())
	require.Len(t, inner.ops, 3)
}

// A gateway does not wait for more transactions once every device has sent one. The collector's transactions are not
// counted.
func TestGatewaySendsOnceAllDevicesArePending(t *testing.T) {
	cfg := newTestConfig(t, func(c *Config) { c.Devices, c.Batch, c.Collector = 2, 100, true })
	inner, served := &client{}, 0
	g := NewGateway(cfg, First, inner)
	g.OnCommit = func(_ uint64, transactions int) { served += transactions }
	g.Start(&host{}, protocols.Boot{})
	for _, sender := range []protocols.NodeID{2, 0, 1} {
		require.Empty(t, inner.ops)
		g.Receive(&protocols.Envelope{From: protocols.FirstClient + sender}, &Submit{Number: 1}, protocols.Verdicts{})
	}
	require.Len(t, inner.ops, 1)
	list, _ := decodeEntries(inner.ops[0])
	require.Len(t, list, 3)
	inner.env.Complete(protocols.Completion{})
	require.Equal(t, 2, served)
}
