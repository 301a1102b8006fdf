// SPDX-License-Identifier: Apache-2.0

package raliph

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/micro"
)

const client = protocols.FirstClient

var keyRing = auth.NewModelled(1, 1)

// hostFor returns the host and configuration of a node in a cluster of four replicas.
func hostFor(t *testing.T, e *protocols.Entry, self protocols.NodeID) (*scripted.Host, *protocols.Config) {
	options, err := protocols.ResolveOptions(e.Options, nil)
	require.NoError(t, err)
	return scripted.NewHost(keyRing.Keys(self), e.Messages(), 4), &protocols.Config{
		Self: self, N: 4, F: 1, Replicas: protocols.Replicas(4), Options: options,
		NewApplication: func() protocols.Application { return micro.New(micro.Config{ReplyBytes: 8}) },
	}
}

func TestMonitorCountsExecutedRequestsOnce(t *testing.T) {
	w := newMonitor(limits{}, 2, 0, 0, func(k protocols.RequestKey) bool { return k.Timestamp <= 2*feedbackInterval })
	total := func(timestamp uint64) int {
		w.recordReplies(protocols.RequestKey{Client: client, Timestamp: timestamp}, 0, 1)
		return int(w.periodReplies)
	}
	require.Equal(t, feedbackInterval, total(feedbackInterval))
	require.Equal(t, feedbackInterval, total(2*feedbackInterval-1), "overlaps the previous feedback")
	require.Equal(t, feedbackInterval, total(3*feedbackInterval), "not executed")
	require.Equal(t, 2*feedbackInterval, total(2*feedbackInterval))
}

func TestReplicaPanicStopsOnlyItsInstance(t *testing.T) {
	e := Protocol()
	h, config := hostFor(t, &e, 1)
	r := e.NewReplica(config)[0].(*replica)
	r.Start(h.Env(""), protocols.Boot{})
	h.Deliver(r, 0, "", &Panic{Instance: 2})
	h.Deliver(r, client, "", &Panic{Instance: 1})
	require.False(t, r.Stopped())
	h.Deliver(r, 0, "", &Panic{Instance: 1})
	require.True(t, r.Stopped())
}

func TestClientSkipsChainWhenAbortsShowBackupSequence(t *testing.T) {
	e := Protocol()
	for complete, skips := range []bool{false, false, true} {
		h, config := hostFor(t, &e, client)
		c := e.NewClient(config)
		c.Start(h.Env(""), protocols.Boot{})
		c.Invoke(1, []byte("operation"))
		for id := range protocols.NodeID(3) {
			m := &abstract.Abort{Instance: 1, Next: 2, Replica: id, History: abstract.History{Stable: []abstract.Mark{{}}}}
			if int(id) < complete {
				m.Reason = abstract.Complete
			}
			a := auth.New(keyRing.Keys(id), "", nil)
			m.Signature, h.Sends = a.Sign(abstract.TagAbort, m.Digest(a)), nil
			h.Deliver(c, id, "", m)
		}
		require.Equal(t, skips, len(scripted.Sent[*abstract.Panic](h)) > 0, "%d complete", complete)
		require.Equal(t, !skips, len(scripted.Sent[*Feedback](h)) > 0, "%d complete", complete)
	}
}

func startReplica(t *testing.T) (*scripted.Host, *replica) {
	e := Protocol()
	h, config := hostFor(t, &e, 1)
	r := e.NewReplica(config)[0].(*replica)
	r.Start(h.Env(""), protocols.Boot{})
	h.Sends = nil
	return h, r
}

func TestReplicaIgnoresEchoAndPanicOfNonMembers(t *testing.T) {
	for from, member := range map[protocols.NodeID]bool{3: true, 4: false} {
		h, r := startReplica(t)
		h.Deliver(r, from, "", &probe.Echo{})
		require.Equal(t, member, len(h.Sends) > 0)
		h.Deliver(r, from, "", &Panic{Instance: 1})
		require.Equal(t, member, r.Stopped())
	}
}

func TestFeedbackOfWaitingClientGetsAbortOfStoppedInstance(t *testing.T) {
	h, r := startReplica(t)
	r.Stop(abstract.Panicked)
	h.Deliver(r, client, "", &Feedback{Instance: 1, Timestamp: 1, Answered: true})
	h.Deliver(r, client, "", &Feedback{Instance: 2, Timestamp: 1})
	require.Empty(t, h.Sends)
	h.Deliver(r, client, "", &Feedback{Instance: 1, Timestamp: 1})
	require.Len(t, scripted.Sent[*abstract.Abort](h), 1)
}

func TestReportedLatencyIsCappedAtGracePeriod(t *testing.T) {
	for waited, want := range map[time.Duration]time.Duration{ms: ms, time.Hour: 5 * time.Second} {
		h, r := startReplica(t)
		r.Execute(&protocols.Request{Client: client, Timestamp: 1})
		h.Deliver(r, client, "", &Feedback{Instance: 1, Timestamp: 1, Answered: true, Waited: uint64(waited)})
		require.Equal(t, want, r.monitor.clients[client].totalLatency)
	}
}

func TestTrialOnSlowNetworkWaitsForEnoughRequests(t *testing.T) {
	_, r := startReplica(t)
	r.sequence.quotaPerBackup = 1
	w := newMonitor(r.limits, 2, 0, 0, r.isExecuted)
	w.lastFeedbackAt, w.roundTrip = w.periodStart, time.Second
	for i := range uint64(aardvarkTrialDelayFactor) {
		require.False(t, r.aardvarkTrialDue(w))
		r.Execute(&protocols.Request{Client: client, Timestamp: i + 1})
	}
	require.True(t, r.aardvarkTrialDue(w))
}

func TestBackupThroughputDoesNotDependOnMeasurementFrequency(t *testing.T) {
	for _, steps := range []time.Duration{1, 4} {
		h, r := startReplica(t)
		for range steps {
			r.sequence.measure(r.Replica, time.Minute)
			h.Now = h.Now.Add(time.Second / steps)
		}
		r.Execute(&protocols.Request{Client: client, Timestamp: 1})
		r.sequence.measure(r.Replica, time.Minute)
		rate, _ := r.sequence.rate()
		require.EqualValues(t, 1000, rate)
	}
}
