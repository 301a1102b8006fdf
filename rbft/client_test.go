// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

type testClient struct {
	*scripted.Host
	node *client
}

// startClient starts a client that may have the given number of requests open.
func startClient(t *testing.T, limit int) testClient {
	h := scripted.NewHost(testKeyRing.Keys(firstClient), Messages(), 4)
	c := testClient{h, newClient(testConfig(t, firstClient))}
	c.node.Start(c.Env(""), protocols.Boot{})
	c.node.openRequestLimit = limit
	return c
}

func (c testClient) invoke(count int) {
	for range count {
		c.node.Invoke(c.node.lastTimestamp+1, nil)
	}
}

func (c testClient) reply(from protocols.NodeID, timestamp, view uint64) {
	c.Deliver(c.node, from, "", &protocols.Reply{Replica: from, Client: firstClient, Timestamp: timestamp, View: view})
}

func (c testClient) complete(timestamp uint64) {
	c.reply(0, timestamp, 0)
	c.reply(1, timestamp, 0)
}

func TestClientStaysWithinAWindowOfItsOldestOpenRequest(t *testing.T) {
	c := startClient(t, clientWindow)
	c.invoke(1)
	c.complete(1)
	c.Sends = nil
	c.invoke(clientWindow + 1)
	require.Len(t, c.Sends, clientWindow)
	c.complete(3)
	require.Len(t, c.Sends, clientWindow, "request 2 is still open")
	c.complete(2)
	require.Len(t, c.Sends, clientWindow+1)
}

// The higher view may come from a Byzantine node.
func TestClientReportsTheLowestViewOfMatchingReplies(t *testing.T) {
	for _, views := range [][2]uint64{{3, 9}, {9, 3}} {
		c := startClient(t, 1)
		c.invoke(1)
		c.reply(0, 1, views[0])
		c.reply(1, 1, views[1])
		require.EqualValues(t, 3, c.Completions[0].View)
	}
}

func TestClientAdaptsItsLimitToLatencyAndSendQueues(t *testing.T) {
	const slow = time.Minute
	for name, tc := range map[string]struct {
		lowest, latency, queued time.Duration
		before, after           int
	}{
		"fast":                     {ms, ms, 0, 4, 5},
		"long path":                {slow, slow, 0, 4, 6},
		"grown latency":            {ms, slow, 0, 4, 4},
		"congested":                {slow, slow, ms, 4, 3},
		"congested at the minimum": {slow, slow, ms, 1, 1},
	} {
		c := startClient(t, tc.before)
		c.node.env, c.node.minLatency = withQueueDelay(c.node.env, tc.queued), tc.lowest
		c.invoke(10)
		require.Len(t, c.Sends, tc.before, name)
		c.Now = c.Now.Add(tc.latency)
		c.complete(1)
		require.Len(t, c.Sends, 1+tc.after, name)
	}
}

func TestClientHalvesItsOpenRequestsWhenProbesGoUnanswered(t *testing.T) {
	for _, limit := range []int{4, 16} {
		c := startClient(t, limit)
		c.invoke(4)
		for c.node.openRequestLimit == limit && c.Now < protocols.Time(time.Hour) {
			next := c.Timers[0]
			c.Timers, c.Now = c.Timers[1:], next.At
			c.node.Timeout(next.Timer)
		}
		require.Equal(t, 2, c.node.openRequestLimit, "limit %d", limit)
	}
}

func TestEdgeClientOmitsNodesOnlyAfterAWeakQuorumHasReplied(t *testing.T) {
	c := startClient(t, 1)
	c.invoke(1)
	c.Now = c.Now.Add(ms)
	c.node.edge, c.node.env = true, sendQueues{c.node.env, [4]time.Duration{3: time.Second}}
	c.reply(0, 1, 0)
	require.Equal(t, protocols.Group{0, 1, 2, 3}, c.node.firstRecipients())
	c.reply(1, 1, 0)
	require.Equal(t, protocols.Group{0, 1, 2}, c.node.firstRecipients())
}
