// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// Replies to the clients of one process travel in one bundle, and each client receives its own reply. If any bit of the
// bundle is flipped, no reply is delivered.
func TestBundles(t *testing.T) {
	c := newCluster(t, 4, nil, 3)
	c.startAll()
	clients := c.startClients(0, 5, 16)
	clients.wait(t)
	replica, first := c.hosts[1], protocols.FirstClient

	e := newEnv(replica.replica.lanes[0], 0, 1, replica.keys, "")
	var list []frame
	for i := range 3 {
		m := &protocols.Reply{View: 1, Timestamp: uint64(i), Client: first + protocols.NodeID(i), Replica: 1, Result: make([]byte, 10*i)}
		list = append(list, frame{e.encodePayload(m, nil), m.Client})
	}
	charge := replica.counters.newOpCounter()
	require.Equal(t, 3, bundleLen(list))
	b := appendBundle(nil, list, charge)
	require.Equal(t, len(b), firstFrameSize(b))

	admit := func(b []byte) ([]item, error) {
		in := &conn{h: clients.host, peer: clients.host.replicaPeers()[1], class: protocols.ClassClient, countCryptoOp: clients.host.counters.newOpCounter()}
		err := in.admit(b[4:], len(b))
		if len(in.laneBatches) == 0 {
			return nil, err
		}
		require.Len(t, in.laneBatches, 1)
		return in.laneBatches[0].items, err
	}
	items, err := admit(b)
	require.NoError(t, err)
	require.Len(t, items, 3)
	for i := range items {
		m := items[i].msg.(*protocols.Reply)
		require.EqualValues(t, i, items[i].nodeIndex)
		require.EqualValues(t, 1, items[i].from)
		require.EqualValues(t, i, m.Timestamp)
		require.Len(t, m.Result, 10*i)
	}

	for i := 4 + 2 + 1; i < len(b); i++ { // skip the frame's length, tag and kind
		for bit := range 8 {
			wrong := slices.Clone(b)
			wrong[i] ^= 1 << bit
			items, _ = admit(wrong)
			require.Empty(t, items, "byte %d, bit %d", i, bit)
		}
	}
	for n := 4 + 2 + 1; n < len(b); n++ {
		items, _ = admit(b[:n])
		require.Empty(t, items, "%d bytes", n)
	}

	// A message that is deliberately corrupted or too large is not bundled.
	list[1].payload.corruptsSealFor = func(protocols.NodeID) bool { return true }
	require.Equal(t, 1, bundleLen(list))
	require.Equal(t, 1, bundleLen(list[1:]))
	list[1].payload.corruptsSealFor = nil
	list[1].payload.body = make([]byte, maxBundleBytes)
	require.Equal(t, 1, bundleLen(list))
	require.Equal(t, 1, bundleLen(list[1:]))
}

// Replicas send bundles only to peers that announced support for them.
func TestNoBundlesForOlderReleases(t *testing.T) {
	for _, former := range []bool{false, true} {
		c := newCluster(t, 4, nil, 32)
		c.configureClients = func(cfg *Config) { cfg.legacyHello = former }
		c.startAll()
		c.startClients(0, 50, 16).wait(t)
		for _, h := range c.hosts {
			k := h.existingLinkTo(protocols.FirstClient, protocols.ClassClient)
			k.mu.Lock()
			require.Equal(t, !former, k.conn.supportsBundles)
			k.mu.Unlock()
		}
	}
}

func FuzzBundle(f *testing.F) {
	f.Add(append(make([]byte, bundleHeaderSize+protocols.MACSize), 0, 0, 0, 1, 0, 2, 0, 0, 0, 1, 9))
	f.Fuzz(func(t *testing.T, b []byte) {
		x, ok := parseBundle(b)
		if !ok {
			return
		}
		left := len(x.encodedEntries)
		for len(x.encodedEntries) > 0 {
			e, ok := x.popEntry()
			if !ok {
				return
			}
			left -= entryHeaderSize + len(e.body)
			require.Len(t, x.encodedEntries, left)
		}
	})
}
