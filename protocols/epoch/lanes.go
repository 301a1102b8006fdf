// SPDX-License-Identifier: Apache-2.0

package epoch

import "github.com/edgebft/edgebft/protocols"

// sideLane is a lane of a node other than the first one, which is the Replica and decides in which epoch the node is. In each epoch it runs
// the same lane of the protocol's replica, if that has so many.
//
// Memory: besides that lane, maxLate nodes in other epochs, and what others post between the moments at which they and this lane hear of an epoch.
type sideLane struct {
	env     protocols.Env
	records []protocols.Record // of earlier lives, until the first lane has named the epoch
	named   bool
	epoch   uint64
	inner   protocols.Node // nil if the lane has no work in this epoch
	at      *place
	early   []post
	// Nodes in other epochs, of which the first lane has yet to hear. It gets one report at a time.
	strays  []stray
	reports bool
}

// What lanes of this package tell each other.
type (
	// opened, from the first lane to each other one: the node is in this epoch, and the log says so. lane is nil where there is nothing to run.
	opened struct {
		epoch uint64
		group protocols.Group
		lane  protocols.Node
		boot  protocols.Boot // without records
	}
	// astray, to the first lane: these nodes have sent messages of other epochs.
	astray struct {
		lane  int
		nodes []stray
	}
	// heeded is its answer.
	heeded struct{}
)

// stray is a node and the epoch of its message.
type stray struct {
	node  protocols.NodeID
	epoch uint64
}

// Tag implements protocols.Message.
func (*opened) Tag() protocols.Tag { return 0 }
func (*astray) Tag() protocols.Tag { return 0 }
func (*heeded) Tag() protocols.Tag { return 0 }

// post is a message of another lane.
type post struct {
	envelope protocols.Envelope
	message  protocols.Message
}

var (
	_ protocols.Bounded = (*sideLane)(nil)
	_ protocols.Queued  = (*sideLane)(nil)
)

// open tells the other lanes of the present epoch. nodes are the lanes of its replica, none if there is none. The posts leave when the
// log has the epoch, so no lane forgets an epoch that the first one could come back to.
func (x *Replica) open(nodes []protocols.Node, boot protocols.Boot) {
	boot.Records = nil
	for lane := 1; lane < x.lanes; lane++ {
		m := &opened{epoch: x.record.Epoch, group: x.record.Group(), boot: boot}
		if lane < len(nodes) {
			m.lane = nodes[lane]
		}
		x.own.Post(lane, m)
	}
}

// Start implements protocols.Node.
func (x *sideLane) Start(env protocols.Env, boot protocols.Boot) {
	x.env, x.records = env, boot.Records
}

// onOpened leaves the epoch before, and takes up what the log has of this one.
func (x *sideLane) onOpened(m *opened) {
	if x.at != nil {
		x.at.forget()
	}
	records := x.records
	forgetBefore(x.env, records, m.epoch)
	x.records, x.named, x.epoch, x.inner, x.at = nil, true, m.epoch, m.lane, nil
	if x.inner != nil {
		x.at = newPlace(within(x.env, m.epoch), newTenure(m.group, nil))
		boot := m.boot
		for _, r := range records {
			if belongs(r, m.epoch) {
				boot.Records = append(boot.Records, r)
				x.at.holds(inside(m.epoch, r.Path))
			}
		}
		x.inner.Start(x.at, boot)
	}
	early := x.early
	x.early = nil
	for i := range early {
		x.Receive(&early[i].envelope, early[i].message, protocols.Verdicts{})
	}
}

// Receive implements protocols.Node.
func (x *sideLane) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	switch m := m.(type) {
	case *opened:
		x.onOpened(m)
		return
	case *heeded:
		x.reports = false
		x.report()
		return
	}
	switch n := OfPath(e.Path); {
	case e.Local && (!x.named || n > x.epoch):
		x.early = append(x.early, post{*e, m})
	case !x.named: // lost, as if it had come before the start
	case n != x.epoch:
		if !e.Local && len(x.strays) < maxLate { // others find out when they send again
			x.strays = append(x.strays, stray{e.From, n})
			x.report()
		}
	case x.inner != nil && v.Checked():
		if by, ok := x.at.envelope(e); ok || e.Local {
			x.inner.Receive(by, m, v)
		}
	}
}

// report tells the first lane of the nodes in other epochs, unless that is busy with the last report.
func (x *sideLane) report() {
	if !x.reports && len(x.strays) > 0 {
		x.env.Sub(Path).Post(0, &astray{x.env.Lane(), x.strays})
		x.reports, x.strays = true, nil
	}
}

// Timeout implements protocols.Node.
func (x *sideLane) Timeout(t protocols.Timer) {
	if x.inner != nil && OfPath(t.Path) == x.epoch {
		x.inner.Timeout(t)
	}
}

// Bounds implements protocols.Bounded.
func (x *sideLane) Bounds(dst []protocols.Bound) []protocols.Bound { return boundsOf(x.inner, dst) }

// Backlog implements protocols.Queued.
func (x *sideLane) Backlog() int { return backlogOf(x.inner) }

func boundsOf(n protocols.Node, dst []protocols.Bound) []protocols.Bound {
	if b, ok := n.(protocols.Bounded); ok {
		return b.Bounds(dst)
	}
	return dst
}

func backlogOf(n protocols.Node) int {
	if q, ok := n.(protocols.Queued); ok {
		return q.Backlog()
	}
	return 0
}

// laneNames names the lanes of a node. Hosts fix them at the start, so there are as many as the largest epoch can need; those without work
// cost an idle goroutine each.
func (x *system) laneNames(c *protocols.Config) []string {
	if x.entry.Lanes == nil {
		return []string{"main"}
	}
	largest := *c
	largest.N, largest.F = protocols.MaxReplicas, protocols.MaxReplicas/3
	if x.opt.MaxFaults > 0 {
		largest.F = max(x.opt.MaxFaults, c.F)
	}
	return x.entry.Lanes(&largest)
}
