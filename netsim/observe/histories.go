// SPDX-License-Identifier: Apache-2.0

package observe

import "github.com/edgebft/edgebft/protocols"

// Histories checks per-object linearizability when the replicas' order is unavailable, as with real processes. It
// relies on Windows alone. Calls must be made in chronological order.
type Histories struct {
	windows  *Windows
	findings *findings
	openOps  map[invocationKey]*operation
}

// NewHistories returns a checker that uses w.
func NewHistories(w *Windows) *Histories {
	h := &Histories{windows: w, findings: newFindings(), openOps: make(map[invocationKey]*operation)}
	w.bind(h.findings)
	return h
}

// Invoked records the invocation of an operation. at must not be later than the actual invocation.
func (h *Histories) Invoked(at protocols.Time, client protocols.NodeID, id uint64, op []byte) {
	h.findings.markChecked(Linearizable)
	o := &operation{client: client, id: id, op: op, invokedAt: at}
	h.openOps[invocationKey{client, id}] = o
	h.windows.onInvoked(o)
}

// Completed records the result of an operation. at must not be earlier than the actual completion.
func (h *Histories) Completed(at protocols.Time, client protocols.NodeID, id uint64, result []byte) {
	key := invocationKey{client, id}
	o := h.openOps[key]
	if o == nil {
		return
	}
	delete(h.openOps, key)
	o.answered, o.completedAt, o.result = true, at, result
	h.windows.onCompleted(o)
}

// GiveUp makes the verdict undecided. Call it if part of the history could not be recorded.
func (h *Histories) GiveUp(reason string) { h.windows.giveUp(reason) }

// Finish checks the remaining operations and returns a report that covers only Linearizable.
func (h *Histories) Finish(at protocols.Time) Report {
	h.windows.finish(at)
	return h.findings.report()
}
