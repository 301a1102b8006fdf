// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
)

// backupSync is the state of the SYNC exchange, by which a replica joins an adaptive Backup after missing part of it.
// The replica adopts a sync point only when f+1 entries of syncPointDigests match.
type backupSync struct {
	syncPointDigests []protocols.Digest // digest of each replica's latest SYNC-POINT
	answeredAt       []protocols.Time   // when each replica's SYNC was last answered
	// progressed is set if a state chunk or request body has arrived since the last timeout.
	progressed bool
	// A Byzantine source can feign progress, so the transfer restarts when timeoutCount reaches maxTimeouts. Each such
	// restart doubles maxTimeouts.
	timeoutCount, maxTimeouts int
	retryInterval             time.Duration
	timer                     protocols.TimerID
}

const timerSync uint32 = 0x4107

// missedBackupRequests reports whether this replica cannot reconstruct the history of the current adaptive Backup from
// the total order.
func (x *Replica) missedBackupRequests() bool {
	return x.adaptive() && x.current.stopped && x.current.number > 0 && x.inBackup() &&
		x.currentInstanceIfStopped() == nil
}

// backupToSync returns the number of the adaptive Backup whose history this replica lacks, or 0.
func (x *Replica) backupToSync() uint64 {
	switch a := x.catchUp.adoption; {
	case !x.adaptive() || x.epoch.ended:
	case a != nil && x.kindOf(a.instance).Final:
		return a.instance
	case a == nil && x.missedBackupRequests():
		return x.current.number
	}
	return 0
}

// scheduleSync starts the SYNC timer if this replica lacks the Backup's history. An adoption in progress first gets
// time to complete.
func (x *Replica) scheduleSync() {
	s := &x.backupSync
	if s.timer != 0 || x.backupToSync() == 0 {
		return
	}
	s.retryInterval, s.progressed = 2*x.votePeriod(), x.catchUp.adoption != nil
	s.timeoutCount, s.maxTimeouts = 0, 64
	s.timer = x.env.SetTimer(1, timerSync, 0)
}

// onSyncTimer submits SYNC, unless a transfer makes progress.
func (x *Replica) onSyncTimer() {
	s, instance := &x.backupSync, x.backupToSync()
	s.timer = 0
	if instance == 0 {
		return
	}
	s.timeoutCount++
	if s.timeoutCount >= s.maxTimeouts {
		s.progressed, s.maxTimeouts = false, 2*s.maxTimeouts
	}
	if !s.progressed && !x.barrier.polling {
		x.adaptiveBackup.Submit(commandSync, instance, nil, nil)
		x.requestLaterProof(protocols.FirstClient) // the Backup may have ended
		limit := x.opt.maxClientTimeout
		if x.catchUp.adoption != nil {
			// Each SYNC restarts the state transfer. Back off further, so that a slow transfer can finish.
			limit *= maxTimeoutFactor
		}
		s.retryInterval = backoff.Doubled(s.retryInterval, 1, limit)
	}
	s.progressed, s.timer = false, x.env.SetTimer(s.retryInterval, timerSync, 0)
}

// onSyncCommand handles a peer's ordered SYNC command. It replies with a SYNC-POINT for this position, and pins the
// state so that the peer can fetch it.
func (x *Replica) onSyncCommand(from protocols.NodeID) {
	last, now := &x.backupSync.answeredAt[from], x.env.Now()
	if from == x.env.Self() || *last != 0 && now.Sub(*last) < x.opt.resendInterval {
		return
	}
	x.markStable(x.history.len(), true)
	*last = now
	if x.pinState(from, x.Stable()) == nil {
		return
	}
	m := &syncPoint{
		Instance: x.current.number, Ordered: x.backup.cursor.position, Begun: x.current.initLength,
		History: x.history.export(x.history.stableIndex), Init: x.current.proof,
	}
	x.pinnedStates[from].copySuffix(&x.history)
	x.budget.Send(from, m, m.Instance, m.History.Len())
}

// onSyncPoint handles SYNC-POINT. With f+1 equal ones, the replica adopts their history.
func (x *Replica) onSyncPoint(from protocols.NodeID, m *syncPoint) {
	if m.Instance == 0 || m.Instance != x.backupToSync() || m.Ordered <= x.backup.cursor.position {
		return
	}
	if a := x.catchUp.adoption; a != nil && a.syncPoint != nil && a.syncPoint.Ordered >= m.Ordered {
		return
	}
	points := x.backupSync.syncPointDigests
	points[from] = x.env.Auth().Digest(encode(m))
	var holders []int
	for i := range points {
		if points[i] == points[from] {
			holders = append(holders, i)
		}
	}
	if len(holders) >= protocols.WeakQuorum(x.cfg.F) {
		x.Lose(m.Instance)
		x.backupSync.progressed = true
		x.startAdoption(&adoption{
			instance: m.Instance, proof: m.Init, history: m.History, syncPoint: m, stateHolders: holders,
		})
	}
}

// joinBackup continues a Backup from a sync point. bodies are the requests of its history that this replica lacks.
func (x *Replica) joinBackup(m *syncPoint, bodies []protocols.Request) {
	x.installHistory(&m.History, bodies, m.Begun)
	x.current.proof, x.current.stopped, x.current.backupStreak = m.Init, false, 0
	x.backup.cursor = orderCursor{position: m.Ordered}
	if len(m.Init) > 0 {
		x.current.backupStreak = x.backupStreakFromProof(m.Init)
	}
	// Skip the Backup's hold time here; the other replicas enforce it.
	x.current.initLength, x.current.initExecutedCount, x.current.startedAt = m.Begun, 0, distantPast
	clear(x.current.lastExecuted)
	clear(x.checkpoints.peers)
	x.markExecutedFinal()
	x.compactLog()
	x.emitStarted()
	x.restartAdmission()
}

// pruneBackupHistory discards the old history of an adaptive Backup. It keeps the most recent requests for replicas
// that start the Backup late. It keeps more of them until n-f replicas have caught up, because a replica that misses
// them can join only with the help of f+1 correct replicas that have the history.
func (x *Replica) pruneBackupHistory() {
	keep := x.backupRetention(1)
	current := 1
	for i := range x.checkpoints.peers {
		if x.checkpoints.peers[i].matchedPosition+keep+x.opt.checkpointInterval >= x.history.len() &&
			x.checkpoints.peers[i].matchedPosition > 0 {
			current++
		}
	}
	if current < x.cfg.N-x.cfg.F {
		keep = x.backupRetention(16)
	}
	if x.history.len() > keep && x.history.prune(x.history.len()-keep) > 0 && x.history.checkpoints[0].hasState {
		x.notary.Release(x.history.checkpoints[0].executedCount)
	}
}
