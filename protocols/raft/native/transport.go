// SPDX-License-Identifier: Apache-2.0

package native

import (
	"fmt"
	"io"
	"sync"

	"github.com/hashicorp/raft"
)

// transport wraps the library's transport, and accepts a response only from the server that the request was meant for.
// An address is not enough to identify a server: a replica that lost its disk is a new server at the old address,
// without the old server's votes and entries. The check covers votes, replicated entries and the leader's lease.
//
// The new server responds even before it has a configuration, because other servers may already count it as a member
// and need its vote.
type transport struct{ *raft.NetworkTransport }

var (
	_ raft.Transport   = (*transport)(nil)
	_ raft.WithPreVote = (*transport)(nil)
)

// checkResponder returns err if that is not nil. Otherwise it returns an error if the response does not come from the
// server that was addressed.
func checkResponder(id raft.ServerID, h raft.RPCHeader, err error) error {
	if err == nil && raft.ServerID(h.ID) != id {
		return fmt.Errorf("server %s lost its disk; its address now belongs to server %s", id, h.ID)
	}
	return err
}

// AppendEntries implements raft.Transport.
func (t *transport) AppendEntries(id raft.ServerID, to raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) error {
	err := t.NetworkTransport.AppendEntries(id, to, q, a)
	return checkResponder(id, a.RPCHeader, err)
}

// InstallSnapshot implements raft.Transport. It first sends a heartbeat to check that the intended server still has the
// address.
//
// The check is needed because the leader briefly keeps replicating to a removed server, whose replacement has the same
// address. A snapshot meant for the removed server would reset the replacement to a configuration in which it is not a
// member. The library would never reapply the later membership change from the log.
func (t *transport) InstallSnapshot(id raft.ServerID, to raft.ServerAddress, q *raft.InstallSnapshotRequest, a *raft.InstallSnapshotResponse, data io.Reader) error {
	heartbeat := raft.AppendEntriesRequest{RPCHeader: q.RPCHeader, Term: q.Term}
	if err := t.AppendEntries(id, to, &heartbeat, new(raft.AppendEntriesResponse)); err != nil {
		return err
	}
	return t.NetworkTransport.InstallSnapshot(id, to, q, a, data)
}

// RequestVote implements raft.Transport.
func (t *transport) RequestVote(id raft.ServerID, to raft.ServerAddress, q *raft.RequestVoteRequest, a *raft.RequestVoteResponse) error {
	err := t.NetworkTransport.RequestVote(id, to, q, a)
	return checkResponder(id, a.RPCHeader, err)
}

// RequestPreVote implements raft.WithPreVote.
func (t *transport) RequestPreVote(id raft.ServerID, to raft.ServerAddress, q *raft.RequestPreVoteRequest, a *raft.RequestPreVoteResponse) error {
	err := t.NetworkTransport.RequestPreVote(id, to, q, a)
	return checkResponder(id, a.RPCHeader, err)
}

// AppendEntriesPipeline implements raft.Transport.
func (t *transport) AppendEntriesPipeline(id raft.ServerID, to raft.ServerAddress) (raft.AppendPipeline, error) {
	inner, err := t.NetworkTransport.AppendEntriesPipeline(id, to)
	if err != nil {
		return nil, err
	}
	p := &pipeline{AppendPipeline: inner, answers: make(chan raft.AppendFuture), stop: make(chan struct{})}
	go p.forwardCheckedResponses(id)
	return p, nil
}

// pipeline wraps a raft.AppendPipeline, and closes it if a response comes from a different server than was addressed.
// The library then falls back to unpipelined requests.
type pipeline struct {
	raft.AppendPipeline
	answers chan raft.AppendFuture
	stop    chan struct{}
	once    sync.Once
}

func (p *pipeline) forwardCheckedResponses(id raft.ServerID) {
	for {
		select {
		case f := <-p.AppendPipeline.Consumer():
			if f.Error() == nil && checkResponder(id, f.Response().RPCHeader, nil) != nil {
				_ = p.Close() // the next send fails
				return
			}
			select {
			case p.answers <- f:
			case <-p.stop:
				return
			}
		case <-p.stop:
			return
		}
	}
}

// Consumer implements raft.AppendPipeline.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.answers }

// Close implements raft.AppendPipeline.
func (p *pipeline) Close() error {
	p.once.Do(func() { close(p.stop) })
	return p.AppendPipeline.Close()
}
