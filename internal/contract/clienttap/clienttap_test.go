// SPDX-License-Identifier: Apache-2.0

package clienttap

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// recordingLoad invokes one operation per client, and records the completions.
type recordingLoad struct {
	env     protocols.LoadEnv
	clients int
	events  []string
}

func (a *recordingLoad) Start(env protocols.LoadEnv, clients int) {
	a.env, a.clients = env, clients
	for i := range clients {
		env.Invoke(i, uint64(10+i), []byte{byte(i)})
	}
}
func (a *recordingLoad) Wake(protocols.Time) {}
func (a *recordingLoad) Completed(client int, c protocols.Completion) {
	a.events = append(a.events, fmt.Sprintf("load: %d has %d", client, c.ID))
}

type restartingLoad struct{ recordingLoad }

func (s *restartingLoad) Restarted() error {
	s.events = append(s.events, "load: restarted")
	return nil
}

// host records the invocations that it receives.
type host struct {
	protocols.LoadEnv
	events *[]string
}

func (h host) Now() protocols.Time { return 7 }
func (h host) Invoke(client int, id uint64, _ []byte) {
	*h.events = append(*h.events, fmt.Sprintf("host: %d asks %d", client, id))
}

// The listener receives each event first, with the client's node id. The load and its host then receive it too.
func TestListenerIsCalledBeforeLoadAndHost(t *testing.T) {
	const c = protocols.FirstClient + 5
	s := new(restartingLoad)
	note := func(format string, args ...any) { s.events = append(s.events, fmt.Sprintf(format, args...)) }
	l := Load(s, c, Listener{
		Invoked: func(at protocols.Time, client protocols.NodeID, id uint64, op []byte) {
			note("%d: c%d asks %d %v", at, client-c, id, op)
		},
		Completed: func(at protocols.Time, client protocols.NodeID, x protocols.Completion) {
			note("%d: c%d has %d %s", at, client-c, x.ID, x.Result)
		},
		Restarted: func(at protocols.Time, client protocols.NodeID) { note("%d: c%d restarted", at, client-c) },
	})
	l.Start(host{events: &s.events}, 2)
	l.Completed(1, protocols.Completion{ID: 11, Result: []byte("r")})
	require.NoError(t, l.(protocols.Restarter).Restarted())
	require.Equal(t, []string{
		"7: c0 asks 10 [0]", "host: 0 asks 10", "7: c1 asks 11 [1]", "host: 1 asks 11",
		"7: c1 has 11 r", "load: 1 has 11", "7: c0 restarted", "7: c1 restarted", "load: restarted",
	}, s.events)
}

// Hosts check whether a load implements protocols.Restarter, so a tapped load must do so only if the inner load does.
func TestTapPreservesRestarterInterface(t *testing.T) {
	_, ok := Load(new(recordingLoad), protocols.FirstClient, Listener{}).(protocols.Restarter)
	require.False(t, ok)
	_, ok = Load(new(restartingLoad), protocols.FirstClient, Listener{}).(protocols.Restarter)
	require.True(t, ok)
}
