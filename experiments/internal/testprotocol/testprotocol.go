// SPDX-License-Identifier: Apache-2.0

// Package testprotocol provides protocols for testing the checkers. It is linked into no binary.
package testprotocol

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Crossed returns an entry that declares the XFT fault model, whether or not the protocol satisfies it.
func Crossed(e protocols.Entry) protocols.Entry {
	e.FaultModel = protocols.CrossFault
	e.Options = append(e.Options[:len(e.Options):len(e.Options)], protocols.Option{
		Name: protocols.DeltaOption, Kind: protocols.OptionDuration, Default: int64(200 * time.Millisecond), Min: int64(time.Millisecond), Max: int64(time.Minute),
	})
	return e
}

// unorderedReplica executes requests in arrival order, without agreement.
type unorderedReplica struct {
	env   protocols.Env
	self  protocols.NodeID
	app   protocols.Application
	index uint64
}

func (r *unorderedReplica) Start(env protocols.Env, _ protocols.Boot) { r.env = env }
func (r *unorderedReplica) Timeout(protocols.Timer)                   {}

func (r *unorderedReplica) Receive(_ *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	if q, ok := m.(*protocols.Request); ok {
		r.index++
		result := r.app.Apply(q.Op, nil)
		r.env.Emit(protocols.Event{Kind: protocols.EventExecuted, Index: r.index, Client: q.Client, Timestamp: q.Timestamp, Digest: q.Digest(r.env.Auth())})
		r.env.Send(q.Client, &protocols.Reply{Client: q.Client, Timestamp: q.Timestamp, Replica: r.self, Result: result})
	}
}

// firstReplyClient sends each request to all replicas and accepts the first reply.
type firstReplyClient struct {
	env       protocols.Env
	c         *protocols.Config
	pendingID uint64
}

func (h *firstReplyClient) Start(env protocols.Env, _ protocols.Boot) { h.env = env }
func (h *firstReplyClient) Timeout(protocols.Timer)                   {}

func (h *firstReplyClient) Invoke(id uint64, op []byte) {
	h.pendingID = id
	q := &protocols.Request{Client: h.c.Self, Timestamp: id, Op: op}
	d := q.Digest(h.env.Auth())
	q.Auth = h.env.Auth().MACs(q.Tag(), h.c.Replicas, d)
	h.env.Emit(protocols.Event{Kind: protocols.EventInvoked, Client: h.c.Self, Timestamp: id, Digest: d})
	h.env.Multicast(h.c.Replicas, q)
}

func (h *firstReplyClient) Receive(_ *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	if r, ok := m.(*protocols.Reply); ok && r.Timestamp == h.pendingID {
		h.pendingID = 0
		h.env.Complete(protocols.Completion{ID: r.Timestamp, Result: r.Result})
	}
}

// Unordered returns an unsafe protocol whose replicas do not agree on an order of requests.
func Unordered() protocols.Entry {
	return Crossed(protocols.Entry{
		Name: "unordered", Complete: true, Hosts: protocols.OnSimulator, Replicas: func(f int) int { return 2*f + 1 },
		Messages: func() *protocols.MessageTable {
			return protocols.NewMessageTable([]protocols.MessageType{protocols.RequestType(), protocols.ReplyType()})
		},
		NewReplica: func(c *protocols.Config) []protocols.Node {
			return []protocols.Node{&unorderedReplica{self: c.Self, app: c.NewApplication()}}
		},
		NewClient: func(c *protocols.Config) protocols.Client { return &firstReplyClient{c: c} },
	})
}
