// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/protocols"
)

// notary is the part of a replica that certifies blocks and states, and serves them to readers and backup clients.
// Replica and Notary build on it.
type notary struct {
	cfg     *protocols.Config
	opt     ReplicaOptions
	changes *Changes // nil without reconfiguration
	over    bool     // the epoch has ended

	env      protocols.Env
	exec     *Executor
	transfer Transfer
	budget   *budget.Budget // for states, blocks and cached replies
	made     protocols.Time // when a snapshot was last made on request

	certs      certifier
	blocks     blockLog
	coalesced  coalesced
	noOps      noOps
	replayed   []*Certify // blocks of the log that are not signed yet: see certifyReplayed
	forReaders readerState
	streams    []stream  // by reader
	copies     []copying // by keeper; nil before one has asked

	speculative bool
	finalIndex  uint64      // if speculative
	tentative   []tentative // above finalIndex, ascending
}

// tentative is an executed request that enters its block once it is final.
type tentative struct {
	request *protocols.Request
	index   uint64
	at      protocols.Time // of its execution
	first   bool           // of its block
	ends    *Certify       // unsigned; nil if the block continues
}

func newNotary(cfg *protocols.Config, opt ReplicaOptions) notary {
	certs := certifier{every: opt.Block, need: protocols.WeakQuorum(cfg.F), most: opt.Certificates, self: cfg.Self}
	return notary{
		cfg: cfg, opt: opt, made: longAgo, certs: certs, streams: make([]stream, len(cfg.Readers)),
		blocks: blockLog{every: opt.Block, most: certs.limit() + int(certs.span()), off: len(cfg.Readers) == 0},
	}
}

// final returns the number of executed requests that cannot be rolled back.
func (x *notary) final() uint64 {
	if x.speculative {
		return x.finalIndex
	}
	return x.exec.Executed()
}

// receive handles a message if it is for the notary, and reports whether it was.
func (x *notary) receive(from protocols.NodeID, m protocols.Message, v protocols.Verdicts) bool {
	switch m := m.(type) {
	case *FetchState:
		if x.cfg.Readers.Index(from) >= 0 {
			x.onReaderFetchState(from, m)
		} else if i := x.cfg.Keepers.Index(from); i >= 0 {
			x.onKeeperFetchState(from, i, m)
		}
		return !from.IsReplica()
	case *Certify:
		x.onCertify(from, m, v.OK(0))
	case *FetchBlock:
		x.onFetchBlock(from, m)
	default:
		return false
	}
	return true
}

// release frees the undo records up to a stable checkpoint, unless readers need them, and unused snapshots.
func (x *notary) release(index uint64) {
	x.exec.Release(x.released(index))
	x.forReaders.forget(x.env.Now(), x)
	x.forgetCopies(x.env.Now())
}

// close releases all snapshots.
func (x *notary) close() {
	x.forReaders.snapshot.Release()
	x.forReaders = readerState{}
	for i := range x.copies {
		x.copies[i].drop()
	}
}

func (x *notary) bounds(dst []protocols.Bound) []protocols.Bound {
	return append(dst,
		protocols.Bound{Quantity: "blocks with votes for a certificate", Value: uint64(len(x.certs.pending)), Max: 2 * (x.certs.span() + x.certs.lag)},
		protocols.Bound{Quantity: "certificates", Value: uint64(len(x.certs.kept)), Max: uint64(x.certs.limit())},
		protocols.Bound{Quantity: "blocks for readers", Value: uint64(len(x.blocks.kept)), Max: uint64(x.blocks.most)})
}
