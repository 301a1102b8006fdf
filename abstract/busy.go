// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// onProbe handles PROBE. Every probe is answered, so that a client can tell a slow network from a stalled instance.
func (x *Replica) onProbe(client protocols.NodeID, m *probe.Probe) {
	k := protocols.RequestKey{Client: client, Timestamp: m.Timestamp}
	if x.adaptive() && x.switching() {
		x.redirect(client)
	}
	held := x.holds(k) && !x.needsRetransmission(k)
	stalled := !x.inLine(client, m, held)
	if stalled {
		x.detectCrash(client, time.Duration(m.Waited))
	}
	if x.mayHaveMissedStart(k) {
		x.redirect(client)
	}
	x.env.Send(client, &probe.Busy{Timestamp: m.Timestamp, Round: m.Round, Held: held, Stalled: stalled})
}

// mayHaveMissedStart reports whether a probing client may still be in an earlier instance; a probe names none. The
// client may have slept through the start of a Backup, or its request may have moved on in the init history.
func (x *Replica) mayHaveMissedStart(k protocols.RequestKey) bool {
	if _, served := x.answers[k.Client]; served || x.number <= 1 || x.stopped {
		return false
	}
	_, inherited := x.answerTo(k)
	return x.kindOf(x.number).Final || inherited && x.adaptive()
}

// needsRetransmission reports whether an executed request gets no further reply unless its client sends it again. An
// Instance that cannot repeat replies (Kind.Responds) reports this with an optional method.
func (x *Replica) needsRetransmission(k protocols.RequestKey) bool {
	if x.number == 0 || x.Stopped() || x.waiting.has(k) || protocols.QueueDelay(x.env, k.Client) > 0 {
		return false
	}
	instance, ok := x.slot().(interface {
		NeedsRetransmission(protocols.RequestKey) bool
	})
	return ok && x.exec.ExecutedAt(k) > 0 && instance.NeedsRetransmission(k)
}

// holds reports whether a request is queued or in the local history. The inner protocol reports on its own queue.
func (x *Replica) holds(k protocols.RequestKey) bool {
	_, _, done := x.exec.Lookup(k)
	return done || x.pipeline.latest[k.Client] >= k.Timestamp || x.waiting.has(k) ||
		x.batch != nil && !x.stopped && x.batch.last[k.Client] >= k.Timestamp
}

// inLine reports whether a client only waits for its turn: in the lobby, for the history of a stopped instance, or in
// an instance that serves requests in order. It repeats the answer to a request that is executed.
func (x *Replica) inLine(client protocols.NodeID, m *probe.Probe, held bool) bool {
	if x.gone || x.number == 0 {
		return false
	}
	if x.lobby.has(client) || x.awaitsHistory(client) {
		return true
	}
	k, kind := protocols.RequestKey{Client: client, Timestamp: m.Timestamp}, x.kindOf(x.number)
	idle := protocols.QueueDelay(x.env, client) == 0 // otherwise the first answer may still be queued
	if idle && x.recall(k) || x.stopped && !kind.Final {
		return false
	}
	if idle && !x.stopped && (kind.Final || kind.Responds) {
		if d, again, _ := x.Repeated(&protocols.Request{Client: client, Timestamp: m.Timestamp}); again {
			x.Respond(&d, true)
		}
	}
	if idle && held && kind.Final { // if the repeated replies do not match, the request must be ordered again
		return false
	}
	if !kind.Final && time.Duration(m.Waited) < x.wasteDelay() { // the request may be behind those of earlier instances
		return true
	}
	// A probe follows its request on the same link, so a replica that should have the request has lost it.
	if !held && !kind.Final && (kind.Responds && !kind.Queues || x.batch != nil && x.env.Self() == 0) {
		return false
	}
	return !x.needsRetransmission(k) && x.progress.Answer(x.env.Now(), m, x.opt.clientMost, true, false) != nil
}

// awaitsHistory reports whether a client is in the crowd of the current instance.
func (x *Replica) awaitsHistory(client protocols.NodeID) bool {
	if len(x.former) == 0 {
		return false
	}
	_, waits := x.former[len(x.former)-1].crowd.waiting[client]
	return waits
}

// missesPeer reports whether a replica has sent nothing since the last Backup began, and for longer than queues explain.
// Only a Backup can commit requests then.
func (x *Replica) missesPeer() bool {
	now := x.env.Now()
	for id, at := range x.heard {
		if protocols.NodeID(id) != x.env.Self() && at < x.backupAt && now.Sub(at) >= 2*x.opt.delta+x.crowdDelay() {
			return true
		}
	}
	return false
}

// onConditionalPanic handles a PANIC without a timestamp, whose client suspects that a replica is down. It counts only
// if this replica has the same suspicion or has left the instance already.
func (x *Replica) onConditionalPanic(from protocols.NodeID, m *Panic) {
	switch {
	case m.Instance == 0 || x.kindOf(m.Instance).Final:
	case m.Instance < x.number || m.Instance == x.number && x.stopped:
		x.sendAbort(from, m.Instance, false)
	case x.missesPeer():
		x.stopFor(from, m, nil)
	}
}

// congested reports whether messages that were sent at a time, or earlier, are still queued for more than f replicas.
func (x *Replica) congested(since protocols.Time) bool {
	return backoff.Congestion(x.env, x.cfg.Replicas, x.cfg.F, max(x.env.Now().Sub(since), 1)) > 0
}

// repeater spaces the repetitions of a message to the other replicas.
type repeater struct {
	interval   backoff.Interval
	sent, next protocols.Time
}

// maxRepeat bounds the pause between two repetitions, in multiples of the option resend.
const maxRepeat = 32

// pause returns a repeater whose first message is due after the option resend.
func (x *Replica) pause() repeater {
	return repeater{sent: x.env.Now(), next: x.env.Now().Add(x.opt.resend)}
}

// due reports whether the message may be sent now, and if so notes that it is. The pause doubles while the message is
// needed again and again, and nothing is sent while the last copy is queued.
func (r *repeater) due(x *Replica) bool {
	now, limit := x.env.Now(), maxRepeat*x.opt.resend
	if now < r.next || r.next > 0 && x.congested(r.sent) {
		return false
	}
	if now.Sub(r.next) > limit {
		r.interval.Reset()
	}
	r.sent, r.next = now, now.Add(r.interval.Next(x.env.Rand(), x.opt.resend, limit))
	return true
}

// patience is how long the clients of a kind wait at first before they panic.
func (k *Kind) patience(c *protocols.Config, delta time.Duration) time.Duration {
	return time.Duration(k.Delays(c.N, c.F)) * delta
}
