// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

func TestClientResendsAnOpenRequestInTheNextEpoch(t *testing.T) {
	c, inner, starts := newFixture(4, 1), stubProtocol(), 0
	inner.NewClient = func(cfg *protocols.Config) protocols.Client {
		starts++
		return smr.NewClient(cfg, smr.ClientOptions{AskAll: true, Timeout: time.Second, MaxTimeout: time.Second})
	}
	e, err := Of(&inner, c.founding, Options{})
	require.NoError(t, err)
	x, h := e.NewClient(new(protocols.Config)), scripted.NewHost(c.ring.Keys(operatorID), e.Messages(), 4)
	x.Start(h.Env(""), protocols.Boot{})
	x.Invoke(1, []byte("op"))
	h.Deliver(x, 1, Path, &Links{Links: []Link{c.firstLink(t)}})

	require.Equal(t, 2, starts, "one inner client per epoch")
	sent := scripted.Sent[*protocols.Request](h)
	require.Len(t, sent, 2)
	require.Equal(t, sent[0].Key(), sent[1].Key())
	require.Equal(t, protocols.Group{1, 2, 3, 4}, h.Sends[1].To)
	require.Len(t, h.Events, 1, "the invocation is reported once")
}

func TestClientsShareTheFirstCopyOfAChain(t *testing.T) {
	var p linkCache
	first := make([]Link, 2)
	p.add(first)
	p.add(make([]Link, 2))
	require.Same(t, &first[0], &p.all()[0])
}
