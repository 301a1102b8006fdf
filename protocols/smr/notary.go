// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/internal/consensus/certroute"
	"github.com/edgebft/edgebft/internal/consensus/vouch"
	"github.com/edgebft/edgebft/protocols"
)

// notary is the part of a replica that certifies blocks and states, and serves them to readers and backup clients.
// Replica and Notary build on it.
type notary struct {
	cfg        *protocols.Config
	opt        ReplicaOptions
	reconfig   *Changes // nil without reconfiguration
	epochEnded bool
	// blocksForNextEpoch shares its elements with End.Record, once the epoch has ended.
	blocksForNextEpoch []Block

	env            protocols.Env
	exec           *Executor
	transfer       Transfer
	budget         *budget.Budget // limits the bytes of states, blocks and cached replies sent to each peer
	lastSnapshotAt protocols.Time // when a snapshot was last taken on request

	certs                 certifier
	routing               voteRouting
	blocks                blockLog
	coalescedBlock        coalescedBlock
	noOps                 noOpRun
	unsignedReplayedVotes []*Certify // replayed blocks that certifyReplayedBlocks has yet to sign
	readerSnapshot        readerSnapshot
	challenges            vouch.Queue
	blockStreams          []blockStream   // indexed like Config.Readers
	backups               []backupSession // indexed like Config.Keepers; nil until the first request

	speculative bool
	// finalIndex is the number of requests that can no longer be rolled back. Only speculative protocols use it.
	finalIndex        uint64
	tentativeRequests []tentativeRequest // executed requests after finalIndex, in order
}

// tentativeRequest is an executed request that enters its block once it is final.
type tentativeRequest struct {
	request      *protocols.Request
	index        uint64
	executedAt   protocols.Time
	startsBlock  bool
	blockEndVote *Certify // unsigned CERTIFY if the request ends its block, otherwise nil
}

func newNotary(cfg *protocols.Config, opt ReplicaOptions) notary {
	certs := certifier{
		blockSize: opt.Block, quorum: protocols.WeakQuorum(cfg.F), maxCertificates: opt.Certificates, self: cfg.Self,
	}
	blocks := blockLog{
		blockSize: opt.Block, maxBlocks: certs.capacity() + int(certs.voteWindow()), disabled: len(cfg.Readers) == 0,
	}
	certs.retainedSpan = blocks.maxSpan()
	return notary{
		cfg: cfg, opt: opt, lastSnapshotAt: longAgo, certs: certs, blockStreams: make([]blockStream, len(cfg.Readers)),
		blocks: blocks, routing: newVoteRouting(cfg, opt.Block),
	}
}

// isPeer reports whether a node is another replica.
func (x *notary) isPeer(id protocols.NodeID) bool {
	return id.IsReplica() && int(id) < x.cfg.N && id != x.env.Self()
}

// finalizedRequestCount returns the number of executed requests that cannot be rolled back.
func (x *notary) finalizedRequestCount() uint64 {
	if x.speculative {
		return x.finalIndex
	}
	return x.exec.Executed()
}

// receive handles the messages for certificates, block readers and backup clients, and reports whether m was one of
// them.
func (x *notary) receive(from protocols.NodeID, m protocols.Message, v protocols.Verdicts) bool {
	switch m := m.(type) {
	case *FetchState:
		if x.cfg.Readers.Index(from) >= 0 {
			x.onReaderFetchState(from, m)
		} else if i := x.cfg.Keepers.Index(from); i >= 0 {
			x.onBackupFetchState(from, i, m)
		}
		return !from.IsReplica()
	case *Certify:
		x.onCertify(from, m, v.OK(0))
	case *certroute.Certificate:
		x.onCertificate(from, m, v.All())
	case *certroute.WantVotes:
		x.onWantVotes(from, m)
	case *FetchBlock:
		x.onFetchBlock(from, m)
	default:
		return false
	}
	return true
}

// releaseUndoAndSnapshots frees the undo records up to a stable checkpoint, unless readers need them. It also releases
// expired snapshots.
func (x *notary) releaseUndoAndSnapshots(index uint64) {
	x.exec.Release(x.releasableIndex(index))
	x.readerSnapshot.expire(x.env.Now(), x)
	x.expireBackups(x.env.Now())
}

// close releases all snapshots.
func (x *notary) close() {
	if x.exec != nil {
		x.exec.compaction.cancel()
		x.exec.CancelEnd()
	}
	x.readerSnapshot.snapshot.Release()
	x.readerSnapshot = readerSnapshot{}
	for i := range x.backups {
		x.backups[i].releaseSnapshot()
	}
}

func (x *notary) bounds(dst []protocols.Bound) []protocols.Bound {
	return append(dst,
		protocols.Bound{
			Quantity: "blocks with votes for a certificate", Value: uint64(len(x.certs.pendingVotes)),
			Max: 2*(x.certs.voteWindow()+x.certs.finalityLag) + x.certs.retainedSpan,
		},
		protocols.Bound{
			Quantity: "certificates", Value: uint64(len(x.certs.retainedCerts)),
			Max: uint64(x.certs.capacity() + x.maxSurplus()),
		},
		protocols.Bound{
			Quantity: "blocks for readers", Value: uint64(len(x.blocks.completeBlocks)),
			Max: uint64(x.blocks.maxBlocks + x.maxSurplus()),
		})
}
