// SPDX-License-Identifier: Apache-2.0

package abstract_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/backup"
	"github.com/edgebft/edgebft/abstract/quorum"
	"github.com/edgebft/edgebft/abstract/zlight"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/micro"
)

var keyRing = auth.NewModelled(1, 1)

func authOf(id protocols.NodeID) protocols.Auth { return auth.New(keyRing.Keys(id), "", nil) }

// threeKindProtocol has Quorum as instances 1 and 4, ZLight as 2 and 5, and a Backup as 3 and 6.
func threeKindProtocol() protocols.Entry {
	return abstract.Compose("three", "", "", quorum.Kind(), zlight.Kind(), backup.Over(pbft.Protocol(), backup.DefaultQuota))
}

// hostFor returns the host and configuration of a node in a cluster of four replicas.
func hostFor(t *testing.T, e *protocols.Entry, self protocols.NodeID) (*scripted.Host, *protocols.Config) {
	options, err := protocols.ResolveOptions(e.Options, withSwitchingOption(t, e, map[string]int64{"checkpoint": 2, "snapshot_every": 6}))
	require.NoError(t, err)
	h := scripted.NewHost(keyRing.Keys(self), e.Messages(), 4)
	h.Now = protocols.Time(time.Hour)
	return h, &protocols.Config{
		Self: self, N: 4, F: 1, Replicas: protocols.Replicas(4), Options: options,
		NewApplication: func() protocols.Application { return micro.New(micro.Config{ReplyBytes: 8}) },
	}
}

// scriptedReplica is replica 1. The test plays all other nodes.
type scriptedReplica struct {
	*abstract.Replica
	t       *testing.T
	host    *scripted.Host
	entry   protocols.Entry
	config  *protocols.Config
	changes *smr.Changes
}

// startReplica starts a fresh replica of threeKindProtocol, after applying the changes to its setup.
func startReplica(t *testing.T, changes ...func(*scriptedReplica)) *scriptedReplica {
	r := &scriptedReplica{t: t, entry: threeKindProtocol()}
	r.host, r.config = hostFor(t, &r.entry, 1)
	for _, change := range changes {
		change(r)
	}
	r.boot(protocols.Boot{})
	return r
}

func (r *scriptedReplica) boot(b protocols.Boot) {
	r.Replica = r.entry.NewReplica(r.config)[0].(*abstract.Replica)
	r.Follow(r.changes)
	r.Start(r.host.Env(""), b)
}

func (r *scriptedReplica) restart() { r.boot(r.host.Crash()) }

// deliver handles a message and returns the host, which then holds only the messages sent in response.
func (r *scriptedReplica) deliver(from protocols.NodeID, m protocols.WireMessage) *scripted.Host {
	r.host.Sends = nil
	r.host.Deliver(r.Replica, from, "", m)
	return r.host
}

// execute runs n more requests of client c0, whose timestamps are their positions.
func (r *scriptedReplica) execute(n int) *scriptedReplica {
	r.host.Sends = nil
	for range n {
		r.Execute(&requestOf(c0, r.Number(), r.Length()+1).Request)
	}
	return r
}

// stabilize executes two requests, and has all peers confirm the checkpoint.
func (r *scriptedReplica) stabilize() *scriptedReplica { return r.execute(2).confirmCheckpoint() }

// confirmCheckpoint has all peers confirm the checkpoint that the replica has just sent.
func (r *scriptedReplica) confirmCheckpoint() *scriptedReplica {
	mark := onlySent[*abstract.Checkpoint](r.t, r.host).Mark
	for _, peer := range (nodes{0, 2, 3}) {
		r.deliver(peer, &abstract.Checkpoint{Instance: r.Number(), Mark: mark})
	}
	require.Equal(r.t, mark.Position, r.Stable())
	return r
}

// abortHistory stops the current instance and returns the history that the replica signs.
func (r *scriptedReplica) abortHistory() abstract.History {
	return onlySent[*abstract.Abort](r.t, r.deliver(c0, &abstract.Panic{Instance: r.Number(), Timestamp: 1000, Again: true})).History
}

// onlySent requires that exactly one message of type M was sent, and returns it.
func onlySent[M protocols.WireMessage](t *testing.T, h *scripted.Host) M {
	t.Helper()
	sent := scripted.Sent[M](h)
	require.Len(t, sent, 1)
	return sent[0]
}

func requestOf(client protocols.NodeID, instance, timestamp uint64) *abstract.Req {
	return authenticatedReq(instance, protocols.Request{Client: client, Timestamp: timestamp, Op: []byte("operation")})
}

func authenticatedReq(instance uint64, r protocols.Request) *abstract.Req {
	m, a := &abstract.Req{Instance: instance, Request: r}, authOf(r.Client)
	m.Auth = a.MACs(abstract.TagReq, protocols.Replicas(4), m.Digest(a))
	return m
}

// identifierOf returns a request with the same digest and no operation.
func identifierOf(r protocols.Request) protocols.Request {
	digest := r.Digest(authOf(0))
	return protocols.Request{Client: r.Client, Timestamp: r.Timestamp, Ident: digest[:]}
}

func sign(m *abstract.Abort) {
	a := authOf(m.Replica)
	m.Signature = a.Sign(abstract.TagAbort, m.Digest(a))
}

// proofFor returns the ABORTs of replicas 0, 2 and 3 that start an instance with a history.
func proofFor(instance uint64, h abstract.History) []abstract.Abort {
	proof := make([]abstract.Abort, 3)
	for i, id := range (nodes{0, 2, 3}) {
		proof[i] = abstract.Abort{Instance: instance - 1, Next: instance, Replica: id, History: h}
		sign(&proof[i])
	}
	return proof
}

func hereWithProof(instance uint64, h abstract.History) *abstract.Here {
	return &abstract.Here{Instance: instance, Init: proofFor(instance, h)}
}

func emptyHistory(t *testing.T) abstract.History { return startReplica(t).abortHistory() }
