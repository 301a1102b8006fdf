// SPDX-License-Identifier: Apache-2.0

package native

import (
	"bytes"
	"io"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// acceptingFSM accepts every snapshot.
type acceptingFSM struct{ raft.FSM }

func (acceptingFSM) Restore(io.ReadCloser) error { return nil }

func TestLateSnapshotForRemovedServerKeepsItsSuccessorAMember(t *testing.T) {
	listen := func() *transport {
		inner, err := raft.NewTCPTransportWithLogger("127.0.0.1:0", nil, 1, testenv.Hang, hclog.NewNullLogger())
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, inner.Close()) })
		return &transport{inner}
	}
	leader, follower := listen(), listen()
	removed, successor := serverID(1, 0), serverID(1, 7)
	conf, store := raft.DefaultConfig(), raft.NewInmemStore()
	conf.LocalID, conf.Logger = successor, hclog.NewNullLogger()
	conf.HeartbeatTimeout, conf.ElectionTimeout = testenv.Hang, testenv.Hang
	server, err := raft.NewRaft(conf, acceptingFSM{}, store, store, raft.NewInmemSnapshotStore(), follower)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, server.Shutdown().Error()) })
	lib := &library{self: successor, raft: server}

	install := func(id raft.ServerID, index uint64) error {
		servers := []raft.Server{{ID: serverID(0, 0), Address: leader.LocalAddr()}, {ID: id, Address: follower.LocalAddr()}}
		return leader.InstallSnapshot(id, follower.LocalAddr(), &raft.InstallSnapshotRequest{
			RPCHeader:       raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(servers[0].ID), Addr: []byte(servers[0].Address)},
			SnapshotVersion: raft.SnapshotVersionMax, Term: 1, LastLogTerm: 1, LastLogIndex: index,
			Configuration: raft.EncodeConfiguration(raft.Configuration{Servers: servers}), ConfigurationIndex: index,
		}, new(raft.InstallSnapshotResponse), bytes.NewReader(nil))
	}
	require.NoError(t, install(successor, 20))
	require.True(t, lib.isMember())
	err = install(removed, 10)
	require.True(t, lib.isMember())
	require.ErrorContains(t, err, "lost its disk")
}
