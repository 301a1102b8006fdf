// SPDX-License-Identifier: Apache-2.0

package order

import (
	"context"
	"sync"
)

// Group makes the transactions of one HTTP request reach the cluster's queue together, although each has its own
// goroutine. Otherwise the first ones would leave as separate requests. A group waits only for the local checks of its
// members: a member leaves when it is rejected, or has to wait for another transaction.
type Group struct {
	mu      sync.Mutex
	missing int
	adds    []func()
	flush   func()
}

type member struct {
	group   *Group
	arrived bool // guarded by the group's lock
}

type memberKey struct{}

// Join returns the context for one call of Sender.Send. Call Leave with it after Send has returned. The group's creator
// is a member too until all others have joined.
func (g *Group) Join(ctx context.Context) context.Context {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.missing++
	return context.WithValue(ctx, memberKey{}, &member{group: g})
}

// Leave lets the group of ctx, if there is one, continue without that member.
func Leave(ctx context.Context) { arrive(ctx, nil, nil) }

// Enqueue is for implementations of Cluster.Submit. It calls add and then flush. For a member of a group, it postpones
// add until all members have arrived, and then calls only one of their flush functions.
func Enqueue(ctx context.Context, add, flush func()) {
	if !arrive(ctx, add, flush) {
		add()
		flush()
	}
}

// arrive reports whether a group was waiting for the member in ctx.
func arrive(ctx context.Context, add, flush func()) bool {
	m, _ := ctx.Value(memberKey{}).(*member)
	if m == nil {
		return false
	}
	g := m.group
	g.mu.Lock()
	if m.arrived {
		g.mu.Unlock()
		return false
	}
	if m.arrived, g.missing = true, g.missing-1; add != nil {
		g.adds, g.flush = append(g.adds, add), flush
	}
	last := g.missing == 0
	g.mu.Unlock()
	if last && len(g.adds) > 0 {
		for _, add := range g.adds {
			add()
		}
		g.flush()
	}
	return true
}

// withMember returns ctx with the membership of another context.
func withMember(ctx, of context.Context) context.Context {
	return context.WithValue(ctx, memberKey{}, of.Value(memberKey{}))
}
