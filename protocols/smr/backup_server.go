// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/protocols"
)

// This file serves backup clients, called keepers (protocols.Config.Keepers), which may copy the whole state at any
// time. Block certificates are too rare for that: in a quiet cluster, days may pass between two that cover the whole
// state. Replicas therefore sign on demand. Special values of FetchState.Chunk select the operation:
//
//	Message and Chunk               Meaning
//	FETCH-STATE, opSignState        sign the state after Slot requests, or the current state if that is later
//	FETCH-STATE, opSignAndSnapshot  sign that state and keep a snapshot of it
//	CERTIFY                         the response; Block is zero, since the state need not be at a block boundary
//	FETCH-STATE, chunk number       send chunks of the snapshot
//	FETCH-STATE, opReleaseSnapshot  release the snapshot
//
// A replica signs a state once it is final. A stalled cluster may have no final state that f+1 replicas share, or none
// that includes all acknowledged requests. With opSignTentative and opSignAndSnapshotTentative, a replica therefore
// rebuilds the state after Slot requests if it can, and does not wait for finality. A speculative replica omits the
// root from such a CERTIFY, so that a reader cannot accept it as proof. The mechanism costs nothing while no backup
// runs.
const (
	opSignState = 1<<32 - 1 - iota
	opSignAndSnapshot
	opReleaseSnapshot
	opSignTentative
	opSignAndSnapshotTentative
)

// maxBackupSignatures is the maximum number of states that a replica signs for one backup client per TransferTimeout.
// Each signature costs about as much as a request.
const maxBackupSignatures = 16

// backupRetention is how long a snapshot is kept after its backup client's last request. It is long because one
// response may take minutes on a slow link.
const backupRetention = 5 * time.Minute

// backupSession is a replica's state for one backup client.
type backupSession struct {
	position uint64 // position of the state to sign; 0 if no request is pending
	// keepSnapshot is true if the client also requested a snapshot of the signed state.
	keepSnapshot         bool
	allowTentative       bool
	signCount            int // signing requests since rateLimitWindowStart
	rateLimitWindowStart protocols.Time
	requestedAt          protocols.Time // when position was set

	// The retained snapshot, and the time of the last request for it.
	snapshotPosition uint64
	digest           protocols.Digest
	snapshot         *State
	lastFetchAt      protocols.Time
}

// onBackupFetchState handles FETCH-STATE from the backup client at index i of Config.Keepers.
func (x *notary) onBackupFetchState(from protocols.NodeID, i int, m *FetchState) {
	if x.backups == nil {
		x.backups = make([]backupSession, len(x.cfg.Keepers))
	}
	c, now := &x.backups[i], x.env.Now()
	switch m.Chunk {
	case opSignState, opSignAndSnapshot, opSignTentative, opSignAndSnapshotTentative:
		if now.Sub(c.rateLimitWindowStart) > x.opt.TransferTimeout {
			c.rateLimitWindowStart, c.signCount = now, 0
		}
		c.signCount++
		if c.signCount > maxBackupSignatures {
			return
		}
		c.keepSnapshot, c.allowTentative = m.Chunk == opSignAndSnapshot ||
			m.Chunk == opSignAndSnapshotTentative, m.Chunk == opSignTentative || m.Chunk == opSignAndSnapshotTentative
		c.position = max(m.Slot, x.exec.Executed())
		if c.allowTentative && m.Slot > 0 && x.exec.canRewindTo(m.Slot) {
			c.position = m.Slot
		}
		c.requestedAt = now
		x.signDueBackups()
	case opReleaseSnapshot:
		c.releaseSnapshot()
	default:
		if c.snapshot == nil || m.Slot != c.snapshotPosition {
			return
		}
		offer := budget.Snapshot[*State]{Slot: c.snapshotPosition, Digest: c.digest, State: c.snapshot}
		allowed, err := offer.Serve(x.budget, &x.transfer, from, m.Chunk)
		if allowed {
			c.lastFetchAt = now
		}
		if err != nil {
			c.releaseSnapshot()
		}
	}
}

// signDueBackups signs each state that a backup client has requested, once that state is executed and final.
func (x *notary) signDueBackups() {
	for i := range x.backups {
		c, limit := &x.backups[i], x.finalizedRequestCount()
		if c.allowTentative {
			limit = x.exec.Executed()
		}
		if c.position == 0 || c.position > limit || x.lacksState() || x.epochEnded {
			continue
		}
		at := c.position
		c.position = 0
		if !x.exec.canRewindTo(at) {
			// A state transfer has skipped the requested position, so sign the latest eligible state instead.
			at = limit
		}
		if err := x.exec.withStateAt(at, func() { x.signBackup(i) }); err != nil {
			x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Index: at, Note: err.Error()})
		}
	}
}

// signBackup signs the current state for backup client i. If a requested snapshot cannot be taken, State is zero in the
// answer, so that the client tries another replica.
func (x *notary) signBackup(i int) {
	c, m := &x.backups[i], &Certify{Applied: x.exec.Executed()}
	m.State, m.Root = x.exec.Digest()
	if c.allowTentative && x.speculative {
		m.Root = protocols.Digest{}
	}
	if c.keepSnapshot && !x.snapshotForBackup(c, m) {
		m.State = protocols.Digest{}
	}
	auth := x.env.Auth()
	m.Signature = auth.Sign(TagCertify, m.Digest(auth))
	x.env.Send(x.cfg.Keepers[i], m)
}

func (x *notary) snapshotForBackup(c *backupSession, m *Certify) bool {
	now := x.env.Now()
	if c.snapshot != nil && c.digest == m.State {
		c.lastFetchAt = now
		return true
	}
	if now.Sub(x.lastSnapshotAt) < minTimeoutsBetweenSnapshots*x.opt.TransferTimeout {
		return false
	}
	x.lastSnapshotAt = now
	snapshot, err := x.exec.snapshot(x.env)
	if err != nil {
		x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Index: m.Applied, Note: err.Error()})
		return false
	}
	c.releaseSnapshot()
	c.snapshotPosition, c.digest, c.snapshot, c.lastFetchAt = m.Applied, m.State, snapshot, now
	return true
}

func (c *backupSession) releaseSnapshot() {
	c.snapshot.Release()
	c.snapshot = nil
}

// expireBackups releases the snapshots that have not been requested for backupRetention, since their clients may have
// stopped.
func (x *notary) expireBackups(now protocols.Time) {
	for i := range x.backups {
		if c := &x.backups[i]; c.snapshot != nil && now.Sub(c.lastFetchAt) > backupRetention {
			c.releaseSnapshot()
		}
	}
}
