// SPDX-License-Identifier: Apache-2.0

package epoch

import "github.com/edgebft/edgebft/protocols"

// sideLane is any lane (event loop) of a node except the first. The first lane is the Replica, which determines the
// node's epoch. In each epoch, a sideLane runs the corresponding lane of the inner replica, if that lane exists.
//
// Its memory consists of the inner lane, the IDs of at most maxLateClients senders that are in other epochs, and the
// buffered messages from lanes that entered an epoch before this lane did.
type sideLane struct {
	env         protocols.Env
	bootRecords []protocols.Record // from earlier incarnations; kept until the epoch is known
	epochKnown  bool
	epoch       uint64
	inner       protocols.Node // nil if the lane has no work in this epoch
	innerEnv    *rankEnv
	earlyPosts  []lanePost
	// Nodes in other epochs that have yet to be reported to the first lane. At most one report is outstanding.
	otherEpochSenders []otherEpochSender
	reportPending     bool
}

// Messages between the lanes of a node.
type (
	// epochOpened notifies a side lane that the node has entered an epoch and has logged the epoch change.
	// epochOpened.lane is nil if the side lane has nothing to run in that epoch.
	epochOpened struct {
		epoch uint64
		group protocols.Group
		lane  protocols.Node
		boot  protocols.Boot // Boot.Records is left empty
	}
	// otherEpochReport notifies the first lane of nodes that have sent messages of other epochs.
	otherEpochReport struct {
		lane    int
		senders []otherEpochSender
	}
	// otherEpochAck acknowledges an otherEpochReport.
	otherEpochAck struct{}
)

// otherEpochSender holds the sender and the epoch of a message that does not belong to the receiver's epoch.
type otherEpochSender struct {
	node  protocols.NodeID
	epoch uint64
}

// Tag implements protocols.Message.
func (*epochOpened) Tag() protocols.Tag      { return 0 }
func (*otherEpochReport) Tag() protocols.Tag { return 0 }
func (*otherEpochAck) Tag() protocols.Tag    { return 0 }

// lanePost is a message from another lane.
type lanePost struct {
	envelope protocols.Envelope
	message  protocols.Message
}

var (
	_ protocols.Bounded = (*sideLane)(nil)
	_ protocols.Queued  = (*sideLane)(nil)
)

// notifySideLanes notifies the side lanes of the current epoch. The parameter nodes holds the inner replica's lanes, or
// is nil if no replica runs. The notifications are delivered only once the epoch is durable. Otherwise a side lane
// could prune the previous epoch's log, although a crash would return the first lane to that epoch.
func (x *Replica) notifySideLanes(nodes []protocols.Node, boot protocols.Boot) {
	boot.Records = nil
	for lane := 1; lane < x.numLanes; lane++ {
		m := &epochOpened{epoch: x.record.Epoch, group: x.record.Group(), boot: boot}
		if lane < len(nodes) {
			m.lane = nodes[lane]
		}
		x.ownEnv.Post(lane, m)
	}
}

// Start implements protocols.Node.
func (x *sideLane) Start(env protocols.Env, boot protocols.Boot) {
	x.env, x.bootRecords = env, boot.Records
}

// onEpochOpened prunes earlier epochs from the log, and starts the inner lane with the new epoch's log records.
func (x *sideLane) onEpochOpened(m *epochOpened) {
	if x.innerEnv != nil {
		x.innerEnv.pruneLog()
	}
	records := x.bootRecords
	pruneLogBefore(x.env, records, m.epoch)
	x.bootRecords, x.epochKnown, x.epoch, x.inner, x.innerEnv = nil, true, m.epoch, m.lane, nil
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
	early := x.earlyPosts
	x.earlyPosts = nil
	for i := range early {
		x.Receive(&early[i].envelope, early[i].message, protocols.Verdicts{})
	}
}

// Receive implements protocols.Node.
func (x *sideLane) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	switch m := m.(type) {
	case *epochOpened:
		x.onEpochOpened(m)
		return
	case *otherEpochAck:
		x.reportPending = false
		x.reportOtherEpochs()
		return
	}
	switch n := OfPath(e.Path); {
	case e.Local && (!x.epochKnown || n > x.epoch):
		x.earlyPosts = append(x.earlyPosts, lanePost{*e, m})
	case !x.epochKnown: // drop the message, as if it had arrived before Start
	case n != x.epoch:
		// Report the sender, which is in another epoch. If the list is full, the sender is reported when it retransmits.
		if !e.Local && len(x.otherEpochSenders) < maxLateClients {
			x.otherEpochSenders = append(x.otherEpochSenders, otherEpochSender{e.From, n})
			x.reportOtherEpochs()
		}
	case x.inner != nil && v.Checked():
		if by, ok := x.innerEnv.translateEnvelope(e); ok || e.Local {
			x.inner.Receive(by, m, v)
		}
	}
}

// reportOtherEpochs passes the collected senders of messages from other epochs to the node's first lane (event loop).
// It does nothing while the previous report is unacknowledged.
func (x *sideLane) reportOtherEpochs() {
	if !x.reportPending && len(x.otherEpochSenders) > 0 {
		x.env.Sub(Path).Post(0, &otherEpochReport{x.env.Lane(), x.otherEpochSenders})
		x.reportPending, x.otherEpochSenders = true, nil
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

// laneNames returns the names of a node's lanes (event loops). A host cannot add lanes after startup, so the list is
// long enough for the largest possible membership. An unused lane costs one idle goroutine.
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
