// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"cmp"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
)

// crowd keeps the history of a stopped instance from all but a few clients. One client is enough
// to begin the next instance with it. If hundreds had it, each of them would bring it to all
// replicas, and a Backup would order it hundreds of times: that fills links for longer than
// clients wait. The clients that ask first get it, and some that are named in it, since these are the
// same at all replicas. The others hear of the next instance when it has begun; until then more
// and more of them get the history, since the first ones may have gone or lie.
type crowd struct {
	most    int                // clients that get the history before the others, or next
	named   []protocols.NodeID // clients that are in it and do not wait
	first   protocols.NodeID   // in scattered order, of the named clients and those that have asked; 0 is none
	told    map[protocols.NodeID]struct{}
	waiting map[protocols.NodeID]struct{}
	wait    time.Duration  // until the next ones get it
	raised  protocols.Time // when most was raised for clients that do not wait
	timer   protocols.TimerID
	thin    bool // a history has had to wait for the link
}

const (
	firstTold    = 8
	thinTold     = 2    // named clients that do not wait if the link is thin
	maxLeading   = 64   // told clients from which being first does not help, since Byzantine clients choose their order
	firstEntries = 2048 // of 50 bytes or so: with a short history more clients get it at first
	moreEntries  = 512  // make the next clients wait once more as long
	crowdMax     = 1 << 16
	timerCrowd   = uint32(0x4104)
)

var pointCrowd = protocols.Point{Name: "abstract/crowd", Doc: "clients of a stopped instance are queued for its abort history, as with many clients and a long history"}

// gather begins anew with an instance that has stopped.
func (x *Replica) gather(h *History) *crowd {
	// A client brings up to 2f+1 histories to n replicas, so its cost grows with n². The constants are for n = 4.
	scaled := func(clients int) int { return max(1, clients*16/max(16, x.cfg.N*x.cfg.N)) }
	c := &crowd{
		most: scaled(max(firstTold, firstEntries/(len(h.Entries)+1))), wait: x.opt.resend * time.Duration(1+len(h.Entries)/moreEntries), raised: x.env.Now(),
		told: make(map[protocols.NodeID]struct{}), waiting: make(map[protocols.NodeID]struct{}),
	}
	ids := make([]protocols.NodeID, len(h.Entries))
	for i := range h.Entries {
		ids[i] = h.Entries[i].Client
	}
	slices.SortFunc(ids, scattered)
	ids = slices.Compact(ids)
	c.named = slices.Clone(ids[:min(len(ids), scaled(firstTold))])
	if len(ids) > 0 {
		c.first = ids[0]
	}
	return c
}

// defers reports whether a client has to wait for the history of an instance.
func (c *crowd) defers(x *Replica, to protocols.NodeID, f *former) bool {
	if _, ok := c.told[to]; ok || len(c.told)+len(c.waiting) >= crowdMax {
		return false
	}
	if !c.thin && len(c.told) > 0 && protocols.QueueDelay(x.env, to) > 0 {
		c.thin, c.most, c.named = true, 1, c.named[:min(len(c.named), thinTold)]
	}
	// Diverged histories may name different clients, and none of these would collect 2f+1 ABORTs. All replicas serve the
	// client that is first in scattered order. Of c clients, about ln c are the first one so far when they ask.
	leads := f.Instance == x.number && !x.kindOf(f.Instance).Final && len(c.told) < maxLeading &&
		(c.first == 0 || scattered(to, c.first) < 0)
	if leads {
		c.first = to
	}
	if !protocols.PointsOf(x.env).Hit(&pointCrowd) && (len(c.told) < c.most || slices.Contains(c.named, to) || leads) {
		delete(c.waiting, to)
		c.told[to] = struct{}{}
		return false
	}
	if f.Instance < x.number { // HERE leads it on; if not, it asks again
		if now := x.env.Now(); now.Sub(c.raised) >= c.wait && !x.congested(c.raised) {
			c.raised = now
			c.raise(x)
		}
		return true
	}
	c.waiting[to] = struct{}{}
	if c.timer == 0 {
		c.timer = x.env.SetTimer(c.wait, timerCrowd, f.Instance)
	}
	return true
}

// raise says that twice as many clients may get the history next, after twice the time; on a thin link, where each
// further proof delays the first ones, after four times the time.
func (c *crowd) raise(x *Replica) {
	c.most = min(2*c.most, crowdMax)
	if c.thin {
		c.wait = backoff.Doubled(c.wait, 2, maxStretch*x.opt.clientMost)
	} else {
		c.wait = backoff.Doubled(c.wait, 1, 64*x.opt.resend)
	}
}

// scattered is an order of clients that is the same at all replicas and keeps consecutive ids apart. Such clients
// usually share a host and a connection, so one lost packet would stall all of the first ones.
func scattered(a, b protocols.NodeID) int {
	const golden = 0x9E3779B1 // odd, so the product is a permutation
	return cmp.Compare(golden*uint32(a), golden*uint32(b))
}

// take removes up to n of the waiting clients.
func (c *crowd) take(n int) protocols.Group {
	ids := make(protocols.Group, 0, len(c.waiting))
	for id := range c.waiting {
		ids = append(ids, id)
	}
	slices.SortFunc(ids, scattered)
	ids = ids[:min(n, len(ids))]
	for _, id := range ids {
		delete(c.waiting, id)
	}
	return ids
}

// tellMore gives the history of a stopped instance to more of the clients that wait for it: to twice as many
// after twice the time.
func (x *Replica) tellMore(instance uint64) {
	i := slices.IndexFunc(x.former, func(f former) bool { return f.Instance == instance })
	if i < 0 {
		return
	}
	f, c := &x.former[i], x.former[i].crowd
	c.timer = 0
	if limit := maxStretch * x.opt.clientMost; c.thin && c.wait < limit && x.congested(x.env.Now()) {
		// The first clients need about as long again to pass on what they get.
		c.wait = min(2*c.wait, limit)
		c.timer = x.env.SetTimer(c.wait, timerCrowd, instance)
		return
	}
	ids := c.take(c.most)
	for _, id := range ids {
		c.told[id] = struct{}{}
	}
	if len(ids) > 0 {
		x.env.Multicast(ids, x.signed(f))
	}
	c.raise(x)
	if len(c.waiting) > 0 {
		c.timer = x.env.SetTimer(c.wait, timerCrowd, instance)
	}
}
