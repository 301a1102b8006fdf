// SPDX-License-Identifier: Apache-2.0

package epoch

import "github.com/edgebft/edgebft/protocols"

// sideLane is any lane of a node except the first. The first lane is the Replica, which determines the node's epoch. In
// each epoch, a sideLane runs the corresponding lane of the inner replica, if that lane exists.
//
// Memory: the inner lane, at most maxLate strays, and the posts of lanes that entered an epoch before this lane did.
type sideLane struct {
	env        protocols.Env
	records    []protocols.Record // from earlier incarnations; kept until the epoch is known
	epochKnown bool
	epoch      uint64
	inner      protocols.Node // nil if the lane has no work in this epoch
	innerEnv   *rankEnv
	early      []post
	// Nodes in other epochs that have yet to be reported to the first lane. At most one report is outstanding.
	strays        []stray
	reportPending bool
}

// Messages between the lanes of a node.
type (
	// opened notifies a side lane that the node has entered and logged an epoch. lane is nil if it has nothing to run.
	opened struct {
		epoch uint64
		group protocols.Group
		lane  protocols.Node
		boot  protocols.Boot // without records
	}
	// strayReport notifies the first lane of nodes that have sent messages of other epochs.
	strayReport struct {
		lane  int
		nodes []stray
	}
	// strayAck acknowledges a strayReport.
	strayAck struct{}
)

// stray is a node and the epoch of its message.
type stray struct {
	node  protocols.NodeID
	epoch uint64
}

// Tag implements protocols.Message.
func (*opened) Tag() protocols.Tag      { return 0 }
func (*strayReport) Tag() protocols.Tag { return 0 }
func (*strayAck) Tag() protocols.Tag    { return 0 }

// post is a message from another lane.
type post struct {
	envelope protocols.Envelope
	message  protocols.Message
}

var (
	_ protocols.Bounded = (*sideLane)(nil)
	_ protocols.Queued  = (*sideLane)(nil)
)

// openLanes notifies the side lanes of the current epoch. nodes are the inner replica's lanes, or nil if no replica
// runs. The posts are delivered only once the epoch is durable, so no lane prunes an epoch to which the first lane
// could return after a crash.
func (x *Replica) openLanes(nodes []protocols.Node, boot protocols.Boot) {
	boot.Records = nil
	for lane := 1; lane < x.lanes; lane++ {
		m := &opened{epoch: x.record.Epoch, group: x.record.Group(), boot: boot}
		if lane < len(nodes) {
			m.lane = nodes[lane]
		}
		x.ownEnv.Post(lane, m)
	}
}

// Start implements protocols.Node.
func (x *sideLane) Start(env protocols.Env, boot protocols.Boot) {
	x.env, x.records = env, boot.Records
}

// onOpened prunes earlier epochs from the log, and starts the inner lane with the new epoch's log records.
func (x *sideLane) onOpened(m *opened) {
	if x.innerEnv != nil {
		x.innerEnv.pruneLog()
	}
	records := x.records
	pruneLogBefore(x.env, records, m.epoch)
	x.records, x.epochKnown, x.epoch, x.inner, x.innerEnv = nil, true, m.epoch, m.lane, nil
	if x.inner != nil {
		x.innerEnv = newRankEnv(epochEnv(x.env, m.epoch), newEpochScope(m.group, nil))
		boot := m.boot
		for _, r := range records {
			if loggedInEpoch(r, m.epoch) {
				boot.Records = append(boot.Records, r)
				x.innerEnv.markLogged(innerPath(m.epoch, r.Path))
			}
		}
		x.inner.Start(x.innerEnv, boot)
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
	case *strayAck:
		x.reportPending = false
		x.report()
		return
	}
	switch n := OfPath(e.Path); {
	case e.Local && (!x.epochKnown || n > x.epoch):
		x.early = append(x.early, post{*e, m})
	case !x.epochKnown: // dropped, as if it had arrived before Start
	case n != x.epoch:
		if !e.Local && len(x.strays) < maxLate { // further nodes are reported when they retransmit
			x.strays = append(x.strays, stray{e.From, n})
			x.report()
		}
	case x.inner != nil && v.Checked():
		if by, ok := x.innerEnv.envelope(e); ok || e.Local {
			x.inner.Receive(by, m, v)
		}
	}
}

// report sends the strays to the first lane, unless the previous report is unacknowledged.
func (x *sideLane) report() {
	if !x.reportPending && len(x.strays) > 0 {
		x.env.Sub(Path).Post(0, &strayReport{x.env.Lane(), x.strays})
		x.reportPending, x.strays = true, nil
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

// laneNames returns the names of a node's lanes. Hosts fix the lanes at startup, so there are as many as the largest
// epoch can need. An unused lane costs one idle goroutine.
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
