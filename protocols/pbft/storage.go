// SPDX-License-Identifier: Apache-2.0

package pbft

import "github.com/edgebft/edgebft/protocols"

// storageState tracks the durable log. The log is compacted only if the snapshot is at or above the low watermark and
// no replay is running. The snapshot and the remaining records therefore always suffice for recovery.
type storageState struct {
	snapshotSlot    uint64 // slot of the shell's latest durable state
	viewRecordCount int    // view change and incarnation records logged since the last compaction
	// replaying is true while Orderer.recover replays the log.
	replaying bool
}

// logRecord appends m to the durable log, if logging is enabled. Messages sent afterwards wait until m is durable.
func (o *Orderer) logRecord(m protocols.WireMessage) {
	if o.cfg.Log {
		o.env.Log(m)
	}
}

// logBody logs a batch if it is not yet logged, so that it is durable before a vote or decision depends on it.
func (o *Orderer) logBody(s *slot, d protocols.Digest, batch []protocols.Request) {
	if s.markLogged(d) {
		o.logRecord(&BodyRecord{Seq: s.seq, Requests: batch})
	}
}

// compact replaces the durable log with a summary of the slots above h. The state at h, or a later one, must be
// durable.
func (o *Orderer) compact() {
	if o.cfg.Log && !o.storage.replaying { // during replay, a summary would omit the remaining records
		o.storage.viewRecordCount = 0
		o.env.Compact(o.logSummary())
	}
}

// maxViewRecords is the number of view change and incarnation records that triggers a log compaction.
const maxViewRecords = 32

// countViewRecord counts a view change or incarnation record and compacts the log at maxViewRecords. Snapshots compact
// the log only while requests are ordered, so view changes without progress would otherwise grow it without bound.
func (o *Orderer) countViewRecord() {
	o.storage.viewRecordCount++
	if o.storage.viewRecordCount < maxViewRecords && !o.failpoints.Hit(&pointCompactAtViewChange) || !o.cfg.Log {
		return
	}
	if o.storage.snapshotSlot < o.lowWatermark && o.executionLayer.Save(o.lowWatermark) {
		o.storage.snapshotSlot = o.lowWatermark
	}
	if o.storage.snapshotSlot >= o.lowWatermark {
		o.compact()
	}
}

// logSummary returns a record that can replace the durable log: the view and all slots above the stable checkpoint.
func (o *Orderer) logSummary() *Summary {
	m := &Summary{View: o.view, Active: o.active, VoteView: o.voteView, Stable: o.lowWatermark, StableDigest: o.stableDigest}
	if o.viewChange.newView != nil {
		m.NewView = []NewView{*o.viewChange.newView}
	}
	if o.viewChange.ownMessage != nil && !o.active {
		m.ViewChange = []ViewChange{*o.viewChange.ownMessage}
	}
	m.Learner = o.diskLoss
	for i := range o.peers.diskLoss {
		m.Lives = append(m.Lives, o.peers.diskLoss[i].incarnation)
	}
	o.log.each(o.lowWatermark, func(s *slot) {
		if s.hasPreparedEntry {
			m.Prepared = append(m.Prepared, s.preparedEntry)
		}
		m.PrePrepared = append(m.PrePrepared, s.prePreparedEntries...)
		for _, b := range s.bodies {
			m.Bodies = append(m.Bodies, Batch{Requests: b.batch})
		}
		if s.isDecided {
			m.Committed = append(m.Committed, Entry{Seq: s.seq, Digest: s.decidedDigest, View: s.decidedView})
		}
	})
	return m
}
