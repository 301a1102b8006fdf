// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"math/bits"

	"github.com/edgebft/edgebft/protocols"
)

// Streak is the number of consecutive Backup instances before this one.
func (x *Replica) Streak() uint32 { return x.current.backupStreak }

func streakOf(a *Abort) uint32 { return a.Streak }

// backupStreakFromProof returns the number of consecutive Backups before the instance that the proof starts; see
// decision 6 in doc.go.
func (x *Replica) backupStreakFromProof(proof []Abort) uint32 {
	s := weakQuorumValue(proof, x.cfg.F, streakOf)
	if x.kindOf(proof[0].Instance).Final {
		s++
	}
	return s
}

// raiseQuotaAfterContention enlarges the next Backup's quota after contention. It applies when a leaderless instance
// such as Quorum stops with requests from several clients, and a Backup follows. For c clients, it raises the count of
// consecutive Backups so that the default quota is about c². With a smaller quota, the clients would soon return to the
// fast instance and abort it again, and the switches would cost more than the committed requests.
func (x *Replica) raiseQuotaAfterContention() {
	if kind := x.kindOf(x.current.number); kind.Final || kind.Queues || !x.kindOf(x.current.number+1).Final {
		return
	}
	clients := make(map[protocols.NodeID]struct{})
	for i := max(x.current.initLength, x.Stable()) - x.history.start(); i < uint64(len(x.history.items)); i++ {
		clients[x.history.items[i].client()] = struct{}{}
	}
	if len(clients) > 1 {
		x.current.backupStreak = max(x.current.backupStreak, uint32(2*bits.Len(uint(len(clients)-1))))
	}
}

// resetBackupStreakOnProgress is called when a checkpoint of a fast instance becomes stable. It resets the count of
// consecutive Backups if clients get replies: one has sent a second request, and none is waiting after a PANIC. A
// stable checkpoint alone is not enough, because a Byzantine replica can confirm checkpoints while it withholds or
// forges replies. Each Backup would then commit a single request, of a client that the attacker chooses.
func (x *Replica) resetBackupStreakOnProgress() {
	if !x.adaptive() && x.current.backupStreak > 0 && x.current.clientServedTwice && !x.anyClientWaiting() {
		x.current.backupStreak = 0
	}
}
