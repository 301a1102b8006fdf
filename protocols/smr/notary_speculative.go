// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/internal/consensus/certroute"
	"github.com/edgebft/edgebft/internal/consensus/vouch"
	"github.com/edgebft/edgebft/protocols"
)

// Notary gives a speculative protocol the certificates, readers and backups that Replica has. The protocol changes its
// state only through the Notary, reports which requests are final, and calls Flush at the end of every handler. The
// Notary records each block when it is executed, and signs it when it is final.
//
// Memory: one entry for each request that the executor can roll back, and maxPendingConfirms CONFIRMs for each replica.
// A forwarder holds certroute.MaxQueuedConfirms more.
type Notary struct {
	notary
	protocol    Speculation
	confirms    confirmations
	forwarding  confirmForwarding
	stableIndex uint64 // the number of requests in the last released or restored state
	replaying   bool   // true until the first Flush
	// replayedIndex is the number of requests that were executed at the end of the replay, and not rolled back since.
	replayedIndex uint64
	// loggedBlocks holds the blocks that were logged with a state, until Restore installs that state. Its field Applied
	// is 0 if that is the initial state of an epoch.
	loggedBlocks *BlocksRecord
}

// maxFinalityLag is how far apart two replicas may be, in finalized requests, and still accept each other's CERTIFY.
const maxFinalityLag = 8192

// NotaryOptions returns the options that a protocol with a Notary must declare.
func NotaryOptions() []protocols.Option {
	return []protocols.Option{
		{
			Name: "block", Kind: protocols.OptionInt, Min: 0, Max: 1 << 30,
			Doc: "final requests per certified block; 0 certifies states only for backups",
		},
		{
			Name: "certificates", Kind: protocols.OptionInt, Default: CertificatesKept, Min: CertificatesKept,
			Max: 16384, Doc: "certificates, and blocks for readers, that a replica retains",
		},
		{
			Name: certroute.ForwarderOption, Kind: protocols.OptionInt, Max: protocols.MaxReplicas,
			Doc: "minimum number of witnesses whose CONFIRMs go through a forwarder, 0 for never; derived from the topology",
		},
	}
}

// StateBlock returns the block size to pass to NewExecutor and Revive, given the configured one. It returns 0 (no
// blocks) for a speculative protocol with block size 1. Such blocks thus leave the encoding of the state unchanged, so
// a running cluster can enable them.
func StateBlock(block uint64, speculative bool) uint64 {
	if speculative && block == 1 {
		return 0
	}
	return block
}

// NewNotary returns a notary whose executor is at genesis and keeps one reply per client. changes may be nil. records
// are the replica's own log records, which it replays before the first Flush.
func NewNotary(env protocols.Env, cfg *protocols.Config, changes *Changes, records []protocols.Record, s Speculation) *Notary {
	opt := ReplicaOptions{
		TransferTimeout: 2 * s.Resend, Block: uint64(cfg.Options.Int("block")),
		Certificates: cfg.Options.Int("certificates"),
	}
	n := &Notary{notary: newNotary(cfg, opt), protocol: s, replaying: true}
	n.forwarding = newConfirmForwarding(cfg, opt.Block)
	n.env, n.reconfig, n.speculative, n.certs.finalityLag = env, changes, true, maxFinalityLag/max(opt.Block, 1)
	n.transfer, n.budget = Transfer{env: env}, budget.New(env, cfg.N, opt.TransferTimeout)
	n.exec = NewExecutor(env, cfg.NewApplication, 1, true, StateBlock(opt.Block, true))
	n.exec.size.onSize = cfg.OnStateSize
	n.exec.ReportState(cfg.OnStateChange)
	n.exec.onIncarnation = cfg.OnIncarnation
	n.exec.journal = cfg.Journal
	if changes != nil {
		n.exec.Follow(changes)
	}
	for _, r := range records {
		switch m := r.Message.(type) {
		case *BlocksRecord:
			n.loggedBlocks = m
		case *StateRecord:
			n.loggedBlocks = &BlocksRecord{Blocks: m.Blocks}
		case *StoredState:
			n.loggedBlocks = &BlocksRecord{Blocks: m.Blocks}
		}
	}
	return n
}

// Executor returns the executor, for reads and snapshots.
func (n *Notary) Executor() *Executor { return n.exec }

// Inherit loads the backup from which the cluster was restored. Call it if the log contains no state. It does nothing
// if there is no such backup, or after the first epoch. If loading fails, it emits EventUnfit and returns false.
func (n *Notary) Inherit() bool {
	if n.cfg.Inherited == nil || n.reconfig != nil && n.reconfig.Epoch > 0 {
		return true
	}
	if !n.loadInheritedState() {
		return false
	}
	n.finalIndex = n.exec.Executed()
	n.env.Emit(protocols.Event{Kind: protocols.EventTransfer, Index: n.finalIndex})
	n.env.Emit(protocols.Event{Kind: protocols.EventFinal, Index: n.finalIndex, Root: true, Digest: n.exec.app.Root()})
	return true
}

// Apply calls Executor.Apply and adds the request to its block.
func (n *Notary) Apply(r *protocols.Request, known *Prechecked) Result {
	n.endBlockIfFull(r, n.replaying)
	result := n.exec.Apply(r, known)
	if !result.Duplicate {
		n.extendBlock(r, n.replaying)
	}
	return result
}

// EndBatch ends a batch of requests, which may form one block. All replicas must end batches at the same requests, and
// no checkpoint may divide a batch. A rollback that divides a batch must be followed by ReopenBatch.
func (n *Notary) EndBatch() { n.endCoalescedBlock(n.replaying) }

// NeedsBatches reports whether the latest requests, none of which is final yet, come from so many different clients that
// they would half fill a coalesced block. It is false without readers, and if the application does not coalesce blocks.
func (n *Notary) NeedsBatches() bool {
	first := len(n.tentativeRequests) - maxCoalescedRequests/2
	if app, ok := n.exec.Application().(coalescingApp); first < 0 || n.blocks.disabled || !ok || !app.CoalescesBlocks() {
		return false
	}
	latest := n.tentativeRequests[first:]
	for i, t := range latest {
		if slices.ContainsFunc(latest[:i], func(u tentativeRequest) bool { return u.request.Client == t.request.Client }) {
			return false
		}
	}
	return true
}

// ReopenBatch makes the executed requests after index the current batch again, as if it had never had later requests or
// an end. These requests must be the beginning of one batch, and must not be final.
func (n *Notary) ReopenBatch(index uint64) {
	first := len(n.tentativeRequests) - 1
	for first >= 0 && !n.tentativeRequests[first].startsBlock {
		first--
	}
	if n.opt.Block != 1 || first < 0 || n.tentativeRequests[first].index <= index {
		return
	}
	n.coalescedBlock, n.tentativeRequests[len(n.tentativeRequests)-1].blockEndVote = coalescedBlock{}, nil
	for _, t := range n.tentativeRequests[first:] {
		n.coalescedBlock.add(n.env.Auth(), t.request)
	}
	n.endBlockIfComplete(n.replaying)
}

// Rollback calls Executor.Rollback and discards the tentative blocks above index.
func (n *Notary) Rollback(index uint64) error {
	n.EndBatch()
	if err := n.exec.Rollback(index); err != nil {
		return err
	}
	n.tentativeRequests = slices.DeleteFunc(n.tentativeRequests, func(t tentativeRequest) bool { return t.index > index })
	n.replayedIndex = min(n.replayedIndex, index)
	n.finalIndex = min(n.finalIndex, index) // final requests are rolled back only if the fault model is violated
	return nil
}

// Restore installs a final state like Executor.RestoreFrom. It also accepts a logged result of SnapshotForLog.
func (n *Notary) Restore(s *State, want protocols.Digest) error {
	n.EndBatch()
	if err := n.exec.restoreLogged(s, want); err != nil {
		return err
	}
	n.tentativeRequests, n.finalIndex, n.noOps = nil, n.exec.Executed(), noOpRun{}
	n.stableIndex = n.finalIndex
	if l := n.loggedBlocks; l != nil && (l.Applied == 0 || l.Applied == n.finalIndex) {
		n.loggedBlocks = nil
		n.restoreBlocks(l.Blocks)
	}
	return nil
}

// Final reports that no correct replica will roll back the first index requests that this replica has executed.
func (n *Notary) Final(index uint64) {
	if index <= n.finalIndex {
		return
	}
	n.confirms.lastProgressAt = n.env.Now()
	for len(n.tentativeRequests) > 0 && n.tentativeRequests[0].index <= index {
		t := n.tentativeRequests[0]
		n.tentativeRequests[0], n.tentativeRequests, n.finalIndex = tentativeRequest{}, n.tentativeRequests[1:], t.index
		n.blocks.appendRequest(t.request, t.index, t.startsBlock)
		if t.blockEndVote != nil {
			n.certifyBlock(t.blockEndVote, n.replaying)
		}
	}
	n.finalIndex = index
	n.signDueBackups()
}

// Release is Final followed by Executor.Release.
func (n *Notary) Release(index uint64) {
	n.Final(index)
	n.stableIndex = index
	n.releaseUndoAndSnapshots(index)
}

// SnapshotDue reports whether the protocol should call SnapshotForLog, given the number of requests since it last
// compacted its log. interval is the minimum of that number; a large state requires more.
func (n *Notary) SnapshotDue(requests, interval uint64) bool {
	return requests >= interval && n.exec.compaction.state != nil || n.exec.snapshotDue(requests, interval)
}

// SnapshotForLog returns the state of the stable checkpoint that has this digest after index requests. It returns nil
// while a large state is written in the background; call it again at the following stable checkpoints. The caller must
// log and release the result. Only Restore can read it, so it must not be sent to peers.
func (n *Notary) SnapshotForLog(index uint64, digest protocols.Digest) (*State, error) {
	if n.exec.compaction.state == nil {
		s, err := n.exec.SnapshotTo(n.env, index)
		if err != nil {
			return nil, err
		}
		n.exec.compaction.begin(s, index)
	}
	return n.exec.finishSnapshot(index, digest)
}

// Compacted must be called after the protocol has compacted its log up to the state after index requests. It logs the
// blocks that readers still need.
func (n *Notary) Compacted(index uint64) {
	n.exec.compacted(index)
	if blocks := newestBlocks(n.blocksUpTo(index, true)); len(blocks) > 0 {
		n.env.Log(&BlocksRecord{Applied: index, Blocks: blocks})
	}
}

// EndEpoch calls Changes.Ended with the current state, which must be final.
func (n *Notary) EndEpoch() {
	n.Final(n.exec.Executed())
	n.endEpoch()
}

// Receive handles CONFIRM and the messages for certificates, block readers and backup clients. It reports whether m was
// one of them.
func (n *Notary) Receive(from protocols.NodeID, m protocols.Message, v protocols.Verdicts) bool {
	switch m := m.(type) {
	case *Confirm:
		n.onConfirm(from, m)
	case *certroute.ConfirmVector:
		if v.OK(0) && n.isPeer(from) {
			n.queueConfirm(from, m)
		}
	case *certroute.ForwardedConfirms:
		n.onForwardedConfirms(from, m, v)
	case *vouch.Challenge:
		n.onChallenge(from, m)
	default:
		return n.receive(from, m, v)
	}
	return true
}

// Close releases the snapshots that are retained for block readers and backup clients.
func (n *Notary) Close() { n.close() }

// Bounds implements protocols.Bounded.
func (n *Notary) Bounds(dst []protocols.Bound) []protocols.Bound {
	return append(n.bounds(dst), protocols.Bound{
		Quantity: "requests that wait for their block", Value: uint64(len(n.tentativeRequests)), Max: uint64(len(n.exec.undo)),
	})
}
