// SPDX-License-Identifier: Apache-2.0

package abstract

import "github.com/edgebft/edgebft/protocols"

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
	if x.gone {
		x.late(r.Client)
		return true
	}
	if x.barrier.up || x.blank() && instance == 1 || x.adoption != nil && x.adoption.instance == instance {
		return false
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
	x.Enough(quota)
	if instance < x.number || x.stopped {
		x.work++
		x.noteWasted(r)
		if !x.recall(r.Key()) {
			x.sendAbort(r.Client, instance, false)
		}
		return true
	}
	d, again, done := x.Repeated(r)
	if again {
		x.Respond(&d, true)
	}
	if !done { // only fresh requests count
		x.place.fresh++
		requests := []*protocols.Request{r}
		x.logExecuted(requests)
		x.Respond(&x.execute(requests, x.verdictsOf(r, verify))[0], false)
		if x.exec.Ended() {
			x.end()
			return true
		}
		x.Enough(quota)
	}
	return true
}

// Enough ends a Backup instance that has committed its quota. A crash may have occurred between the last of these
// requests and the end.
func (x *Replica) Enough(quota func() uint64) {
	if !x.stopped && !x.gone && x.place.fresh >= quota() {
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
// replica abstains from the rest of that instance and recovers the history from the proof of the next one.
func (x *Replica) Lose(instance uint64) {
	if x.number == instance && x.stopped {
		return
	}
	if a := x.adoption; a != nil && a.instance <= instance { // its completion would reopen the instance
		x.abandon()
	}
	x.drain()
	x.number = instance
	x.leave(&StoppedRecord{StoppedInstance: x.ended(History{}, Overtaken)})
}
