// SPDX-License-Identifier: Apache-2.0

package chain

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/micro"
)

const client = protocols.FirstClient

var ring = auth.NewModelled(1, 1)

// hostFor returns the host and configuration of a node in a cluster of four replicas.
func hostFor(t *testing.T, e *protocols.Entry, self protocols.NodeID) (*scripted.Host, *protocols.Config) {
	options, err := protocols.ResolveOptions(e.Options, map[string]int64{"chain_batch": 1})
	require.NoError(t, err)
	return scripted.NewHost(ring.Keys(self), e.Messages(), 4), &protocols.Config{
		Self: self, N: 4, F: 1, Replicas: protocols.Replicas(4), Options: options,
		NewApplication: func() protocols.Application { return micro.New(micro.Config{ReplyBytes: 8}) },
	}
}

var chainOnly = abstract.Compose("alone", "", "", Kind(0))

func authOf(id protocols.NodeID) protocols.Auth { return auth.New(ring.Keys(id), "", nil) }

func startReplica(t *testing.T, self protocols.NodeID) (*scripted.Host, *abstract.Replica) {
	h, config := hostFor(t, &chainOnly, self)
	x := chainOnly.NewReplica(config)[0].(*abstract.Replica)
	x.Start(h.Env(""), protocols.Boot{})
	return h, x
}

// requestFor returns the client's first request, with MACs for the given replicas.
func requestFor(replicas ...protocols.NodeID) *abstract.Req {
	m := &abstract.Req{Instance: 1, Request: protocols.Request{Client: client, Timestamp: 1, Op: []byte("operation")}}
	m.Auth = authOf(client).MACs(abstract.TagReq, replicas, m.Digest(authOf(client)))
	return m
}

// chainTo returns a CHAIN for replica self. It applies change before computing the predecessors' MACs.
func chainTo(self protocols.NodeID, change func(*Chain)) *Chain {
	m := &Chain{Instance: 1, Items: []Item{{Request: *requestFor()}}}
	if self == 1 {
		m.Items[0].Request = *requestFor(1)
	}
	change(m)
	for id := max(0, self-2); id < self; id++ {
		m.MACs = append(m.MACs, authOf(id).MACs(TagChain, protocols.Group{self}, m.Digest(authOf(id)))...)
	}
	return m
}

func unchanged(*Chain) {}

func TestHeadRequiresMACsForFirstTwoReplicas(t *testing.T) {
	h, x := startReplica(t, 0)
	h.Deliver(x, client, "", requestFor(0))
	h.Deliver(x, client, "", requestFor(0, 1, 2))
	require.Empty(t, h.Sends)
	h.Deliver(x, client, "", requestFor(0, 1))
	require.Len(t, scripted.Sent[*Chain](h), 1)
}

func TestReplicaRejectsInvalidBatches(t *testing.T) {
	// identifier replaces the first request's operation with the request's digest. The digest of the message is
	// unchanged, so all MACs stay valid.
	identifier := func(m *Chain) {
		digest := m.Items[0].Request.Request.Digest(authOf(0))
		m.Items[0].Request.Request = protocols.Request{Client: client, Timestamp: 1, Ident: digest[:]}
	}
	for name, c := range map[string]struct {
		self  protocols.NodeID
		spoil func(*Chain)
	}{
		"empty":                         {1, func(m *Chain) { m.Items = nil }},
		"gap":                           {1, func(m *Chain) { m.Position++ }},
		"other history":                 {1, func(m *Chain) { m.History[0]++ }},
		"repeated request":              {1, func(m *Chain) { m.Items = append(m.Items, m.Items[0]) }},
		"invalid client MAC":            {1, func(m *Chain) { m.Items[0].Request.Auth[0] ^= 1 }},
		"missing client MAC":            {1, func(m *Chain) { m.Items[0].Request.Auth = nil }},
		"request for another instance":  {2, func(m *Chain) { m.Items[0].Request.Instance++ }},
		"replica poses as a client":     {2, func(m *Chain) { m.Items[0].Request.Request = protocols.Request{Timestamp: 1} }},
		"identifier with client MAC":    {1, identifier},
		"identifier without client MAC": {2, identifier},
	} {
		t.Run(name, func(t *testing.T) {
			h, x := startReplica(t, c.self)
			h.Deliver(x, c.self-1, "", chainTo(c.self, c.spoil))
			require.Zero(t, x.Length())
			require.Empty(t, h.Sends)
			h.Deliver(x, c.self-1, "", chainTo(c.self, unchanged))
			require.Len(t, scripted.Sent[*Chain](h), 1)
		})
	}
}

// foreignMessage is a message of another kind of instance.
type foreignMessage struct{ *Chain }

func TestReplicaAuthenticatesAllPredecessors(t *testing.T) {
	h, x := startReplica(t, 2)
	for name, spoil := range map[string]func(*Chain){
		"invalid MAC of replica 0": func(m *Chain) { m.MACs[0] ^= 1 },
		"invalid MAC of replica 1": func(m *Chain) { m.MACs[protocols.MACSize] ^= 1 },
		"missing MAC":              func(m *Chain) { m.MACs = m.MACs[:protocols.MACSize] },
	} {
		m := chainTo(2, unchanged)
		spoil(m)
		h.Deliver(x, 1, "", m)
		require.Empty(t, h.Sends, name)
	}
	valid := chainTo(2, unchanged)
	h.Deliver(x, 0, "", valid)
	require.Empty(t, h.Sends, "sender is not the predecessor")
	x.Receive(&protocols.Envelope{From: 1, To: 2}, foreignMessage{valid}, protocols.Verdicts{})
	require.Empty(t, h.Sends, "other message type")
	h.Deliver(x, 1, "", valid)
	require.Len(t, scripted.Sent[*Chain](h), 1)
}

func TestRetransmissionCarriesOneRequest(t *testing.T) {
	h, x := startReplica(t, 2)
	h.Deliver(x, 1, "", chainTo(2, unchanged))
	h.Sends = nil
	again := func(m *Chain) { m.Again, m.Position, m.History = true, x.Length(), x.History() }
	h.Deliver(x, 1, "", chainTo(2, func(m *Chain) { again(m); m.Items = append(m.Items, m.Items[0]) }))
	require.Empty(t, h.Sends)
	h.Deliver(x, 1, "", chainTo(2, again))
	require.Len(t, scripted.Sent[*Chain](h), 1)
}

func TestClientCommitsOnlyWithMACsOfLastTwoReplicas(t *testing.T) {
	h, config := hostFor(t, &chainOnly, client)
	c := chainOnly.NewClient(config)
	c.Start(h.Env(""), protocols.Boot{})
	c.Invoke(1, []byte("operation"))
	reply := func(instance, timestamp uint64, signers ...protocols.NodeID) *Resp {
		m := &Resp{Instance: instance, Timestamp: timestamp}
		digest := answerDigest(authOf(client), instance, timestamp, m.Position, m.History, m.Result)
		for _, id := range signers {
			m.MACs = append(m.MACs, authOf(id).MACs(TagResp, protocols.Group{client}, digest)...)
		}
		return m
	}
	for name, m := range map[string]protocols.WireMessage{
		"other message type":  &abstract.Resp{Instance: 1, Timestamp: 1},
		"other instance":      reply(2, 1, 2, 3),
		"other request":       reply(1, 2, 2, 3),
		"no MAC of replica 2": reply(1, 1, 3, 3),
		"no MAC of replica 3": reply(1, 1, 2, 2),
	} {
		h.Deliver(c, 3, "", m)
		require.Empty(t, h.Completions, name)
	}

	from, m := client, h.Sends[0].Message
	for id := range protocols.NodeID(4) {
		host, x := startReplica(t, id)
		host.Deliver(x, from, "", m)
		require.Len(t, host.Sends, 1)
		from, m = id, host.Sends[0].Message
	}
	h.Deliver(c, from, "", m)
	require.Len(t, h.Completions, 1)
}

func TestReplicaRejectsOversizedAnswer(t *testing.T) {
	for size, executed := range map[int]uint64{protocols.MACSize: 1, protocols.MACSize + 1: 0} {
		h, x := startReplica(t, 3)
		h.Deliver(x, 2, "", chainTo(3, func(m *Chain) { m.Items[0].Answer = make([]byte, size) }))
		require.Equal(t, executed, x.Length(), "%d bytes", size)
	}
}

func TestHeadNeedsRetransmissionOfRequestInInitHistory(t *testing.T) {
	for _, switched := range []bool{false, true} {
		h, x := startReplica(t, 0)
		h.Deliver(x, client, "", requestFor(0, 1))
		if switched {
			h.Deliver(x, 1, "", &abstract.Panic{Instance: 1})
			next := &abstract.Here{Instance: 2}
			for id := range protocols.NodeID(3) {
				m := *scripted.Sent[*abstract.Abort](h)[0]
				m.Replica = id
				m.Signature = authOf(id).Sign(abstract.TagAbort, m.Digest(authOf(id)))
				next.Init = append(next.Init, m)
			}
			h.Deliver(x, 1, "", next)
		}
		h.Deliver(x, client, "", &probe.Probe{Timestamp: 1})
		require.Equal(t, !switched, scripted.Sent[*probe.Busy](h)[0].Held)
	}
}
