// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"github.com/edgebft/edgebft/abstract/internal/proxy"
	"github.com/edgebft/edgebft/internal/contract/wrapper"
	"github.com/edgebft/edgebft/protocols"
)

// backupState is a replica's progress through the total order that all Backups share.
//
// Invariant: unloggedBatch is flushed before any other record of this package is logged, and before Receive or Timeout
// returns, so the log lists requests in execution order.
type backupState struct {
	cursor orderCursor
	// loggedPosition is the position in the total order that the latest ExecutedRecord covers. That record may still be
	// buffered.
	loggedPosition uint64
	unloggedBatch  unloggedRequests
	quota          func() uint64    // returns the current Backup's quota
	startedAt      protocols.Time   // when the latest Backup started at this replica
	lastHistory    committedHistory // the history of the last finished Backup
	peerAborts     []*Abort         // each replica's latest ABORT for a Backup that this replica has not finished

	unloggedBundleBytes int  // size of the bundles after loggedPosition
	limitsBundles       bool // see limitOrderLog
}

// orderCursor is a replica's position in the total order of the Backups. position counts all requests handled so far,
// and freshRequests counts those that the current instance executed, by quotaWeight.
type orderCursor struct{ position, freshRequests uint64 }

// maxUnloggedRequests bounds how far the total order may advance before the replica logs its position in it. Duplicates
// and stale requests advance the order without producing a log record. The bound is needed because a restarted replica
// resumes at the logged position, which the inner protocol must not have pruned yet.
const maxUnloggedRequests = 1024

// Ordered handles the request r that a Backup's total order delivers at position number. instance is the request's
// target, and init is the optional proof that starts it. All correct replicas receive the same requests in the same
// order. quota returns the number of fresh requests that the current instance commits. Ordered reports whether it
// handled the request; if not, retry after Instance.Resume.
func (x *Replica) Ordered(number uint64, r *protocols.Request, instance uint64, init []Abort, quota func() uint64) bool {
	return x.OrderedVerified(number, r, instance, init, quota, nil)
}

// OrderedVerified is like Ordered, but takes the signature verdicts of the inner protocol from verify. If verify is
// nil, the signatures are verified during execution.
func (x *Replica) OrderedVerified(
	number uint64, r *protocols.Request, instance uint64, init []Abort, quota func() uint64, verify protocols.Verify,
) bool {
	x.backup.quota = quota
	submitter, command := proxy.Replica(r.Client)
	if x.epoch.ended {
		if !command {
			x.epoch.deferClient(r.Client)
		}
		return true
	}
	if x.barrier.polling || x.epoch.awaitsInitialState() && instance == 1 ||
		x.catchUp.adoption != nil && x.catchUp.adoption.instance == instance ||
		x.missedBackupRequests() && instance <= x.current.number {
		return false
	}
	if x.backup.cursor.position >= x.backup.loggedPosition+maxUnloggedRequests ||
		x.backup.unloggedBundleBytes >= maxUnloggedBundleBytes {
		x.logExecuted(nil)
	}
	x.backup.unloggedBundleBytes += wrapper.BundleSize(r.Op)
	if instance == 0 || !x.kindOf(instance).Final {
		x.backup.cursor.position = number
		return true
	}
	if instance > x.current.number && len(init) > 0 && init[0].Next == instance {
		x.backup.cursor.position = number - 1 // the request counts as handled only after the instance has started
		x.initInstance(init)
		if x.catchUp.adoption != nil && x.catchUp.adoption.instance == instance {
			return false
		}
	}
	x.backup.cursor.position = number
	if instance > x.current.number { // requests are ignored until a valid proof starts their instance
		return true
	}
	if command {
		if instance == x.current.number && !x.current.stopped && x.adaptive() && int(submitter) < x.cfg.N {
			x.onCommand(submitter, r)
		}
		return true
	}
	x.Enough(quota)
	if instance < x.current.number || x.current.stopped {
		x.load.handledRequests++
		x.load.recordStale(r, x.env.Now())
		if !x.resendCommittedReply(r.Key()) {
			x.sendAbort(r.Client, instance, false)
		}
		return true
	}
	if _, cached, _ := x.exec.Lookup(r.Key()); cached && x.adaptive() {
		// The request is a duplicate. Report the current end of the history as its position, because all replicas agree
		// on that. The position of its first execution is unknown to a replica that has restarted or joined since.
		x.current.lastExecuted[r.Client] = replyPosition{r.Timestamp, x.history.len(), x.History()}
	}
	d, again, done := x.Repeated(r)
	if again {
		x.Respond(&d, true)
	}
	if !done { // only fresh requests count towards the quota
		x.backup.cursor.freshRequests += x.quotaWeight(r.Op)
		continuesBatch := x.continuesOrderedBatch(number)
		x.logOrdered(r)
		verdicts := x.verdictsOf(r, verify)
		x.Respond(&x.execute(x.itemsOf([]*protocols.Request{r}, continuesBatch), verdicts)[0], false)
		if x.exec.Ended() {
			x.endEpoch()
			return true
		}
		if x.adaptive() {
			x.voteToEndBackup(r.Client)
		}
		x.Enough(quota)
	}
	return true
}

// unloggedRequests buffers the requests that an adaptive Backup has executed in the current handler.
type unloggedRequests struct {
	requests []protocols.Request
	bytes    int
}

// logOrdered logs a request of a Backup. The inner protocol has made it durable, and delivers it again after a crash,
// so an adaptive Backup logs lazily, with one record per batch.
func (x *Replica) logOrdered(r *protocols.Request) {
	if !x.adaptive() {
		x.logExecuted([]*protocols.Request{r})
		return
	}
	u := &x.backup.unloggedBatch
	u.requests, u.bytes, x.backup.loggedPosition = append(u.requests, *r), u.bytes+len(r.Op), x.backup.cursor.position
	x.backup.unloggedBundleBytes = 0
	if len(u.requests) == maxPendingRequests || u.bytes >= protocols.MaxOperation {
		x.flushOrdered()
	}
}

// flushOrdered logs the buffered requests of a Backup. It must be called before any other record is logged.
func (x *Replica) flushOrdered() {
	if len(x.backup.unloggedBatch.requests) > 0 && x.opt.logEnabled {
		x.env.LogLazily(&ExecutedRecord{
			Instance: x.current.number, Requests: x.backup.unloggedBatch.requests, Ordered: x.backup.loggedPosition,
		})
	}
	x.backup.unloggedBatch = unloggedRequests{}
}

// onCommand handles an ordered command for the running Backup.
func (x *Replica) onCommand(from protocols.NodeID, r *protocols.Request) {
	switch r.Timestamp {
	case commandEnd:
		x.onEndCommand(r.Op)
	case commandSync:
		x.onSyncCommand(from)
	}
}

// Enough stops a Backup that has committed its quota. Call it after a restart too, because the replica may have crashed
// between the last request and the stop.
func (x *Replica) Enough(quota func() uint64) {
	if !x.adaptive() && !x.current.stopped && !x.epoch.ended && x.backup.cursor.freshRequests >= quota() {
		x.Stop(Complete)
	}
}

// Place returns the position of the last request that Ordered handled.
func (x *Replica) Place() uint64 { return x.backup.cursor.position }

// Begins reports whether instance is a Backup and proof is a valid proof that starts it.
func (x *Replica) Begins(instance uint64, proof []Abort) bool {
	if instance == 0 || !x.kindOf(instance).Final || len(proof) == 0 || proof[0].Next != instance {
		return false
	}
	_, err := x.verifyProof(proof)
	return err == nil
}

// Lose records that this replica has missed requests of a Backup instance and cannot reconstruct its history. The
// replica abstains from the rest of that instance and recovers the history from the proof of the next one. With
// adaptive switching it fetches the history of the running instance instead.
func (x *Replica) Lose(instance uint64) {
	if instance == 0 || !x.kindOf(instance).Final || x.current.number == instance && x.current.stopped {
		return
	}
	// Cancel the adoption of an init history, because completing it would reopen the instance that is stopped here.
	if a := x.catchUp.adoption; a != nil && a.instance <= instance {
		x.cancelAdoption()
	}
	x.drainPipeline()
	x.current.number = instance
	x.recordStop(&StoppedRecord{StoppedInstance: x.abortContents(History{}, Overtaken)})
}
