// SPDX-License-Identifier: Apache-2.0

package zlight_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/zlight"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/micro"
)

const client = protocols.FirstClient

var ring = auth.NewModelled(1, 1)

// hostFor returns the host and configuration of a node in a cluster of four replicas.
func hostFor(t *testing.T, e *protocols.Entry, self protocols.NodeID) (*scripted.Host, *protocols.Config) {
	options, err := protocols.ResolveOptions(e.Options, nil)
	require.NoError(t, err)
	return scripted.NewHost(ring.Keys(self), e.Messages(), 4), &protocols.Config{
		Self: self, N: 4, F: 1, Replicas: protocols.Replicas(4), Options: options,
		NewApplication: func() protocols.Application { return micro.New(micro.Config{ReplyBytes: 8}) },
	}
}

func requestOf(from protocols.NodeID, instance, timestamp uint64) abstract.Req {
	m := abstract.Req{Instance: instance, Request: protocols.Request{Client: from, Timestamp: timestamp, Op: []byte("operation")}}
	a := auth.New(ring.Keys(from), "", nil)
	m.Auth = a.MACs(abstract.TagReq, protocols.Replicas(4), m.Digest(a))
	return m
}

// foreignMessage is a message of another kind of instance.
type foreignMessage struct{ *zlight.Order }

func TestReplicaExecutesOnlyValidOrders(t *testing.T) {
	e := abstract.Compose("alone", "", "", zlight.Kind())
	start := func() (*scripted.Host, *abstract.Replica) {
		h, config := hostFor(t, &e, 1)
		x := e.NewReplica(config)[0].(*abstract.Replica)
		x.Start(h.Env(""), protocols.Boot{})
		return h, x
	}
	order := func(position uint64, requests ...abstract.Req) *zlight.Order {
		return &zlight.Order{Instance: 1, Position: position, Requests: requests}
	}
	valid, forged, identifier := requestOf(client, 1, 1), requestOf(client, 1, 1), requestOf(client, 1, 1)
	h, x := start()
	x.Receive(&protocols.Envelope{To: 1}, foreignMessage{order(0, valid)}, protocols.Verdicts{})
	require.Empty(t, h.Sends)
	h.Deliver(x, 0, "", order(0, valid))
	require.Len(t, scripted.Sent[*abstract.Resp](h), 1)

	forged.Auth[protocols.MACSize] ^= 1
	digest := valid.Request.Digest(x.Env().Auth())
	identifier.Request = protocols.Request{Client: client, Timestamp: 1, Ident: digest[:]}
	for name, c := range map[string]struct {
		from  protocols.NodeID
		order *zlight.Order
	}{
		"sender is not the primary":        {2, order(0, valid)},
		"gap":                              {0, order(1, valid)},
		"repeated request":                 {0, order(0, valid, valid)},
		"invalid client MAC":               {0, order(0, forged)},
		"operation replaced by identifier": {0, order(0, identifier)},
		"primary poses as a client":        {0, order(0, requestOf(0, 1, 1))},
		"request for another instance":     {0, order(0, requestOf(client, 2, 1))},
	} {
		t.Run(name, func(t *testing.T) {
			h, x := start()
			h.Deliver(x, c.from, "", c.order)
			require.Zero(t, x.Length())
			require.Empty(t, h.Sends)
		})
	}
}
