// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
)

// clientInstance is the instance to which a client sends its requests.
//
// Invariant: number only increases, and only with a valid proof or with reports from f+1 replicas.
type clientInstance struct {
	number uint64
	// proof holds the ABORTs that start the instance. It is nil in instance 1, and if the client switched because f+1
	// replicas reported the instance.
	proof []Abort
	// committed is set once a request has committed in the instance. Later requests do not carry the proof.
	committed bool
}

// sendPanic asks all replicas to stop the current instance, and sets a timer to repeat the PANIC. The first PANIC omits
// the instance's proof, which replicas nearly always have and otherwise request. If urgent is set, the first PANIC
// already has Again set, so that replicas do not defer it.
//
// PANIC does not stop a Backup, so there the request is retransmitted as well. The PANIC is still useful: replicas that
// have seen the Backup end answer it even if their inner protocol lags.
func (c *Client) sendPanic(urgent bool) {
	if c.attempt.panicked && c.env.Now().Sub(c.attempt.lastSentAt) < c.timers.panicTimeout/2 {
		return // the timer will repeat the PANIC
	}
	c.broadcastPanic(urgent)
}

// broadcastPanic is like sendPanic, but also repeats a recent PANIC.
func (c *Client) broadcastPanic(urgent bool) {
	m := &Panic{Instance: c.current.number, Timestamp: c.pending.request.Timestamp, Again: c.attempt.panicked || urgent}
	if c.kind().Final {
		c.call()
	} else if !c.attempt.panicked {
		c.env.Emit(protocols.Event{
			Kind: protocols.EventSuspect, Peer: protocols.Nobody, View: c.current.number,
			Timestamp: c.pending.request.Timestamp, Note: "PANIC",
		})
	} else {
		m.Init = c.attempt.req.Init
	}
	to, wait := c.cfg.Replicas, c.timers.panicTimeout
	if c.attempt.panicked {
		c.timers.panicTimeout = backoff.Doubled(c.timers.panicTimeout, 1, c.timeoutCap())
		to, wait = c.uncongestedReplicas(c.attempt.lastSentAt), backoff.Jitter(c.env.Rand(), c.timers.panicTimeout)
	}
	c.env.Multicast(to, m)
	clear(c.attempt.proofSent)
	c.attempt.panicked, c.attempt.lastSentAt = true, c.env.Now()
	c.timers.stop(c.env)
	c.setTimer(wait, timerPanic)
}

// panicEarly sends the first PANIC without waiting for the timeout, unless the current instance is a Backup.
func (c *Client) panicEarly() {
	if !c.kind().Final && !c.attempt.panicked {
		c.sendPanic(true)
	}
}

// onAbort handles ABORT. With 2f+1 ABORTs the client builds a proof and switches to the next instance. A single ABORT
// already shows that a fast instance cannot commit the request.
func (c *Client) onAbort(m *Abort) {
	if c.pending.request == nil || m.Instance != c.current.number || m.Next != m.Instance+1 ||
		c.attempt.aborts[m.Replica] != nil || m.History.check() != nil {
		return
	}
	c.attempt.aborts[m.Replica] = m
	proof := make([]Abort, 0, c.proofRules.size(c.cfg.F))
	for _, a := range c.attempt.aborts {
		if a != nil && len(proof) < cap(proof) {
			proof = append(proof, *a)
		}
	}
	if len(proof) == cap(proof) {
		proof = compactProof(c.env.Auth(), proof)
		// Each signature was verified when its ABORT arrived.
		if _, err := c.proofRules.extractVerified(c.env.Auth(), proof, c.cfg.F); c.acceptProof(err) {
			c.switchTo(m.Next, proof)
			return
		}
	}
	c.panicEarly()
}

// onHere handles HERE, which reports that the sender is in a later instance. The client switches after f+1 reports,
// because one is from a correct replica that serves the proof to its peers. It also switches on a valid attached proof,
// which replicas send when they have pruned the client's instance.
//
// A single report must not abort a healthy instance. The client then sends only a conditional PANIC, which other
// replicas that are ahead answer with HERE.
func (c *Client) onHere(from protocols.NodeID, m *Here) {
	if c.pending.request == nil || m.Instance <= c.current.number {
		return
	}
	c.reportedInstances[from] = max(c.reportedInstances[from], m.Instance)
	sorted := slices.Sorted(slices.Values(c.reportedInstances))
	if latest := sorted[len(sorted)-protocols.WeakQuorum(c.cfg.F)]; latest > c.current.number {
		c.switchTo(latest, nil)
		return
	}
	if len(m.Init) > 0 && m.Init[0].Next == m.Instance {
		if _, err := c.proofRules.verifyAndExtract(c.env.Auth(), c.env.Path(), m.Init, c.cfg.N, c.cfg.F); c.acceptProof(err) {
			c.switchTo(m.Instance, m.Init)
			return
		}
	}
	if !c.attempt.contactedAllReplicas && !c.attempt.panicked && c.kind().Queues &&
		len(c.uncongestedReplicas(c.attempt.startedAt)) == c.cfg.N {
		c.attempt.contactedAllReplicas = true
		// The request went only to the leader, so prompt the other replicas to send HERE too. An instance without a
		// leader does not need this, because all replicas receive the request.
		c.env.Multicast(c.cfg.Replicas.Without(from), &Panic{Instance: c.current.number})
	}
}

// onStandBy handles STAND-BY. With f+1 of them the instance has stopped, and probes and PANICs would only delay the
// switch.
func (c *Client) onStandBy(from protocols.NodeID, m *standBy) {
	if c.pending.request == nil || m.Instance < c.current.number || slices.Contains(c.attempt.standBySenders, from) {
		return
	}
	c.attempt.standBySenders = append(c.attempt.standBySenders, from)
	if len(c.attempt.standBySenders) == protocols.WeakQuorum(c.cfg.F) {
		c.noteStopped(c.current.number)
		c.timers.stop(c.env)
		c.setTimer(max(c.timers.panicTimeout, c.timeoutCap()), timerPanic)
	}
}

// acceptProof reports whether err, the result of checking a proof, is nil. Otherwise it emits an EventSuspect.
func (c *Client) acceptProof(err error) bool {
	if err != nil {
		c.env.Emit(protocols.Event{
			Kind: protocols.EventSuspect, Peer: protocols.Nobody, View: c.current.number, Note: err.Error(),
		})
	}
	return err == nil
}

// onWhere handles WHERE from a replica that needs the instance's proof in order to stop it. Each replica is sent the
// proof at most once per PANIC.
func (c *Client) onWhere(from protocols.NodeID, m *Where) {
	if c.pending.request != nil && c.attempt.panicked && len(c.attempt.req.Init) > 0 && m.Instance < c.current.number &&
		!c.attempt.proofSent[from] {
		c.attempt.proofSent[from] = true
		c.env.Send(from, &Panic{
			Instance: c.current.number, Timestamp: c.pending.request.Timestamp, Init: c.attempt.req.Init,
		})
	}
}

// noteStopped tells the other clients of the process that a correct replica has stopped an instance.
func (c *Client) noteStopped(instance uint64) {
	if c.host != nil {
		c.host.Stopped = max(c.host.Stopped, instance)
	}
}

// followHost submits the pending request to a later instance in which another client of the process has committed a
// request. It reports whether there is such an instance.
func (c *Client) followHost() bool {
	if c.host == nil || c.host.View <= c.current.number {
		return false
	}
	c.current = clientInstance{number: c.host.View}
	c.sendRequest()
	return true
}

// switchTo moves the client to a later instance and resubmits the pending request.
func (c *Client) switchTo(instance uint64, proof []Abort) {
	c.current = clientInstance{number: instance, proof: proof}
	c.switchesSinceCommit++
	c.noteStopped(instance - 1)
	if c.kind().Final {
		for i := range c.replicaSilent {
			c.replicaSilent[i] = true
		}
	} else if slices.Contains(c.replicaSilent, true) {
		// A replica seems to be down, so send a conditional PANIC (one without a timestamp).
		c.env.Multicast(c.cfg.Replicas, &Panic{Instance: instance, Init: proof})
	}
	c.sendRequest()
}
