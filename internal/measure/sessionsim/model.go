// SPDX-License-Identifier: Apache-2.0

package sessionsim

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/internal/contract/device"
	"github.com/edgebft/edgebft/protocols"
)

// Model wraps the application on which the agreed order is replayed, and compares each operation's effects and result
// with the rules of sessions and batches. It is also the observer that reports its fleet's violations.
type Model struct {
	protocols.Application
	fleet    *Fleet
	sessions map[*key]*sessionModel
	journal  []*signedRequest // the requests that must have executed, in order
	results  map[*signedRequest][]byte
}

type sessionModel struct {
	revoked     bool
	sequence    uint64
	lastRequest *signedRequest
}

// Check returns the model for a replay on app, which must be at genesis and must never be rolled back.
func (f *Fleet) Check(app protocols.Application) *Model {
	return &Model{Application: app, fleet: f, sessions: make(map[*key]*sessionModel), results: make(map[*signedRequest][]byte)}
}

func (m *Model) report(invariant, format string, args ...any) {
	m.fleet.report(invariant, protocols.Nobody, "operation %d: %s", m.Version(), fmt.Sprintf(format, args...))
}

// Apply implements protocols.Application.
func (m *Model) Apply(op []byte, verify protocols.Verify) []byte {
	result, executed := m.Application.Apply(op, verify), len(m.journal)
	switch {
	case hasPrefix(op, batchPrefix):
		m.checkBatch(splitBatch(op), result)
	case hasPrefix(op, changePrefix):
		m.checkChange(op, result)
	case hasPrefix(op, requestPrefix):
		m.checkRequest(op, result, 0)
	}
	m.checkJournal(executed)
	return result
}

func (m *Model) checkBatch(ops [][]byte, reply []byte) {
	results := splitReply(reply)
	if len(results) != len(ops) {
		m.report(Session, "a batch has %d results instead of %d; an invalid batch has none", len(results), len(ops))
		return
	}
	for i, op := range ops {
		if hasPrefix(op, requestPrefix) {
			m.checkRequest(op, results[i], len(reply))
		}
	}
}

func (m *Model) checkChange(op, reply []byte) {
	changes, approved := m.fleet.approvedChanges[string(op)]
	switch accepted := bytes.Equal(reply, encodeReply(device.Executed, 0, nil)); {
	case accepted && !approved:
		m.report(Authorisation, "a change is accepted without %d valid approvals", neededApprovals)
	case approved && !accepted:
		m.report(Session, "an approved change is answered with %x", reply)
	}
	for _, c := range changes {
		if m.sessions[c.key] == nil {
			m.sessions[c.key] = new(sessionModel)
		}
		m.sessions[c.key].revoked = m.sessions[c.key].revoked || c.revoke
	}
}

// checkRequest checks the reply to an operation that claims to be signed. A nil reply means that the request was
// deferred; batchReplySize is then the size of the whole batch's reply.
func (m *Model) checkRequest(op, reply []byte, batchReplySize int) {
	r := m.fleet.signedRequests[string(op)]
	if why := m.whyUnauthorised(r); why != "" {
		refusals := []device.Status{device.Malformed, device.WrongCluster, device.UnknownKey, device.Revoked, device.BadSignature}
		isReply := func(s device.Status) bool { return bytes.Equal(reply, encodeReply(s, 0, nil)) }
		if reply != nil && !slices.ContainsFunc(refusals, isReply) {
			m.report(Authorisation, "%s is answered with %.25x instead of a refusal", why, reply)
		}
		return
	}
	s := m.sessions[r.key]
	want, invariant := m.expectedReply(r, s)
	switch {
	case reply == nil && batchReplySize+len(want)+replyHeaderSize > protocols.MaxOperation/2:
		m.fleet.Counts.Deferred++
		return
	case bytes.Equal(reply, want):
	case r.sequence <= s.sequence && len(reply) > 0 && device.Status(reply[0]) == device.Executed:
		m.report(AtMostOnce, "%v executes although the session is at sequence number %d", r, s.sequence)
	default:
		m.report(invariant, "%v is answered with %.25x instead of %.25x", r, reply, want)
	}
	if r.sequence == s.sequence+1 {
		m.journal, m.results[r] = append(m.journal, r), want[replyHeaderSize:]
		s.sequence, s.lastRequest = r.sequence, r
		m.fleet.Counts.Executed++
	} else if r == s.lastRequest {
		m.fleet.Counts.Retried++
	}
}

// whyUnauthorised describes and counts a request that must be refused. It returns "" for the request of an enrolled
// and unrevoked device. The request is nil if no key has signed it.
func (m *Model) whyUnauthorised(r *signedRequest) string {
	switch {
	case r == nil:
		m.fleet.Counts.Forged++
		return "a request that no device has signed for this cluster"
	case m.sessions[r.key] == nil:
		return fmt.Sprintf("%v, which is not enrolled,", r)
	case m.sessions[r.key].revoked:
		m.fleet.Counts.Revoked++
		return fmt.Sprintf("%v, which is revoked,", r)
	}
	return ""
}

// expectedReply returns the reply to an authorised request, and the invariant that any other reply violates.
func (m *Model) expectedReply(r *signedRequest, s *sessionModel) (reply []byte, invariant string) {
	switch {
	case r.sequence == s.sequence+1:
		return encodeReply(device.Executed, r.sequence, resultOf(r.op, uint64(len(m.journal)+1))), Session
	case r.sequence > s.sequence:
		return encodeReply(device.SequenceGap, s.sequence, nil), Session
	case r != s.lastRequest:
		return encodeReply(device.SequenceUsed, s.sequence, nil), Session
	case len(m.results[r]) > maxStoredResult:
		return encodeReply(device.ResultDropped, s.sequence, nil), StoredResult
	}
	return encodeReply(device.Replayed, s.sequence, m.results[r]), StoredResult
}

// checkJournal compares the application's journal with the model's, after the given number of entries.
func (m *Model) checkJournal(from int) {
	count := int(decodeCount(m.Query([]byte(countKey))))
	for i := from; i < max(count, len(m.journal)) && m.fleet.violations == nil; i++ {
		entry := string(m.Query([]byte(journalKey(uint64(i + 1)))))
		isEntry := func(r *signedRequest) bool { return entry == journalEntry(r.key.name, r.op) }
		switch {
		case i < len(m.journal) && isEntry(m.journal[i]):
		case i >= count:
			m.report(Session, "%v is acknowledged but has no effect", m.journal[i])
		case slices.ContainsFunc(m.journal[:min(i, len(m.journal))], isEntry):
			m.report(AtMostOnce, "%q executes again", entry)
		default:
			m.report(Authorisation, "%q executes, although it is not the next request of an enrolled device", entry)
		}
	}
}

// Observe implements protocols.Observer.
func (*Model) Observe(protocols.Time, protocols.NodeID, *protocols.Event) {}

// Stopped implements netsim.Stopper.
func (m *Model) Stopped() string {
	if m.fleet.violations == nil {
		return ""
	}
	return m.fleet.violations[0].Invariant
}

// Finish implements protocols.Observer. It also compares the results that devices have accepted with the agreed order.
func (m *Model) Finish(protocols.Time) []protocols.Violation {
	for _, a := range m.fleet.acceptedResults {
		if want, ordered := m.results[a.request]; ordered && !bytes.Equal(a.result, want) {
			m.fleet.report(Session, a.device, "%v has the result %.16x, but the agreed order gives %.16x", a.request, a.result, want)
		}
	}
	return m.fleet.violations
}
