// SPDX-License-Identifier: Apache-2.0

package order

import (
	"context"
	"sync"
)

// Group makes the transactions of one HTTP request reach the cluster's queue together, although each transaction has
// its own goroutine. Otherwise the first transactions would be sent to the cluster as separate consensus requests. The
// group waits only for local checks: a transaction leaves the group if it is rejected or has to wait for another
// transaction.
type Group struct {
	mu            sync.Mutex
	awaitedCount  int
	postponedAdds []func()
	flush         func()
}

type member struct {
	group *Group
	ready bool // guarded by the group's lock
}

type memberKey struct{}

// Join adds a member to the group, and returns the context for that member's call of Sender.Send. Call Leave with this
// context after Send has returned. The group's creator must join first and leave after all others have joined, so that
// the group is not flushed early.
func (g *Group) Join(ctx context.Context) context.Context {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.awaitedCount++
	return context.WithValue(ctx, memberKey{}, &member{group: g})
}

// Leave removes the member that ctx identifies from its group, so that the group no longer waits for that member. It
// does nothing if ctx belongs to no group.
func Leave(ctx context.Context) { markMemberReady(ctx, nil, nil) }

// Enqueue calls add() and then flush(). It is meant for implementations of Cluster. If ctx belongs to a group,
// both calls are postponed until every member has called Enqueue or Leave. All add functions then run, followed by a
// single flush.
func Enqueue(ctx context.Context, add, flush func()) {
	if !markMemberReady(ctx, add, flush) {
		add()
		flush()
	}
}

// markMemberReady marks the member in ctx as ready, and runs the postponed functions if it is the last member. It
// returns false if ctx belongs to no group, or if the member was already marked.
func markMemberReady(ctx context.Context, add, flush func()) bool {
	m, _ := ctx.Value(memberKey{}).(*member)
	if m == nil {
		return false
	}
	g := m.group
	g.mu.Lock()
	if m.ready {
		g.mu.Unlock()
		return false
	}
	if m.ready, g.awaitedCount = true, g.awaitedCount-1; add != nil {
		g.postponedAdds, g.flush = append(g.postponedAdds, add), flush
	}
	last := g.awaitedCount == 0
	g.mu.Unlock()
	if last && len(g.postponedAdds) > 0 {
		for _, add := range g.postponedAdds {
			add()
		}
		g.flush()
	}
	return true
}

// withMember returns a copy of ctx that carries the same group membership as the second argument.
func withMember(ctx, of context.Context) context.Context {
	return context.WithValue(ctx, memberKey{}, of.Value(memberKey{}))
}
