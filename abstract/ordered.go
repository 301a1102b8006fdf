// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"github.com/edgebft/edgebft/abstract/internal/proxy"
	"github.com/edgebft/edgebft/protocols"
)

// maxUnlogged bounds the ordered requests without effect between two log records. A restarted replica resumes at the
// logged position, which the inner protocol must still have.
const maxUnlogged = 1024

// Ordered handles the request r that a Backup's total order delivers at position place, with its target instance and
// optionally the proof that starts that instance. All correct replicas receive the same requests in the same order.
// quota is the number of fresh requests that the current instance commits. Ordered reports whether it handled the
// request; if not, retry after Instance.Resume.
func (x *Replica) Ordered(number uint64, r *protocols.Request, instance uint64, init []Abort, quota func() uint64) bool {
	return x.OrderedVerified(number, r, instance, init, quota, nil)
}

// OrderedVerified is Ordered for a request whose signatures the inner protocol has verified ahead: verify returns its
// verdicts. With nil they are verified during execution.
func (x *Replica) OrderedVerified(
	number uint64, r *protocols.Request, instance uint64, init []Abort, quota func() uint64, verify protocols.Verify,
) bool {
	x.quota = quota
	submitter, command := proxy.Replica(r.Client)
	if x.gone {
		if !command {
			x.late(r.Client)
		}
		return true
	}
	if x.barrier.up || x.blank() && instance == 1 || x.adoption != nil && x.adoption.instance == instance ||
		x.lost() && instance <= x.number {
		return false
	}
	if x.place.ordered >= x.placeLogged+maxUnlogged {
		x.logExecuted(nil)
	}
	if instance == 0 || !x.kindOf(instance).Final {
		x.place.ordered = number
		return true
	}
	if instance > x.number && len(init) > 0 && init[0].Next == instance {
		x.place.ordered = number - 1 // until what follows from the request is done, too
		x.open(init)
		if x.adoption != nil && x.adoption.instance == instance {
			return false
		}
	}
	x.place.ordered = number
	if instance > x.number { // nothing counts before the first init history
		return true
	}
	if command {
		if instance == x.number && !x.stopped && x.adaptive() && int(submitter) < x.cfg.N {
			x.onCommand(submitter, r)
		}
		return true
	}
	x.Enough(quota)
	if instance < x.number || x.stopped {
		x.work++
		x.noteWasted(r)
		if !x.recall(r.Key()) {
			x.sendAbort(r.Client, instance, false)
		}
		return true
	}
	if _, cached, _ := x.exec.Lookup(r.Key()); cached && x.adaptive() {
		// A replica that restarted or joined later does not know the request's position. All know the current one.
		x.answers[r.Client] = answer{r.Timestamp, x.lh.len(), x.History()}
	}
	d, again, done := x.Repeated(r)
	if again {
		x.Respond(&d, true)
	}
	if !done { // only fresh requests count
		x.place.fresh++
		requests := []*protocols.Request{r}
		x.logOrdered(r)
		x.Respond(&x.execute(requests, x.verdictsOf(r, verify))[0], false)
		if x.exec.Ended() {
			x.end()
			return true
		}
		if x.adaptive() {
			x.vote(r.Client)
		}
		x.Enough(quota)
	}
	return true
}

// unlogged holds the requests that an adaptive Backup has executed in the current handler.
type unlogged struct {
	requests []protocols.Request
	bytes    int
}

// logOrdered logs a request of a Backup. The inner protocol has made it durable, and delivers it again after a crash, so
// an adaptive Backup logs lazily, and a whole batch in one record.
func (x *Replica) logOrdered(r *protocols.Request) {
	if !x.adaptive() || !x.opt.log {
		x.logExecuted([]*protocols.Request{r})
		return
	}
	u := &x.unlogged
	u.requests, u.bytes, x.placeLogged = append(u.requests, *r), u.bytes+len(r.Op), x.place.ordered
	if len(u.requests) == maxPending || u.bytes >= protocols.MaxOperation {
		x.flushOrdered()
	}
}

// flushOrdered must be called before any other record is logged.
func (x *Replica) flushOrdered() {
	if len(x.unlogged.requests) > 0 {
		x.env.LogLazily(&ExecutedRecord{Instance: x.number, Requests: x.unlogged.requests, Ordered: x.placeLogged})
		x.unlogged = unlogged{}
	}
}

// onCommand handles an ordered command for the running Backup.
func (x *Replica) onCommand(from protocols.NodeID, r *protocols.Request) {
	switch r.Timestamp {
	case commandEnd:
		x.onEnd(r.Op)
	case commandSync:
		x.onSync(from)
	}
}

// Enough ends a Backup instance that has committed its quota. A crash may have occurred between the last of these
// requests and the end.
func (x *Replica) Enough(quota func() uint64) {
	if !x.adaptive() && !x.stopped && !x.gone && x.place.fresh >= quota() {
		x.Stop(Complete)
	}
}

// Place returns the position of the last request that Ordered handled.
func (x *Replica) Place() uint64 { return x.place.ordered }

// Begins reports whether a proof begins an instance of this kind.
func (x *Replica) Begins(instance uint64, proof []Abort) bool {
	if instance == 0 || !x.kindOf(instance).Final || len(proof) == 0 || proof[0].Next != instance {
		return false
	}
	_, err := x.proofs.check(x.env.Auth(), x.env.Path(), proof, x.cfg.N, x.cfg.F)
	return err == nil
}

// Lose records that this replica has missed requests of a Backup instance and cannot reconstruct its history. The
// replica abstains from the rest of that instance and recovers the history from the proof of the next one. With adaptive
// switching it fetches the history of the running instance instead.
func (x *Replica) Lose(instance uint64) {
	if instance == 0 || !x.kindOf(instance).Final || x.number == instance && x.stopped {
		return
	}
	if a := x.adoption; a != nil && a.instance <= instance { // its completion would reopen the instance
		x.abandon()
	}
	x.drain()
	x.number = instance
	x.leave(&StoppedRecord{StoppedInstance: x.ended(History{}, Overtaken)})
}
