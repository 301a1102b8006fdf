// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
)

// backupEndVoting is the state of the READY votes that end an adaptive Backup. It affects only when END is submitted;
// every replica verifies the votes again when END is ordered.
type backupEndVoting struct {
	lastClient       protocols.NodeID // client of the last executed request
	lastExecutedAt   protocols.Time   // when that request was executed
	lastContentionAt protocols.Time   // when contention was last observed

	nextVoteAt protocols.Time // earliest time of this replica's next vote
	// previousHistoryLength and latestHistoryLength are the lengths of the local history at the start of the previous
	// and the current voting period. A vote does not count if its position is a checkpoint interval or more below
	// previousHistoryLength, because its sender lags.
	previousHistoryLength, latestHistoryLength uint64

	votes      []ready          // each replica's latest vote; only the coordinator collects votes
	receivedAt []protocols.Time // arrival time of each vote
}

// contentionWindowDivisor defines contention in a Backup: requests from two clients contend if they are executed within
// delta/contentionWindowDivisor of each other, or while other requests are queued.
const contentionWindowDivisor = 16

func (x *Replica) votePeriod() time.Duration { return 4 * x.opt.resendInterval }

// maxHoldTime bounds backupHoldTime. A fast instance that lasts this long resets the count of consecutive Backups.
func (x *Replica) maxHoldTime() time.Duration { return 3 * x.opt.maxClientTimeout }

// backupHoldTime is the minimum duration of the current Backup. It doubles with each consecutive Backup.
func (x *Replica) backupHoldTime() time.Duration {
	if x.Reasoned(LowLoad) {
		return 0
	}
	return backoff.Doubled(min(8*x.opt.delta, x.maxHoldTime()), uint(x.current.backupStreak), x.maxHoldTime())
}

// mayEndBackup reports whether this replica may vote to end the current Backup.
func (x *Replica) mayEndBackup() bool {
	since := x.current.startedAt
	// If no fast instance tolerates contention, the hold time restarts whenever contention occurs.
	if !x.kindOf(x.current.number+1).Queues && x.kindOf(x.current.number+2).Final {
		since = max(since, x.endVoting.lastContentionAt)
	}
	return len(x.kinds) > 1 && x.rejoin == nil && x.env.Now().Sub(since) >= x.backupHoldTime() && !x.anyClientWaiting()
}

// voteToEndBackup tracks contention and sends READY when a vote is due. It is called for each request that a Backup
// executes, so an idle cluster sends no votes.
func (x *Replica) voteToEndBackup(client protocols.NodeID) {
	r, now := &x.endVoting, x.env.Now()
	if client != r.lastClient && (now.Sub(r.lastExecutedAt) < x.opt.delta/contentionWindowDivisor || x.Backlog() > 1) {
		r.lastContentionAt = now
	}
	r.lastClient = client
	r.lastExecutedAt = now
	if now < r.nextVoteAt {
		return
	}
	r.nextVoteAt, r.previousHistoryLength, r.latestHistoryLength = now.Add(x.votePeriod()),
		r.latestHistoryLength, x.history.len()
	if x.mayEndBackup() {
		m := &ready{Instance: x.current.number, Position: r.latestHistoryLength}
		m.Signature = x.env.Auth().Sign(tagReady, m.digest(x.env.Auth()))
		x.env.Send(coordinator, m)
	}
}

// onReady handles READY. With current votes of all replicas, the coordinator submits END.
func (x *Replica) onReady(from protocols.NodeID, m *ready) {
	r := &x.endVoting
	if x.env.Self() != coordinator || x.Stopped() {
		return
	}
	now := x.env.Now()
	r.votes[from], r.receivedAt[from] = *m, now
	for i, v := range r.votes {
		if v.Instance != x.current.number || v.Position+x.opt.checkpointInterval <= r.previousHistoryLength ||
			now.Sub(r.receivedAt[i]) > x.opt.maxClientTimeout {
			return
		}
	}
	x.adaptiveBackup.Submit(commandEnd, x.current.number, encode(&endCertificate{r.votes}), nil)
	clear(r.votes)
}

// onEndCommand handles the command END. Its effect depends on signatures alone, so all correct replicas stop at this
// position of the total order, or none does.
func (x *Replica) onEndCommand(payload []byte) {
	var c endCertificate
	if _, err := c.UnmarshalMsg(payload); err != nil || len(c.Votes) != x.cfg.N {
		return
	}
	auth := x.env.Auth()
	for i := range c.Votes {
		part := c.Votes[i].part(auth, x.env.Path(), protocols.NodeID(i))
		if c.Votes[i].Instance != x.current.number || !auth.VerifyPart(&part, 0, 0) {
			return
		}
	}
	x.Stop(Complete)
}
