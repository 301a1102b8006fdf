// SPDX-License-Identifier: Apache-2.0

package critical

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestRecorderReleasesStepsBeyondTheHorizon(t *testing.T) {
	r := NewRecorder(time.Second)
	r.Begin(0, 0, nil)
	for i := range uint64(1000) { // ten steps per second, each with a request that is never answered
		now := int64(i) * int64(100*time.Millisecond)
		r.Prune(now)
		r.Begin(0, now, &Edge{Kind: Timer, From: r.Current, Arrived: now})
		r.Invoke(protocols.FirstClient, i)
		r.Observe(&protocols.Event{Kind: protocols.EventInvoked, Client: protocols.FirstClient, Timestamp: i})
	}
	steps := 0
	for s := r.Current; s != nil; s = s.trigger.From {
		steps++
	}
	require.LessOrEqual(t, max(steps, len(r.requests), len(r.operations), len(r.stepsWithOlderTrigger)), 30)
	require.Zero(t, r.Complete(protocols.FirstClient, 0))
	require.Equal(t, Split{Batching: int64(time.Second)}, r.Complete(protocols.FirstClient, 989))
}

func TestWaitingForAnEarlierCheckIsQueueing(t *testing.T) {
	const client, replica = 0, 1
	r, request := NewRecorder(time.Second), &protocols.Request{Client: protocols.FirstClient, Timestamp: 1}
	r.Begin(replica, 0, nil)
	earlier := Edge{Kind: Check, From: r.Current, Verification: 50}

	r.Begin(client, 10, nil)
	r.Invoke(request.Client, 1)
	r.Observe(&protocols.Event{Kind: protocols.EventInvoked, Client: request.Client, Timestamp: 1})
	sent := r.Send(Message, request.Client, request)
	sent.Sent, sent.Arrived = 10, 20

	r.Begin(replica, 20, &sent)
	r.Begin(replica, 25, &Edge{Kind: Check, From: r.Current, Sent: 20, Verification: 5})
	r.Begin(replica, 50, &earlier)
	r.Begin(client, 60, &Edge{From: r.Current, Sent: 50, Arrived: 60})
	r.Observe(&protocols.Event{Kind: protocols.EventAccepted, Client: request.Client, Timestamp: 1})
	require.Equal(t, Split{Network: 20, CPU: 5, Queueing: 25}, r.Complete(request.Client, 1))
}
