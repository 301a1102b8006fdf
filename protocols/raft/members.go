// SPDX-License-Identifier: Apache-2.0

package raft

import (
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/edgebft/edgebft/protocols"
)

// memberID returns a replica's identity in Raft's configuration. The lower 16 bits hold the replica ID plus 1. The
// upper bits hold the incarnation of its last disk loss, or 0. A replica that lost its disk cannot honour its earlier
// votes, so it becomes a new member.
func memberID(id protocols.NodeID, incarnation uint64) uint64 {
	return incarnation<<16 | uint64(id)&0xffff + 1
}

// replicaOf is the inverse of memberID.
func replicaOf(m uint64) (id protocols.NodeID, incarnation uint64) {
	return protocols.NodeID(m&0xffff) - 1, m >> 16
}

// initialMembers returns the members of a new cluster.
func initialMembers(n int) Members {
	var m Members
	for i := range n {
		m.Voters = append(m.Voters, memberID(protocols.NodeID(i), 0))
	}
	return m
}

// voterID returns the member ID under which a replica votes, or 0 if it is not a voter.
func (m *Members) voterID(id protocols.NodeID) uint64 {
	for _, v := range m.Voters {
		if r, _ := replicaOf(v); r == id {
			return v
		}
	}
	return 0
}

func (m *Members) confState() *raftpb.ConfState {
	return &raftpb.ConfState{
		Voters: m.Voters, Learners: m.Learners, VotersOutgoing: m.Outgoing, LearnersNext: m.Next, AutoLeave: proto.Bool(m.AutoLeave),
	}
}

func membersOf(c *raftpb.ConfState) Members {
	return Members{Voters: c.GetVoters(), Learners: c.GetLearners(), Outgoing: c.GetVotersOutgoing(), Next: c.GetLearnersNext(), AutoLeave: c.GetAutoLeave()}
}
