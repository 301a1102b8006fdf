// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"maps"
	"math/bits"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// ending is the history that the last Backup ended with. All correct replicas have the same
// one, and every later history begins with it. So a request in it is committed by f+1 equal
// answers, in whatever instance its client asks for it.
type ending struct {
	instance, length uint64 // of the Backup, and requests in its history
	history          protocols.Digest
	index            uint64 // requests executed by then
}

// recall answers the client of a request that a Backup has settled, and reports whether there
// is such an answer. A client may have been too late for the Backup itself: with small quotas
// it may be so each time, and all instances in between may fail it.
func (x *Replica) recall(k protocols.RequestKey) bool {
	reply, cached, _ := x.exec.Lookup(k)
	if at := x.exec.ExecutedAt(k); !cached || at == 0 || at > x.ending.index {
		return false
	}
	if x.budget.AllowReply(k, reply) {
		x.env.Send(k.Client, &Resp{Instance: x.ending.instance, Timestamp: k.Timestamp, Position: x.ending.length, History: x.ending.history, Result: reply})
	}
	return true
}

// follows notes that the present instance began with the end of a Backup, if it did.
func (x *Replica) follows() {
	if len(x.proof) > 0 && x.kindOf(x.proof[0].Instance).Final {
		x.ending = ending{x.proof[0].Instance, x.begun, x.initDigest, x.initIndex}
	}
}

// openPanic is a request whose client has panicked.
type openPanic struct {
	instance, timestamp uint64
	since               protocols.Time // its first PANIC for the instance
	until               protocols.Time // the client is gone if it has not panicked again by then
}

// notePanic notes that a client panicked, and reports whether it is for the first time. A full table takes no further
// clients, whose entry is empty then.
func (x *Replica) notePanic(k protocols.RequestKey, instance uint64) (p openPanic, first bool) {
	now := x.env.Now()
	p, known := x.openPanics[k.Client]
	if !known && len(x.openPanics) >= x.panicsMax && now.Sub(x.sieved) >= x.opt.resend {
		maps.DeleteFunc(x.openPanics, func(_ protocols.NodeID, p openPanic) bool { return p.until < now })
		x.panicsMax, x.sieved = max(64, 2*len(x.openPanics)), now
	}
	if !known && len(x.openPanics) >= crowdMax {
		return openPanic{}, true
	}
	if first = !known || p.timestamp != k.Timestamp || p.instance != instance; first {
		p = openPanic{instance: instance, timestamp: k.Timestamp, since: now}
	}
	p.until = now.Add(2 * x.opt.clientMost)
	x.openPanics[k.Client] = p
	return p, first
}

// queues reports whether a client that panicked may only wait behind many others in an instance, whose end would
// make all of them wait longer: one replica orders the requests of all, and all replicas agreed on a checkpoint a moment
// ago, or cannot have done so yet because of what the clients of the last instance have sent. Then the instance
// goes on, and the client panics again. But it ends if the first PANIC was longer ago than clients wait at first,
// twice over, since a liar may serve all clients but one.
func (x *Replica) queues(instance uint64, p *openPanic) bool {
	kind, now, crowd := x.kindOf(instance), x.env.Now(), x.crowdDelay()
	patience := kind.patience(x.cfg, x.opt.delta)
	if !kind.Queues || p.timestamp == 0 {
		return false
	}
	waited := now.Sub(p.since)
	if instance == x.number && x.monitored() && waited < 4*patience+crowd && x.drainsBacklog(waited, patience) {
		return true
	}
	if waited >= 2*patience+crowd {
		return false
	}
	return instance > x.number || now.Sub(x.agreedAt) < patience/2 || now.Sub(x.begunAt) < crowd
}

// monitored reports whether the replicas themselves abort the current instance if it is slow or unfair, so that they
// can defer PANICs for longer. An Instance reports this with an optional method.
func (x *Replica) monitored() bool {
	instance, ok := x.slot().(interface{ Monitored() bool })
	return ok && instance.Monitored()
}

// drainsBacklog reports whether the current instance executes requests, has not passed over a request that has waited
// so long, and has a recent stable checkpoint. It allows for CHECKPOINTs that queue behind a burst of requests.
func (x *Replica) drainsBacklog(waited, patience time.Duration) bool {
	now := x.env.Now()
	return x.progress.Within(now, patience/2) && !x.progress.Overtaken(now, waited) && now.Sub(x.agreedAt) < 2*patience
}

// crowdDelay is how long the messages that clients sent to earlier instances may still occupy a replica or its link.
func (x *Replica) crowdDelay() time.Duration {
	return max(time.Duration(len(x.openPanics))*x.opt.delta/perDelay, x.wastedTime())
}

// wastedTime is crowdDelay for the requests alone.
func (x *Replica) wastedTime() time.Duration {
	return time.Duration(min(x.wasted/bytesPerMessage, crowdMax/2)) * x.opt.delta / perDelay
}

// wasteDelay is what remains of wastedTime since the last such request arrived.
func (x *Replica) wasteDelay() time.Duration { return x.wastedTime() - x.env.Now().Sub(x.wastedAt) }

// noteWasted records a request that came too late for its instance.
func (x *Replica) noteWasted(r *protocols.Request) {
	x.wasted, x.wastedAt = x.wasted+len(r.Op), x.env.Now()
}

// bytesPerMessage is how many bytes of operations take as long as one PANIC.
const bytesPerMessage = 200

// perDelay is how many clients that panicked a replica is sure to handle in the largest one-way delay: 200 µs for each,
// if that is 100 ms.
const perDelay = 500

// waits reports whether a client that panicked still waits for a place in the history.
func (x *Replica) waits(c protocols.NodeID, p openPanic) bool {
	_, _, done := x.exec.Lookup(protocols.RequestKey{Client: c, Timestamp: p.timestamp})
	return !done && p.until >= x.env.Now()
}

// anyoneWaits reports whether any client does.
func (x *Replica) anyoneWaits() bool {
	for c, p := range x.openPanics { //lint:allow determinism any will do
		if x.waits(c, p) {
			return true
		}
	}
	return false
}

// othersWait is anyoneWaits for all clients but the one that was served last: that one panics,
// too, when the instance has ended for it at another replica.
func (x *Replica) othersWait() bool {
	for c, p := range x.openPanics { //lint:allow determinism any will do
		if a, ok := x.answers[c]; x.waits(c, p) && (!ok || a.position != x.lh.len()) {
			return true
		}
	}
	return false
}

// skipShortBackups lengthens the row when an instance that tolerates no contention stops with c > 1 clients and a Backup
// follows. The default quota is then about c² at once. The clients would abort each instance between the shorter Backups
// as well, and these switches cost more than the requests that they commit.
func (x *Replica) skipShortBackups() {
	if kind := x.kindOf(x.number); kind.Final || kind.Queues || !x.kindOf(x.number+1).Final {
		return
	}
	clients := make(map[protocols.NodeID]struct{})
	for i := max(x.begun, x.Stable()) - x.lh.start(); i < uint64(len(x.lh.items)); i++ {
		clients[x.lh.items[i].Client] = struct{}{}
	}
	if len(clients) > 1 {
		x.streak = max(x.streak, uint32(2*bits.Len(uint(len(clients)-1))))
	}
}

// endRow ends a row of Backup instances when another instance has got a checkpoint stable,
// if it serves: a client has sent its next request there, so that it had an answer, and
// no client waits. A replica that lies to clients, or ignores some of them, can still take part in
// checkpoints. If these alone ended the row, each Backup would commit a single request, and the
// liar could choose whose.
func (x *Replica) endRow() {
	if !x.adaptive() && x.streak > 0 && x.wentOn && !x.anyoneWaits() {
		x.streak = 0
	}
}
