// SPDX-License-Identifier: Apache-2.0

package native

import (
	"fmt"
	"sync"

	"github.com/hashicorp/raft"
)

// transport is the transport of the library, which sends to addresses. A replica that lost its
// disk has the address of the server that it was, whose promises it forgot. So an answer counts only if it
// comes from the server that was asked. That holds for votes, for entries on the way to a commit, and for the
// lease of a leader. The library does not say who answers to a snapshot, and need not: what that holds is
// committed already.
//
// The server that such a replica is now has promised nothing yet, and answers from the beginning, even if it
// does not know its configuration: it may belong to one that others have, and they may need its vote.
type transport struct{ *raft.NetworkTransport }

var (
	_ raft.Transport   = (*transport)(nil)
	_ raft.WithPreVote = (*transport)(nil)
)

// from says whether an answer is that of the server that was asked.
func from(id raft.ServerID, h raft.RPCHeader, err error) error {
	if err == nil && raft.ServerID(h.ID) != id {
		return fmt.Errorf("server %s lost its disk; its address now belongs to server %s", id, h.ID)
	}
	return err
}

// AppendEntries implements raft.Transport.
func (t *transport) AppendEntries(id raft.ServerID, to raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) error {
	err := t.NetworkTransport.AppendEntries(id, to, q, a)
	return from(id, a.RPCHeader, err)
}

// RequestVote implements raft.Transport.
func (t *transport) RequestVote(id raft.ServerID, to raft.ServerAddress, q *raft.RequestVoteRequest, a *raft.RequestVoteResponse) error {
	err := t.NetworkTransport.RequestVote(id, to, q, a)
	return from(id, a.RPCHeader, err)
}

// RequestPreVote implements raft.WithPreVote.
func (t *transport) RequestPreVote(id raft.ServerID, to raft.ServerAddress, q *raft.RequestPreVoteRequest, a *raft.RequestPreVoteResponse) error {
	err := t.NetworkTransport.RequestPreVote(id, to, q, a)
	return from(id, a.RPCHeader, err)
}

// AppendEntriesPipeline implements raft.Transport.
func (t *transport) AppendEntriesPipeline(id raft.ServerID, to raft.ServerAddress) (raft.AppendPipeline, error) {
	inner, err := t.NetworkTransport.AppendEntriesPipeline(id, to)
	if err != nil {
		return nil, err
	}
	p := &pipeline{AppendPipeline: inner, answers: make(chan raft.AppendFuture), stop: make(chan struct{})}
	go p.check(id)
	return p, nil
}

// pipeline ends when another server answers than was asked. The library then asks one by one.
type pipeline struct {
	raft.AppendPipeline
	answers chan raft.AppendFuture
	stop    chan struct{}
	once    sync.Once
}

func (p *pipeline) check(id raft.ServerID) {
	for {
		select {
		case f := <-p.AppendPipeline.Consumer():
			if f.Error() == nil && from(id, f.Response().RPCHeader, nil) != nil {
				_ = p.Close() // what is sent next finds out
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
