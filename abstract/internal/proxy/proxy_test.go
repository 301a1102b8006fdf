// SPDX-License-Identifier: Apache-2.0

package proxy

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/pbft"
)

func TestAdmitAcceptsOnlyTheOwnersSignature(t *testing.T) {
	ring, table := auth.NewModelled(1, 1), pbft.Protocol().Messages()
	host := scripted.NewHost(ring.Keys(0), table, 4)
	for name, c := range map[string]struct {
		client, signer, sender, from protocols.NodeID
		valid                        bool
	}{
		"own":             {Of(1), 1, 1, Of(1), true},
		"relayed":         {Of(1), 1, 2, 2, true},
		"another's proxy": {Of(1), 2, 2, 2, false},
		"a real client":   {protocols.FirstClient, 1, 1, 1, false},
	} {
		signer := auth.New(ring.Keys(c.signer), "", nil)
		m := &protocols.Request{Client: c.client, Timestamp: 1, Signed: true}
		m.Auth = signer.Sign(protocols.TagRequest, m.Digest(signer))
		e, v := host.Admit(c.sender, "", m)
		e, v = Admit(host.Env("").Auth(), table, 4, e, m, v)
		require.Equal(t, c.valid, v.All(), name)
		require.Equal(t, c.from, e.From, name)
	}
}

func TestReplicaRecognizesOnlyProxies(t *testing.T) {
	for id, want := range map[protocols.NodeID]bool{Of(0): true, Of(3): true, Of(0) - 1: false, 0: false} {
		_, ok := Replica(id)
		require.Equal(t, want, ok, "node %d", id)
	}
}

// localMessage has the tag of a request, but no encoding.
type localMessage struct{}

func (localMessage) Tag() protocols.Tag { return protocols.TagRequest }

// unknownMessage has a tag that no protocol declares.
type unknownMessage struct{ protocols.WireMessage }

func (unknownMessage) Tag() protocols.Tag { return 0 }

func TestAdmitCorrectsOnlyFailedPartsFromReplicas(t *testing.T) {
	signer, table := auth.New(auth.NewModelled(1, 1).Keys(1), "", nil), pbft.Protocol().Messages()
	request := &protocols.Request{Client: Of(1), Timestamp: 1, Signed: true}
	request.Auth = signer.Sign(protocols.TagRequest, request.Digest(signer))
	var passed protocols.Verdicts
	failed := passed.Fail(0)
	for name, c := range map[string]struct {
		from          protocols.NodeID
		message       protocols.Message
		before, after protocols.Verdicts
	}{
		"relayed by a replica": {2, request, failed, passed},
		"relayed by a client":  {protocols.FirstClient, request, failed, failed},
		"accepted by the host": {2, &protocols.Request{Client: Of(1)}, passed, passed},
		"unchecked":            {2, request, protocols.Unchecked(), protocols.Unchecked()},
		"local message":        {2, localMessage{}, failed, failed},
		"unknown type":         {2, unknownMessage{request}, failed, failed},
		"type without parts":   {2, &protocols.Reply{}, failed, failed},
	} {
		_, v := Admit(signer, table, 4, &protocols.Envelope{From: c.from}, c.message, c.before)
		require.Equal(t, c.after, v, name)
	}
}

func TestAdmitKeepsVerdictsOfClientsInMixedBatch(t *testing.T) {
	signer := auth.New(auth.NewModelled(1, 1).Keys(1), "", nil)
	command := protocols.Part{Kind: protocols.PartSignature, Signer: Of(1), Type: protocols.TagRequest}
	command.Proof = signer.Sign(command.Type, command.Digest)
	mt := *pbft.Protocol().Messages().Lookup(protocols.TagRequest)
	mt.Parts = func([]protocols.Part, protocols.Hasher, *protocols.Envelope, protocols.WireMessage) []protocols.Part {
		return []protocols.Part{command, {Signer: protocols.FirstClient}, {Signer: protocols.FirstClient + 1}}
	}
	table, want := protocols.NewMessageTable([]protocols.MessageType{mt}), protocols.Verdicts{}.Fail(1)
	_, v := Admit(signer, table, 4, &protocols.Envelope{From: 2}, mt.New(), want.Fail(0))
	require.Equal(t, want, v)
}
