// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
)

// syncing is the state of a replica that joins an adaptive Backup after it has missed a part of it.
type syncing struct {
	points   []protocols.Digest // of the latest SYNC-POINT of each replica
	answered []protocols.Time   // when each replica was last sent one
	fetching bool               // data for the adoption has arrived since the last timeout
	// A Byzantine source can feign progress, so a transfer gets only limit timeouts. That doubles when it is reached.
	timeouts, limit int
	wait            time.Duration
	timer           protocols.TimerID
}

const timerSync uint32 = 0x4107

// lost reports whether this replica cannot reconstruct the history of the current adaptive Backup from the total order.
func (x *Replica) lost() bool {
	return x.adaptive() && x.stopped && x.number > 0 && x.kindOf(x.number).Final && x.lastStopped() == nil
}

// behind returns the adaptive Backup whose history this replica lacks, or 0.
func (x *Replica) behind() uint64 {
	switch a := x.adoption; {
	case !x.adaptive() || x.gone:
	case a != nil && x.kindOf(a.instance).Final:
		return a.instance
	case a == nil && x.lost():
		return x.number
	}
	return 0
}

// watchSync starts the timer if this replica is behind. An adoption first gets time to complete by itself.
func (x *Replica) watchSync() {
	s := &x.syncing
	if s.timer != 0 || x.behind() == 0 {
		return
	}
	s.wait, s.fetching = 2*x.votePeriod(), x.adoption != nil
	s.timeouts, s.limit = 0, 64
	s.timer = x.env.SetTimer(1, timerSync, 0)
}

// onSyncTime submits SYNC, unless a transfer makes progress.
func (x *Replica) onSyncTime() {
	s, instance := &x.syncing, x.behind()
	if s.timer = 0; instance == 0 {
		return
	}
	if s.timeouts++; s.timeouts >= s.limit {
		s.fetching, s.limit = false, 2*s.limit
	}
	if !s.fetching && !x.barrier.up {
		x.commander.Submit(commandSync, instance, nil, nil)
		x.ask(protocols.FirstClient) // the Backup may have ended
		limit := x.opt.clientMost
		if x.adoption != nil { // each SYNC restarts the transfer, whose chunks may be slow
			limit *= maxStretch
		}
		s.wait = backoff.Doubled(s.wait, 1, limit)
	}
	s.fetching, s.timer = false, x.env.SetTimer(s.wait, timerSync, 0)
}

// onSync handles the command SYNC of a replica: it describes the Backup at this position, and keeps that state.
func (x *Replica) onSync(from protocols.NodeID) {
	last, now := &x.syncing.answered[from], x.env.Now()
	if from == x.env.Self() || *last != 0 && now.Sub(*last) < x.opt.resend {
		return
	}
	x.settle(x.lh.len(), true)
	if *last = now; x.pin(from, x.lh.last().Position) == nil {
		return
	}
	m := &syncPoint{Instance: x.number, Ordered: x.place.ordered, Begun: x.begun, History: x.lh.history(x.lh.stable), Init: x.proof}
	x.pins[from].keep(&x.lh)
	x.budget.Send(from, m, m.Instance, m.History.Len())
}

// onSyncPoint handles SYNC-POINT. With f+1 equal ones, the replica adopts their history.
func (x *Replica) onSyncPoint(from protocols.NodeID, m *syncPoint) {
	if m.Instance == 0 || m.Instance != x.behind() || m.Ordered <= x.place.ordered {
		return
	}
	if a := x.adoption; a != nil && a.point != nil && a.point.Ordered >= m.Ordered {
		return
	}
	points := x.syncing.points
	points[from] = x.env.Auth().Digest(encode(m))
	var holders []int
	for i := range points {
		if points[i] == points[from] {
			holders = append(holders, i)
		}
	}
	if len(holders) >= protocols.WeakQuorum(x.cfg.F) {
		x.Lose(m.Instance)
		x.syncing.fetching = true
		x.startAdoption(&adoption{instance: m.Instance, proof: m.Init, ih: m.History, point: m, holders: holders})
	}
}

// join continues a Backup from a sync point. bodies are the requests of its history that this replica lacks.
func (x *Replica) join(m *syncPoint, bodies []protocols.Request) {
	x.take(&m.History, bodies, m.Begun)
	x.proof, x.stopped, x.streak, x.place = m.Init, false, 0, place{ordered: m.Ordered}
	if len(m.Init) > 0 {
		x.streak = x.streakAfter(m.Init)
	}
	x.begun, x.initIndex, x.begunAt = m.Begun, 0, longAgo // the other replicas enforce the hold time
	clear(x.answers)
	clear(x.peers)
	x.finalize()
	x.summarize()
	x.announce()
	x.dissolve()
}

// pruneBackup discards the older history of an adaptive Backup. The rest serves replicas that start it a little late.
// It keeps more until a quorum has caught up, because joining needs f+1 correct replicas that have the history.
func (x *Replica) pruneBackup() {
	keep := min(x.opt.historyMax/2, 16*x.opt.interval)
	current := 1
	for i := range x.peers {
		if x.peers[i].agrees+keep+x.opt.interval >= x.lh.len() && x.peers[i].agrees > 0 {
			current++
		}
	}
	if current < x.cfg.N-x.cfg.F {
		keep *= 16
	}
	if x.lh.len() > keep && x.lh.cut(x.lh.len()-keep) > 0 && x.lh.marks[0].known {
		x.notary.Release(x.lh.marks[0].index)
	}
}
