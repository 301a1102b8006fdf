// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func queuedRequest(client protocols.NodeID, instance, timestamp uint64, size int) deferredMessage {
	return deferredMessage{envelope: protocols.Envelope{Size: size}, message: &Req{Instance: instance, Request: protocols.Request{Client: client, Timestamp: timestamp}}}
}

// A client's latest request replaces its earlier one in place. The byte limit counts whole messages.
func TestRequestQueueKeepsLatestRequestPerClient(t *testing.T) {
	var q requestQueue
	for c := range protocols.NodeID(5) {
		q.add(queuedRequest(c, 1, 7, 100))
	}
	q.add(queuedRequest(2, 1, 7, 50))                  // a retransmission
	q.add(queuedRequest(2, 1, 6, 50))                  // an older request
	q.add(queuedRequest(3, 2, 7, 300))                 // for the next instance, with its proof
	q.add(queuedRequest(4, 1, 8, 200))                 // the next request
	q.add(queuedRequest(9, 1, 1, maxQueuedBytes-300))  // exceeds the remaining capacity
	q.add(queuedRequest(1, 2, 7, maxQueuedBytes-1000)) // fits, because it replaces the client's earlier request
	require.Equal(t, 5, q.len())
	for c := range protocols.NodeID(5) {
		a := q.take()
		m := a.message.(*Req)
		require.Equal(t, c, m.Request.Client)
		require.Equal(t, []uint64{1, 2, 1, 2, 1}[c], m.Instance)
		require.Equal(t, []uint64{7, 7, 7, 7, 8}[c], m.Request.Timestamp)
	}
	require.Zero(t, q.bytes)
	require.Empty(t, q.indexOf)
	q.add(queuedRequest(1, 1, 1, 2*maxQueuedBytes)) // an empty queue accepts any size
	require.Equal(t, 1, q.len())
	q.take()

	// The clients' indexes stay valid when the list is compacted.
	next, first := 0, 0
	for next < 3*maxQueuedRequests {
		for q.len() < maxQueuedRequests {
			q.add(queuedRequest(protocols.NodeID(next), 1, 1, 1))
			next++
		}
		q.add(queuedRequest(protocols.NodeID(next), 1, 1, 1))
		require.Equal(t, maxQueuedRequests, q.len())
		for range maxQueuedRequests/2 + 1 {
			q.add(queuedRequest(protocols.NodeID(first+5), 1, 2, 1))
			require.EqualValues(t, first, q.take().message.(*Req).Request.Client)
			first++
		}
	}
}

func TestRequestQueueReplacesRequestOnlyForLaterInstance(t *testing.T) {
	for instance, size := range map[uint64]int{1: 100, 2: 100, 3: 50} {
		var q requestQueue
		q.add(queuedRequest(0, 2, 1, 100))
		q.add(queuedRequest(0, instance, 1, 50))
		require.Equal(t, size, q.take().envelope.Size, "instance %d", instance)
	}
}

func TestRequestQueueFillsExactlyToItsByteLimit(t *testing.T) {
	var q requestQueue
	q.add(queuedRequest(0, 1, 1, maxQueuedBytes-100))
	for _, timestamp := range []uint64{1, 2} { // the second request replaces the first
		for _, size := range []int{101, 100} {
			q.add(queuedRequest(1, 1, timestamp, size))
			require.Equal(t, size == 100, q.has(protocols.RequestKey{Client: 1, Timestamp: timestamp}))
		}
	}
}
