// SPDX-License-Identifier: Apache-2.0

// Package critical records which step caused which, and splits the latency of an operation along its critical path.
//
// Every step has one trigger: a message, a post, a timer or a signature check. The trigger of the step that completes
// a quorum is the vote that arrived last, so following the triggers backwards from a completion yields the critical
// path. One case needs more: a node holds a request and forwards it on an unrelated trigger, such as the commit of an
// earlier slot. The path then continues at the step that received the request, and the gap counts as batching.
//
// All times are in nanoseconds.
package critical

import "slices"

// Part is a category of time on a critical path.
type Part uint8

// The categories into which a latency is broken down.
const (
	Network Part = iota
	Batching
	Queueing
	CPU
	Disk
	numParts
)

// Split is a latency broken down by Part, in nanoseconds.
type Split [numParts]int64

// Step is one handler call.
type Step struct {
	Lane       int32
	Start, End int64

	trigger     Edge
	accepted    *acceptedRequest // set if a client accepted a result in this step
	checkResult *Step            // the step that received the result of this step's signature check
}

// acceptedRequest is the critical path of a completed request.
type acceptedRequest struct {
	invokedAt int64
	split     Split
}

// Kind is the type of an Edge.
type Kind uint8

// Kinds of edge.
const (
	Message Kind = iota
	Post
	Check
	Timer
	ClientTimer
)

// Edge leads from a step to a step that it triggers. A zero time means that the edge skips that stage.
type Edge struct {
	Kind Kind
	From *Step
	// Sent is the end of the sender's CPU time, Durable the end of its wait for the disk, and Arrived the time at which
	// the message arrives or the timer fires.
	Sent, Durable, Arrived int64
	// Verification is the CPU time between Arrived and the triggered step.
	Verification int64

	requests             []*request // the requests that the message or post refers to
	carriesWholeRequests bool       // the edge is a message with whole requests, not just references
}

// request tracks either a protocol request or an operation of the load generator. Each operation is carried by a
// protocol request, which its own client or a gateway sends.
type request struct {
	invokingStep   *Step   // nil once the request has completed or expired
	receivingSteps []*Step // for each lane, the first step that received the request
}

func (r *request) isOpen() bool { return r != nil && r.invokingStep != nil }

func (r *request) receivingStep(lane int32) *Step {
	for _, s := range r.receivingSteps {
		if s.Lane == lane {
			return s
		}
	}
	return nil
}

// backwardWalk moves backwards in time from a completion. Each nanosecond between the invocation and the completion is
// charged to exactly one Part.
type backwardWalk struct {
	split                      Split
	cursorTime, invocationTime int64
}

// charge moves w.cursorTime back to the given time, and attributes the time in between to category p.
func (w *backwardWalk) charge(p Part, to int64) {
	to = min(max(to, w.invocationTime), w.cursorTime)
	w.split[p] += w.cursorTime - to
	w.cursorTime = to
}

// followTrigger walks back to the step that triggered s, and attributes the time in between to its categories. It
// returns that step, or nil if there is none.
func (w *backwardWalk) followTrigger(s *Step) *Step {
	e := &s.trigger
	if e.From == nil {
		return nil
	}
	transit, sent := Network, e.Sent
	switch e.Kind {
	case Timer:
		transit, sent = Batching, min(e.From.End, e.Arrived)
	case ClientTimer:
		transit, sent = Queueing, min(e.From.End, e.Arrived)
	}
	left := max(sent, e.Durable)
	w.charge(CPU, s.Start-e.Verification)
	w.charge(Queueing, max(left, e.Arrived))
	w.charge(transit, left)
	w.charge(Disk, sent)
	w.charge(CPU, e.From.Start)
	return e.From
}

// attributeRequestWait attributes to category p the time for which a lane held a request after receiving it. It returns
// the step from which the backward walk continues.
func (w *backwardWalk) attributeRequestWait(p Part, receipt *Step) *Step {
	if c := receipt.checkResult; c != nil && c.Start <= w.cursorTime {
		receipt = c
	}
	w.charge(p, receipt.End)
	w.charge(CPU, receipt.Start)
	return receipt
}

// splitOperationLatency returns the latency breakdown of an operation that completes in step s.
func splitOperationLatency(op *request, s *Step) Split {
	w := backwardWalk{cursorTime: s.Start, invocationTime: op.invokingStep.Start}
	for ; s != nil && w.cursorTime > w.invocationTime; s = w.followTrigger(s) {
		if r, receipt := s.accepted, op.receivingStep(s.Lane); r != nil && receipt != nil &&
			receipt.Start <= r.invokedAt {
			for part, t := range r.split {
				w.charge(Part(part), w.cursorTime-t)
			}
			s = w.attributeRequestWait(Batching, receipt)
		}
	}
	w.charge(Queueing, w.invocationTime)
	return w.split
}

// splitRequestLatency returns the latency breakdown of a request whose result the client accepts in step s.
func splitRequestLatency(r *request, s *Step) Split {
	w := backwardWalk{cursorTime: s.Start, invocationTime: r.invokingStep.Start}
	for s != nil && w.cursorTime > w.invocationTime {
		if e, receipt := &s.trigger, r.receivingStep(s.Lane); e.Kind == Check && receipt != nil &&
			e.From.Start < receipt.Start && receipt.Start < s.Start { // queued behind an earlier request's check
			s = w.attributeRequestWait(Queueing, receipt)
		}
		forwarded := s.trigger.carriesWholeRequests && slices.Contains(s.trigger.requests, r)
		s = w.followTrigger(s)
		if s == nil || !forwarded || s.triggeredBy(r) {
			continue
		}
		if receipt := r.receivingStep(s.Lane); receipt != nil && s.Lane != r.invokingStep.Lane &&
			receipt.Start < s.Start {
			s = w.attributeRequestWait(Batching, receipt)
		}
	}
	w.charge(Queueing, w.invocationTime)
	return w.split
}

// triggeredBy reports whether the arrival of a request triggered the step, directly or through posts and checks.
func (s *Step) triggeredBy(r *request) bool {
	for ; s != nil && s.Start >= r.invokingStep.Start; s = s.trigger.From {
		if slices.Contains(s.trigger.requests, r) {
			return true
		}
		if k := s.trigger.Kind; k != Post && k != Check {
			break
		}
	}
	return false
}
