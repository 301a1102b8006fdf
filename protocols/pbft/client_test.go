// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// A client waits longer before it retransmits when its requests usually take long:
// an overloaded cluster must not spend its time on checking retransmissions.
func TestClientTimeoutAdaptsToLatency(t *testing.T) {
	s := newScript(t, 4, 1, nil)
	options, err := protocols.ResolveOptions(Options(), nil)
	require.NoError(t, err)
	a := &scriptedReplica{cluster: s, id: protocols.FirstClient}
	c := NewClient(&protocols.Config{Cluster: 7, Self: a.id, N: 4, F: 1, Replicas: protocols.Replicas(4), Options: options})
	c.Start(&scriptEnv{replica: a}, protocols.Boot{})
	timestamp, op := uint64(0), make([]byte, 1000)
	serve := func(latency time.Duration) (wait time.Duration) {
		timestamp++
		c.Invoke(timestamp, op)
		require.Len(t, a.timers, 1)
		// The client's first timer sends a PROBE after half of the retransmission timeout.
		wait = 2 * a.timers[0].at.Sub(s.now)
		s.now = s.now.Add(latency)
		for id := range protocols.NodeID(2) {
			c.Receive(&protocols.Envelope{From: id}, &protocols.Reply{Client: a.id, Timestamp: timestamp, Replica: id}, protocols.Verdicts{})
		}
		require.Empty(t, a.timers, "the request is complete")
		return wait
	}
	require.Equal(t, 504*time.Millisecond, serve(time.Second), "4 µs for each byte")
	require.Equal(t, 2*time.Second, serve(time.Second), "four times the mean of 0 and 1 s")
	for range 10 {
		serve(10 * time.Second)
	}
	require.Equal(t, 8*time.Second, serve(0), "client_timeout_max")
	for range 10 {
		serve(time.Millisecond)
	}
	require.Equal(t, 504*time.Millisecond, serve(0), "the timeout recovers after fast replies")
}

// A client sends to the primary or, with ask_all, to all replicas. In the latter case a bad path to the primary adds no
// delay, because the backups relay the request.
func TestClientSendsToPrimaryOrAllReplicas(t *testing.T) {
	for value, want := range map[int64][]protocols.NodeID{0: {0}, 1: {0, 1, 2, 3}} {
		s := newScript(t, 4, 1, nil)
		options, err := protocols.ResolveOptions(Options(), map[string]int64{"ask_all": value})
		require.NoError(t, err)
		a := &scriptedReplica{cluster: s, id: protocols.FirstClient}
		c := NewClient(&protocols.Config{Cluster: 7, Self: a.id, N: 4, F: 1, Replicas: protocols.Replicas(4), Options: options})
		c.Start(&scriptEnv{replica: a}, protocols.Boot{})
		c.Invoke(1, []byte("op"))
		var asked []protocols.NodeID
		for _, p := range s.queue {
			asked = append(asked, p.to)
		}
		require.Equal(t, want, asked)
	}
	s := newScript(t, 4, 1, nil)
	s.submit(request(1, 1, 4), 1, 2, 3)
	s.run()
	require.Len(t, s.replicas[3].executed, 1, "the request reached the primary through the backups")
}

// A client retransmits to all replicas. Backups relay the request to the primary only if it is still pending after a
// delay.
func TestRetransmissionsAreRelayedLate(t *testing.T) {
	relayed := func(s *scriptedCluster) (n int) {
		for id := range protocols.NodeID(4) {
			n += len(sentMessages[*protocols.Request](s, id))
		}
		return n
	}
	s := newScript(t, 4, 1, nil)
	s.submit(request(1, 1, 4), 2)
	require.Equal(t, 1, relayed(s), "a first transmission to a backup is relayed immediately")
	s.run()
	s.submit(withSignature(request(1, 2, 4)), 0, 1, 2, 3)
	require.Zero(t, relayed(s))
	s.advance(time.Second)
	require.Len(t, s.replicas[3].executed, 2)

	s.submit(withSignature(request(1, 3, 4)), 2)
	require.Zero(t, relayed(s))
	s.advance(99 * time.Millisecond)
	require.Len(t, s.replicas[3].executed, 2)
	s.advance(2 * time.Millisecond)
	require.Len(t, s.replicas[3].executed, 3)
}
