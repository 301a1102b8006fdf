// SPDX-License-Identifier: Apache-2.0

package paywall

import (
	"context"
	"net/netip"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/portal/internal/quota"
)

// The connection limits do not bound the running calls, because a call continues after its caller has disconnected.
const (
	maxCallsPerParty = 128
	maxCallsPerClass = 8 * maxCallsPerParty
)

// party is the unit of all budgets: an account, or the address of a caller without one. A tunnel has no address, so the
// anonymous callers in tunnels form one party.
type party struct {
	account uint64
	address netip.Addr
}

// budget is a resource that several parties share, with a limit for each party.
type budget struct {
	perParty    *quota.Table[party]
	total       *semaphore.Weighted
	waiterCount atomic.Int32 // calls that wait for other parties
}

func newBudget(perParty, total int64) *budget {
	return &budget{perParty: quota.New[party](perParty), total: semaphore.NewWeighted(total)}
}

// acquire reserves n units, or returns a Problem. The parameter use names the resource's users, such as "uploads".
func (b *budget) acquire(ctx context.Context, p party, n int64, use string) (release func(), err error) {
	releaseQuota := b.perParty.TryAcquire(p, n)
	if releaseQuota != nil && b.total.TryAcquire(n) { // the common case needs no timer
		return b.releaser(n, releaseQuota), nil
	}
	ctx, cancel := context.WithTimeout(ctx, httpserver.ReadTimeout)
	defer cancel()
	if releaseQuota == nil {
		releaseQuota, err = b.perParty.Acquire(ctx, p, n)
	}
	if err != nil {
		return nil, httpserver.Unavailable.With("the device is busy with your other %s; retry later", use)
	}
	if !b.total.TryAcquire(n) {
		b.waiterCount.Add(1)
		err = b.total.Acquire(ctx, n)
		b.waiterCount.Add(-1)
	}
	if err != nil {
		releaseQuota()
		return nil, httpserver.Unavailable.With("the device is busy with other %s; retry later", use)
	}
	return b.releaser(n, releaseQuota), nil
}

func (b *budget) releaser(n int64, releaseQuota func()) func() {
	return func() {
		b.total.Release(n)
		releaseQuota()
	}
}

// class holds the budgets of one kind of call: free, paid, or made by the owner. No class can block another.
type class struct{ bodyBytes, calls *budget }

func newClass(maxLargeBodies int64) class {
	return class{newBudget(direct.MaxBody, maxLargeBodies*direct.MaxBody), newBudget(maxCallsPerParty, maxCallsPerClass)}
}

func (c *call) class() class {
	switch {
	case c.caller.isOwner:
		return c.ownerClass
	case c.route.Price > 0:
		return c.paidClass
	}
	return c.freeClass
}

func (c *call) party() party { return connectionOf(c.r).partyWith(c.caller.Account) }
