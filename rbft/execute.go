// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"github.com/edgebft/edgebft/internal/consensus/pacing"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/protocols/smr"
)

// execution is the lane that executes the master's order. It is an smr.Replica whose orderer is a proxy for the master
// instance, which runs in another lane.
type execution struct {
	*smr.Replica
	*masterProxy
	// instances holds the node's PBFT instances, so that the Follow method can configure them before they start.
	instances []*instance
	diskLoss  diskLoss
}

const (
	timerFetchBodies     uint32 = 0x0530
	maxProvenCheckpoints int    = 16
)

func newExecution(c *protocols.Config) *execution {
	in := pbftConfig(c)
	oc := pbft.Configure(in)
	r := &masterProxy{
		cfg: c, durable: oc.Log, checkpointInterval: uint64(oc.Interval), bodies: make(map[Ident]*protocols.Request),
	}
	return &execution{
		masterProxy: r,
		Replica: smr.NewReplica(c, r, smr.ReplicaOptions{
			Window: clientWindow, TransferTimeout: 2 * oc.Resend,
			SnapshotEvery: pacing.SnapshotEvery(c.Options), Block: uint64(c.Options.Int("block")),
			Certificates: c.Options.Int("certificates"), Recent: 8 << 20,
		}),
	}
}

// Start implements protocols.Node.
func (x *execution) Start(env protocols.Env, boot protocols.Boot) {
	x.env, x.replica = env, x.Replica
	x.Replica.Start(env, boot)
	if boot.Kind != protocols.Fresh {
		x.resumeInstances(boot)
	}
	if boot.Kind != protocols.Fresh || x.reconfiguration != nil && len(x.reconfiguration.Own) > 0 {
		x.postRestored()
	}
}

// Receive implements protocols.Node.
func (x *execution) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	switch m := m.(type) {
	case *readyPost:
		for i, id := range m.idents {
			x.bodies[id] = m.requests[i]
			if x.epochEnded {
				x.reconfiguration.Late(id.Client)
			}
		}
		x.deliverQueued()
	case *prunePost:
		for _, id := range m.idents {
			delete(x.bodies, id)
		}
	case *resendReplyPost:
		x.Repeat(m.key)
	case *canVotePost:
		x.onInstanceCanVote(m)
	case *lossLoggedPost:
		x.diskLoss.unconfirmedInstances--
		if x.diskLoss.unconfirmedInstances == 0 {
			x.diskLoss.log.Compact(&LossRecord{Over: true})
		}
	case *deliverPost:
		x.onDelivered(m.OrderedRecord)
	case *stableCheckpointPost:
		x.onStableCheckpoint(m)
	case *stateTransferPost:
		x.divergedAt = m.divergedAt
		x.addProvenCheckpoint(stableCheckpointPost{m.slot, m.digest})
		if m.slot < x.nextSlot && m.divergedAt == 0 { // execution has already passed this checkpoint
			x.env.Post(laneFirstInstance, &checkpointPost{m.slot, m.digest, true})
			break
		}
		x.replicaCallbacks.Behind(m.slot, m.digest, m.holders)
	default:
		x.Replica.Receive(e, m, v)
		x.deliverQueued()
	}
	x.reportExecuted()
}

// Timeout implements protocols.Node.
func (x *execution) Timeout(t protocols.Timer) {
	if t.Kind == timerFetchBodies && t.Path == x.env.Path() {
		stalled := x.nextSlot == x.slotAtLastFetchTimeout
		x.fetchTimer, x.slotAtLastFetchTimeout = 0, x.nextSlot
		x.deliverQueued()
		if stalled && x.fetchTimer != 0 {
			// Fetching has made no progress. The other nodes may have pruned the request bodies or the initial state
			// that this node needs, so notify the master instance.
			x.env.Post(laneFirstInstance, &fetchFailedPost{x.nextSlot})
		}
	} else {
		x.Replica.Timeout(t)
	}
	x.reportExecuted()
}

// reportExecuted posts the newly executed slots and requests to the propagation and monitoring lanes.
func (x *execution) reportExecuted() {
	done := x.nextSlot - 1 - uint64(x.Waiting())
	if done <= x.lastReportedSlot {
		return
	}
	x.lastReportedSlot = done
	var idents []Ident
	n := 0
	for ; n < len(x.executingBatches) && x.executingBatches[n].slot <= done; n++ {
		idents = append(idents, x.executingBatches[n].idents...)
	}
	x.executingBatches = append(x.executingBatches[:0], x.executingBatches[n:]...)
	m := &executedPost{done, idents}
	x.env.Post(lanePropagation, m)
	x.env.Post(laneMonitor, m)
}
