// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// finalityRule returns the callbacks that the block certifier (smr.Notary) uses to determine when a fast instance's
// history is final; see decision 22 in doc.go.
func (x *Replica) finalityRule() smr.Speculation {
	return smr.Speculation{
		Term: func() (uint64, protocols.Group, uint64) {
			if x.Stopped() || x.isBarredFrom(x.current.number) || x.inBackup() {
				return x.current.number, nil, 0
			}
			return x.current.number, x.cfg.Replicas, x.history.len()
		},
		At: func(position uint64) (protocols.Digest, uint64, bool) {
			if position < x.history.start() || x.history.splitsBatch(position) {
				return protocols.Digest{}, 0, false
			}
			history, index := x.history.digestAndCountAt(position)
			return history, index, true
		},
		Barrier: x.vouchBarrier,
		OnStall: func() { x.Stop(Panicked) },
		Resend:  x.opt.resendInterval, Timeout: x.opt.maxClientTimeout,
	}
}

// markExecutedFinal marks all executed requests as final.
func (x *Replica) markExecutedFinal() {
	x.env.Emit(protocols.Event{Kind: protocols.EventFinal, Index: x.exec.Executed()})
	x.notary.Final(x.exec.Executed())
}

// vouchBarrier is smr.Speculation.Barrier. A client can accept a request that this replica has only forwarded in Chain,
// or voted for in a Backup.
func (x *Replica) vouchBarrier() func() bool {
	var last *pendingBatch
	if n := len(x.pipeline.batches); n > 0 {
		last = x.pipeline.batches[n-1]
	}
	ordered := func() bool { return true }
	if x.backupKindIndex >= 0 {
		if b, ok := x.instances[x.backupKindIndex].(interface{ Barrier() func() bool }); ok {
			ordered = b.Barrier()
		}
	}
	return func() bool {
		return !slices.Contains(x.pipeline.batches, last) && ordered() &&
			x.catchUp.adoption == nil && !x.missedBackupRequests()
	}
}
