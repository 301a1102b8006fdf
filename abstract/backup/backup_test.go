// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/pbft"
)

func TestCallerRoutesInnerAndOuterReplies(t *testing.T) {
	e := abstract.Compose("alone", "", "", Over(pbft.Protocol(), DefaultQuota))
	options, err := protocols.ResolveOptions(e.Options, nil)
	require.NoError(t, err)
	const self = protocols.FirstClient
	h := scripted.NewHost(auth.NewModelled(1, 1).Keys(self), e.Messages(), 4)
	c := e.NewClient(&protocols.Config{Self: self, N: 4, F: 1, Replicas: protocols.Replicas(4), Options: options})
	c.Start(h.Env(""), protocols.Boot{})
	c.Invoke(1, []byte("first"))
	for id := range protocols.NodeID(2) {
		require.Empty(t, h.Completions)
		h.Deliver(c, id, "", &abstract.Resp{Instance: 1, Timestamp: 1})
	}
	require.Len(t, h.Completions, 1)

	h.Sends = nil
	c.Invoke(2, []byte("second"))
	for id := range protocols.NodeID(2) {
		require.Empty(t, h.Sends, "the inner client still waits for its first result")
		h.Deliver(c, id, abstract.InnerPath, &protocols.Reply{Client: self, Timestamp: mergedRepliesFlag + 1, Replica: id})
	}
	require.NotEmpty(t, scripted.Sent[*protocols.Request](h))
	require.Len(t, h.Completions, 1, "an inner reply commits nothing")
}

// recordingLane keeps the arguments of Start.
type recordingLane struct {
	protocols.Node
	env     protocols.Env
	records []protocols.Record
}

func (l *recordingLane) Start(env protocols.Env, boot protocols.Boot) {
	l.env, l.records = env, boot.Records
}

func TestMultiplexedLanesRecoverTheirOwnLogs(t *testing.T) {
	h := scripted.NewHost(auth.NewModelled(1, 1).Keys(0), protocols.NewMessageTable(abstract.MessageTypes()), 4)
	var first, second recordingLane
	f := &laneMux{lanes: []protocols.Node{&first, &second}}
	f.Start(h.Env(abstract.InnerPath), protocols.Boot{})
	kept, summary := &abstract.StableRecord{Position: 1}, &abstract.StableRecord{Position: 3}
	first.env.Log(kept)
	second.env.Log(&abstract.StableRecord{Position: 2})
	second.env.Compact(summary)
	f.Start(h.Env(abstract.InnerPath), h.Crash())
	require.Equal(t, []protocols.Record{{Path: abstract.InnerPath, Message: kept}}, first.records)
	require.Equal(t, []protocols.Record{{Path: abstract.InnerPath, Message: summary}}, second.records)
}

// countingLane counts the messages that it receives.
type countingLane struct {
	protocols.Node
	received int
}

func (l *countingLane) Receive(*protocols.Envelope, protocols.Message, protocols.Verdicts) {
	l.received++
}

func TestMultiplexedLanesDropMessagesForUnknownLane(t *testing.T) {
	for lane, want := range map[int][2]int{-1: {}, 0: {1, 0}, 1: {0, 1}, 2: {}} {
		var first, second countingLane
		types := abstract.MessageTypes()
		types[0].Lane = func(*protocols.Envelope, protocols.Message) int { return lane }
		f := &laneMux{table: protocols.NewMessageTable(types), lanes: []protocols.Node{&first, &second}}
		f.Receive(&protocols.Envelope{}, types[0].New(), protocols.Verdicts{})
		require.Equal(t, want, [2]int{first.received, second.received}, "lane %d", lane)
	}
}
