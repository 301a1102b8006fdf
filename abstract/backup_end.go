// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
)

// readiness is a replica's evidence that the instance after the current Backup can work.
type readiness struct {
	client    protocols.NodeID // of the last request
	served    protocols.Time   // when that was executed
	contended protocols.Time   // when requests of two clients last overlapped

	next protocols.Time // of the next vote
	// The length of the history at the last two times to vote. A replica lags if it is a checkpoint behind the earlier one.
	previous, latest uint64
	votes            []ready          // at the coordinator, by replica
	arrived          []protocols.Time // of these votes
}

// Requests of two clients overlap if the Backup executes them within delta/overlapDivisor, or has a queue.
const overlapDivisor = 16

func (x *Replica) votePeriod() time.Duration { return 4 * x.opt.resend }

// maxHold bounds holdTime. A fast instance that lasts this long resets the streak.
func (x *Replica) maxHold() time.Duration { return 3 * x.opt.clientMost }

// holdTime is the minimum duration of the current Backup. It doubles with each return that did not last.
func (x *Replica) holdTime() time.Duration {
	if x.Reasoned(LowLoad) {
		return 0
	}
	return backoff.Doubled(min(8*x.opt.delta, x.maxHold()), uint(x.streak), x.maxHold())
}

// mayEnd reports whether this replica has no objection to ending the current Backup.
func (x *Replica) mayEnd() bool {
	since := x.begunAt
	if !x.kindOf(x.number+1).Queues && x.kindOf(x.number+2).Final { // no fast instance tolerates contention
		since = max(since, x.readiness.contended)
	}
	return len(x.kinds) > 1 && x.rejoin == nil && x.env.Now().Sub(since) >= x.holdTime()
}

// vote is called for each request that a Backup executes, so an idle cluster sends no votes.
func (x *Replica) vote(client protocols.NodeID) {
	r, now := &x.readiness, x.env.Now()
	if client != r.client && (now.Sub(r.served) < x.opt.delta/overlapDivisor || x.Backlog() > 1) {
		r.contended = now
	}
	if r.client, r.served = client, now; now < r.next {
		return
	}
	r.next, r.previous, r.latest = now.Add(x.votePeriod()), r.latest, x.lh.len()
	if x.mayEnd() {
		m := &ready{Instance: x.number, Position: r.latest}
		m.Signature = x.env.Auth().Sign(tagReady, m.digest(x.env.Auth()))
		x.env.Send(coordinator, m)
	}
}

// onReady handles READY. With current votes of all replicas, the coordinator submits END.
func (x *Replica) onReady(from protocols.NodeID, m *ready) {
	r := &x.readiness
	if x.env.Self() != coordinator || x.Stopped() {
		return
	}
	now := x.env.Now()
	r.votes[from], r.arrived[from] = *m, now
	for i, v := range r.votes {
		if v.Instance != x.number || v.Position+x.opt.interval <= r.previous || now.Sub(r.arrived[i]) > x.opt.clientMost {
			return
		}
	}
	x.commander.Submit(commandEnd, x.number, encode(&endCertificate{r.votes}), nil)
	clear(r.votes)
}

// onEnd handles the command END. Its effect depends on signatures alone, so all correct replicas stop at this position
// of the total order, or none does.
func (x *Replica) onEnd(payload []byte) {
	var c endCertificate
	if _, err := c.UnmarshalMsg(payload); err != nil || len(c.Votes) != x.cfg.N {
		return
	}
	auth := x.env.Auth()
	for i := range c.Votes {
		part := c.Votes[i].part(auth, x.env.Path(), protocols.NodeID(i))
		if c.Votes[i].Instance != x.number || !auth.VerifyPart(&part, 0, 0) {
			return
		}
	}
	x.Stop(Complete)
}
