// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// outbox is the Env of a Budget. It records the recipients of its messages.
type outbox struct {
	protocols.Env
	recipients []protocols.NodeID
}

func (o *outbox) Send(to protocols.NodeID, _ protocols.WireMessage) {
	o.recipients = append(o.recipients, to)
}

// newBudgetAfterProbes returns a budget after the first probes of clients 0 to n-1.
func newBudgetAfterProbes(n protocols.NodeID) *Budget {
	b := new(Budget)
	for id := range n {
		b.Limit(id, &Probe{Round: 1}, &Busy{Stalled: true}, time.Second)
	}
	return b
}

func TestBudgetPostponesOnlyEarlyRetransmissionsToBackups(t *testing.T) {
	for _, c := range []struct {
		name   string
		client protocols.NodeID
		probe  Probe
		answer Busy
		final  bool
	}{
		{"last client within the budget", 127, Probe{Round: 2}, Busy{Stalled: true}, false},
		{"first client beyond it", 128, Probe{Round: 2, Waited: int64(time.Second - 1)}, Busy{Stalled: true}, true},
		{"third round", 128, Probe{Round: 3}, Busy{Stalled: true}, false},
		{"overdue request", 128, Probe{Waited: int64(time.Second)}, Busy{Stalled: true}, false},
		{"progress", 128, Probe{}, Busy{}, false},
		{"held request", 128, Probe{}, Busy{Stalled: true, Held: true}, false},
		{"leader", 128, Probe{}, Busy{Stalled: true, Leads: true}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			newBudgetAfterProbes(200).Limit(c.client, &c.probe, &c.answer, time.Second)
			require.Equal(t, c.final, c.answer.Final)
		})
	}
}

func TestExecutionRefillsTheBudgetForRefusals(t *testing.T) {
	b, env := new(Budget), new(outbox)
	for i, execute := range []func(){func() {}, b.Reset, func() { b.Invite(env, nil) }} {
		execute()
		for id := range 200 {
			b.Refuse(env, &protocols.Request{Client: protocols.NodeID(200*i + id)})
		}
		require.Len(t, env.recipients, 128*(i+1))
	}
}

func TestNewLeaderInvitesMissingRequestsOnceAndInOrder(t *testing.T) {
	b := newBudgetAfterProbes(6)
	b.Limit(0, &Probe{Round: 2}, &Busy{Stalled: true}, time.Second)
	for _, want := range [][]protocols.NodeID{{0, 2}, {3, 4}, {5}, nil} {
		env := new(outbox)
		b.Invite(env, func(k protocols.RequestKey) bool { return k.Client == 1 })
		require.Equal(t, want, env.recipients)
	}
	b = newBudgetAfterProbes(2 * maxWaitingClients)
	require.Len(t, b.waitingRequests, maxWaitingClients)
}

func TestClientAcceptsOneInvitationPerReplica(t *testing.T) {
	r := NewRetry(&clientEnv{rand: rand.New(rand.NewPCG(1, 2))}, Config{
		Replicas: protocols.Replicas(4), Timeout: 500 * ms, Max: 8 * time.Second, Need: 2, Reports: true,
	})
	r.Start(0, 0, 0)
	r.OnTimeout(protocols.Timer{}, nil)
	require.False(t, r.OnBusy(1, &Busy{Round: 1, Stalled: true}))
	invitation := &Busy{Stalled: true, Leads: true}
	require.True(t, r.OnBusy(1, invitation), "although the replica has answered in this round")
	require.False(t, r.OnBusy(1, invitation))
	require.False(t, r.OnBusy(0, invitation), "this replica got the first copy")
	r.OnTimeout(protocols.Timer{}, nil)
	require.True(t, r.Unanswered(), "an invitation does not answer a probe")
}
