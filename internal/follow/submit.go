// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// maxSubmissionsInFlight is the maximum number of operations that a follower may have pending at its upstream. The
	// follower queues further operations locally.
	maxSubmissionsInFlight = 4
	// A follower holds at most maxSubmissions operations with a total size of at most maxSubmissionBytes.
	maxSubmissions     = 1024
	maxSubmissionBytes = 16 << 20
	// queueTimeout bounds the wait for an upstream, and resultTimeout the wait for the result.
	queueTimeout  = 10 * time.Second
	resultTimeout = 30 * time.Second
	// reservedPrefix is the prefix of the cluster's internal operations, such as reconfigurations.
	reservedPrefix = "\x00edgebft/"
)

// ErrOutcomeUnknown means that an operation was passed on, but no result came back. Config.Order may also return an
// error that wraps ErrOutcomeUnknown.
var ErrOutcomeUnknown = errors.New("the outcome is unknown: the operation may still execute; " +
	"read the state before you submit it again")

type submission struct {
	op       []byte
	onDone   func([]byte, error)
	queuedAt protocols.Time
	call     call // open once the operation has been passed on
}

// Submit forwards an operation towards the replicas, at most once. It calls done exactly once, possibly before Submit
// returns. The result or refusal comes from the upstream and is not verified, so only a read can prove the operation's
// effect. An error other than ErrOutcomeUnknown means that the operation was not submitted.
func (f *Follower) Submit(op []byte, done func(result []byte, err error)) {
	if err := f.checkSubmission(op); err != nil {
		done(nil, err)
		return
	}
	s := &submission{op: op, onDone: done, queuedAt: f.env.Now()}
	f.submissions = append(f.submissions, s)
	if f.cfg.Order == nil {
		f.forwardSubmissions()
		return
	}
	s.call = f.newCall(protocols.Nobody)
	f.cfg.Order(op, func(result []byte, err error) { f.finishSubmission(s, result, err) })
}

// CheckOperation returns an error if followers would refuse to forward op, because it is too large or has a reserved
// prefix.
func CheckOperation(op []byte) error {
	switch {
	case len(op) > protocols.MaxOperation:
		return fmt.Errorf("the operation has %d bytes; the limit is %d", len(op), protocols.MaxOperation)
	case bytes.HasPrefix(op, []byte(reservedPrefix)):
		return fmt.Errorf("operations that begin with %q are reserved for the cluster's administration", reservedPrefix)
	}
	return nil
}

func (f *Follower) checkSubmission(op []byte) error {
	size := len(op)
	for _, s := range f.submissions {
		size += len(s.op)
	}
	switch {
	case f.cfg.Order == nil && f.cfg.Peers == nil:
		return errors.New("this node does not accept operations; submit them to a relay or a leaf")
	case len(f.submissions) >= maxSubmissions || size > maxSubmissionBytes:
		return fmt.Errorf("the limit of %d pending operations or %d MiB is reached; retry later",
			maxSubmissions, maxSubmissionBytes>>20)
	}
	return CheckOperation(op)
}

// forwardSubmissions sends the queued operations to the upstream peer. It does nothing until that peer has answered a
// request.
func (f *Follower) forwardSubmissions() {
	u, inFlight := &f.upstream, 0
	if f.cfg.Order != nil || !u.responsive {
		return
	}
	for _, s := range f.submissions {
		if !s.call.isOpen() {
			s.call = f.newCall(u.peer)
			f.cfg.Send(u.peer, &Submit{ID: s.call.id, Op: s.op})
		}
		if s.call.peer == u.peer {
			if inFlight++; inFlight == maxSubmissionsInFlight {
				return
			}
		}
	}
}

// onSubmitReply handles m if it is the reply to a pending SUBMIT. It reports whether it handled m.
func (f *Follower) onSubmitReply(from protocols.NodeID, id uint64, m protocols.WireMessage) bool {
	for _, s := range f.submissions {
		if !s.call.closeIfMatches(from, id) {
			continue
		}
		if r, ok := m.(*Result); ok && !r.Unknown {
			f.finishSubmission(s, r.Result, nil)
			return true
		}
		f.leaveUpstream(from)
		if r, ok := m.(*Refused); ok {
			f.finishSubmission(s, nil, r.err())
		} else {
			f.finishSubmission(s, nil, ErrOutcomeUnknown)
		}
		return true
	}
	return false
}

// leaveUpstream makes the follower switch away from peer if it is the upstream. It is called if the peer fails to get
// operations ordered or sends an invalid proof of age, even if that peer delivers blocks.
func (f *Follower) leaveUpstream(peer protocols.NodeID) {
	u := &f.upstream
	u.mustSwitch = u.mustSwitch || peer == u.peer
}

// finishSubmission ends a submission, unless it has ended already.
func (f *Follower) finishSubmission(s *submission, result []byte, err error) {
	if i := slices.Index(f.submissions, s); i >= 0 {
		f.submissions = slices.Delete(f.submissions, i, i+1)
		s.onDone(result, err)
	}
}

func (f *Follower) expireSubmissions() {
	for _, s := range slices.Clone(f.submissions) {
		switch {
		case s.call.isOpen() && f.since(s.call.sentAt) > resultTimeout:
			f.leaveUpstream(s.call.peer)
			f.finishSubmission(s, nil, ErrOutcomeUnknown)
		case !s.call.isOpen() && f.since(s.queuedAt) > queueTimeout:
			f.finishSubmission(s, nil, fmt.Errorf("the operation was not submitted: no upstream was available within %v; "+
				"check the uplink and retry", queueTimeout))
		}
	}
}

// onSubmit handles a peer's SUBMIT.
func (f *Follower) onSubmit(a *peerAccount, m *Submit, reply func(protocols.WireMessage)) {
	if a.opsInFlight >= maxSubmissionsInFlight {
		reply(f.refuse(m.ID, "the limit of %d operations in flight per peer is reached; retry later", maxSubmissionsInFlight))
		return
	}
	a.opsInFlight++
	f.Submit(m.Op, func(result []byte, err error) {
		a.opsInFlight--
		if err != nil && !errors.Is(err, ErrOutcomeUnknown) {
			reply(f.refuse(m.ID, "%v", err))
			return
		}
		reply(&Result{ID: m.ID, Unknown: err != nil, Result: result})
	})
}
