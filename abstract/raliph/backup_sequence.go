// SPDX-License-Identifier: Apache-2.0

package raliph

import (
	"time"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/backup"
	"github.com/edgebft/edgebft/protocols"
)

// backupSequence tracks the consecutive Backups that together serve one quota (see decision 1 in doc.go), and measures
// Aardvark's throughput in them.
type backupSequence struct {
	// A sequence consists of numBackups Backups with quotaPerBackup requests each. The product is the option quota,
	// rounded up.
	quotaPerBackup, numBackups uint64

	lastBackup    uint64         // the latest measured Backup
	trialBackup   uint64         // the Backup that only measures Aardvark and starts no sequence
	historyLength uint64         // length of the history at the last measurement
	historyGrewAt protocols.Time // when the history reached historyLength
	// requestCount is the number of requests that Aardvark has committed in the sequence. elapsed is the time that this
	// took, excluding switches and idle periods.
	requestCount uint64
	elapsed      time.Duration
}

func newBackupSequence(o protocols.Options) *backupSequence {
	quota, maxQuota := uint64(o.Int("quota")), backup.DefaultQuota.Cap
	parts := (quota + maxQuota - 1) / maxQuota
	return &backupSequence{quotaPerBackup: (quota + parts - 1) / parts, numBackups: parts}
}

// inProgress reports whether some, but not all, Backups of a sequence have finished. It uses the count in the ABORTs,
// because this replica may have missed the start of the sequence.
func (r *backupSequence) inProgress(x *abstract.Replica) bool {
	return uint64(x.Streak())%r.numBackups != 0
}

// measure updates the throughput measurement during a Backup. Pauses that reach the idle threshold are attributed to
// the clients and excluded.
func (r *backupSequence) measure(x *abstract.Replica, idle time.Duration) {
	now := x.Env().Now()
	switch {
	case r.lastBackup == x.Number():
		if pause := now.Sub(r.historyGrewAt); x.Length() > r.historyLength && pause < idle {
			r.requestCount, r.elapsed = r.requestCount+x.Length()-r.historyLength, r.elapsed+pause
		}
	case x.Reasoned(abstract.LowLoad):
		return
	case !r.inProgress(x):
		r.requestCount, r.elapsed = 0, 0
	}
	if r.lastBackup != x.Number() || x.Length() != r.historyLength {
		r.lastBackup, r.historyLength, r.historyGrewAt = x.Number(), x.Length(), now
	}
}

// rate returns Aardvark's throughput in the last sequence, if it was measured.
func (r *backupSequence) rate() (perKilosecond uint64, ok bool) {
	return rateOf(r.requestCount, r.elapsed), r.elapsed >= time.Microsecond
}

// rateOf returns a throughput in requests per 1,000 s, a unit that keeps integers precise under light load.
func rateOf(requests uint64, d time.Duration) uint64 {
	return requests * 1e9 / uint64(max(d.Microseconds(), 1))
}

// monitoredInstance wraps the replica side of Quorum or Chain.
type monitoredInstance struct {
	abstract.Instance
	replica  *abstract.Replica
	sequence *backupSequence
}

// Begin implements abstract.Instance. Within a Backup sequence, it stops the instance immediately. A commit needs all
// replicas, so it suffices that one correct replica does so.
func (f *monitoredInstance) Begin(recovered bool) {
	f.Instance.Begin(recovered)
	if r := f.sequence; r.lastBackup > 0 && r.lastBackup != r.trialBackup && f.replica.Number()-r.lastBackup < 3 &&
		r.inProgress(f.replica) {
		f.replica.Stop(abstract.Complete)
	}
}

// Monitored makes a replica defer a client's PANICs for longer while Chain drains a backlog; see decision 11 in doc.go.
func (*monitoredInstance) Monitored() bool { return true }

// NeedsRetransmission calls the method of the same name on the wrapped instance, if it has one, as Chain does.
func (f *monitoredInstance) NeedsRetransmission(k protocols.RequestKey) bool {
	inner, ok := f.Instance.(interface {
		NeedsRetransmission(protocols.RequestKey) bool
	})
	return ok && inner.NeedsRetransmission(k)
}
