// SPDX-License-Identifier: Apache-2.0

package clienttap

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// asker is a load that asks once for each client, and again after a crash.
type asker struct {
	env     protocols.LoadEnv
	clients int
	heard   []string
}

func (a *asker) Start(env protocols.LoadEnv, clients int) {
	a.env, a.clients = env, clients
	for i := range clients {
		env.Invoke(i, uint64(10+i), []byte{byte(i)})
	}
}
func (a *asker) Wake(protocols.Time) {}
func (a *asker) Completed(client int, c protocols.Completion) {
	a.heard = append(a.heard, fmt.Sprintf("load: %d has %d", client, c.ID))
}

type survivor struct{ asker }

func (s *survivor) Restarted() error {
	s.heard = append(s.heard, "load: restarted")
	return nil
}

// host notes what reaches it.
type host struct {
	protocols.LoadEnv
	list *[]string
}

func (h host) Now() protocols.Time { return 7 }
func (h host) Invoke(client int, id uint64, _ []byte) {
	*h.list = append(*h.list, fmt.Sprintf("host: %d asks %d", client, id))
}

// The listener hears everything first, by the ids of the clients, and the load and its host hear it, too.
func TestListenerHearsFirst(t *testing.T) {
	const c = protocols.FirstClient + 5
	s := new(survivor)
	note := func(format string, args ...any) { s.heard = append(s.heard, fmt.Sprintf(format, args...)) }
	l := Load(s, c, Listener{
		Invoked: func(at protocols.Time, client protocols.NodeID, id uint64, op []byte) {
			note("%d: c%d asks %d %v", at, client-c, id, op)
		},
		Completed: func(at protocols.Time, client protocols.NodeID, x protocols.Completion) {
			note("%d: c%d has %d %s", at, client-c, x.ID, x.Result)
		},
		Restarted: func(at protocols.Time, client protocols.NodeID) { note("%d: c%d restarted", at, client-c) },
	})
	l.Start(host{list: &s.heard}, 2)
	l.Completed(1, protocols.Completion{ID: 11, Result: []byte("r")})
	require.NoError(t, l.(protocols.Restarter).Restarted())
	require.Equal(t, []string{
		"7: c0 asks 10 [0]", "host: 0 asks 10", "7: c1 asks 11 [1]", "host: 1 asks 11",
		"7: c1 has 11 r", "load: 1 has 11", "7: c0 restarted", "7: c1 restarted", "load: restarted",
	}, s.heard)
}

// Hosts ask whether a load can go on after a crash; listening does not change the answer.
func TestOnlyRestartersRestart(t *testing.T) {
	_, ok := Load(new(asker), protocols.FirstClient, Listener{}).(protocols.Restarter)
	require.False(t, ok)
	_, ok = Load(new(survivor), protocols.FirstClient, Listener{}).(protocols.Restarter)
	require.True(t, ok)
}
