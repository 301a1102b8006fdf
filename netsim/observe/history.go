// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"sort"
	"time"

	"github.com/edgebft/edgebft/internal/contract/clienttap"
	"github.com/edgebft/edgebft/protocols"
)

// HistoryConfig configures a History.
type HistoryConfig struct {
	// First is the ID of the Load's first client. The other clients have consecutive IDs.
	First protocols.NodeID
	// NewApplication creates the application on which the agreed order is replayed, using Verify, to check every reply.
	// If it is nil, replies are not checked and linearizability is undecided.
	NewApplication func() protocols.Application
	// Prepare, if not nil, is called before the request at an index is replayed. It lets the replay pass the current
	// membership to the application, as replicas do after a reconfiguration.
	Prepare func(app protocols.Application, index uint64)
	Verify  protocols.Verify
	// Hasher, if not nil, is used to match each EventInvoked to an operation by digest; otherwise they are matched in
	// order. It is needed if a client may crash between an invocation and its EventInvoked.
	Hasher protocols.Hasher
	// Windows, if not nil, checks histories against a model as well.
	Windows *Windows
}

// History records the invocations and results of correct clients, and checks that they are linearizable, using the
// replicas' agreed order as the witness. Replaying the order on a fresh application must reproduce every reply, and no
// operation may complete before an operation that precedes it in the order is invoked.
//
// Both checks are incremental, so memory is bounded by the number of open operations. An unanswered operation may
// appear anywhere after its invocation, or not at all. Operations of faulty clients are not recorded. Once such a
// request is executed its effect is unknown, so replies are no longer compared, and the verdict is undecided unless a
// violation is found.
type History struct {
	cfg                  HistoryConfig
	findings             *findings
	checkerCfg           *Config
	app                  protocols.Application
	latestInvocationTime protocols.Time // the latest invocation time of any ordered operation
	// opsWithoutTimestamp holds each client's operations that have no timestamp yet, in order of invocation. An
	// operation moves to openOps when it gets its timestamp.
	opsWithoutTimestamp map[protocols.NodeID][]*operation
	openOps             map[protocols.RequestKey]*operation
	opsByID             map[invocationKey]*operation
	replayStopped       bool // replies are no longer compared
}

type invocationKey struct {
	client protocols.NodeID
	id     uint64
}

// operation is one operation of a correct client.
type operation struct {
	client                    protocols.NodeID
	id                        uint64
	timestamp                 uint64
	hasTimestamp              bool
	op                        []byte
	invokedAt, completedAt    protocols.Time
	answered                  bool
	result                    []byte
	ordered                   bool
	latestPriorInvocationTime protocols.Time // the latest invocation time of the operations ordered before this one
	expectedResult            []byte
	hasExpectedResult         bool
	index                     uint64
}

// NewHistory returns a History to be put into Config.History. Clients are driven
// by the Load that History.Load returns, or report through Invoked and Completed.
func NewHistory(cfg HistoryConfig) *History {
	h := &History{
		cfg: cfg, opsWithoutTimestamp: make(map[protocols.NodeID][]*operation),
		openOps: make(map[protocols.RequestKey]*operation), opsByID: make(map[invocationKey]*operation),
	}
	if cfg.NewApplication != nil {
		h.app = cfg.NewApplication()
	}
	return h
}

func (h *History) bind(f *findings, checkerCfg *Config) {
	h.findings, h.checkerCfg = f, checkerCfg
	if h.app == nil {
		h.replayStopped = true
		f.giveUp(Linearizable, "there is no application to replay the order on")
	}
	if h.cfg.Windows != nil {
		h.cfg.Windows.bind(f)
	}
}

// Load wraps the Load that drives the clients from HistoryConfig.First on.
func (h *History) Load(inner protocols.Load) protocols.Load { return h.LoadFrom(h.cfg.First, inner) }

// LoadFrom wraps the Load of one client process, whose client IDs start at first.
func (h *History) LoadFrom(first protocols.NodeID, inner protocols.Load) protocols.Load {
	return clienttap.Load(inner, first, clienttap.Listener{
		Invoked: h.Invoked,
		Completed: func(at protocols.Time, client protocols.NodeID, c protocols.Completion) {
			h.Completed(at, client, c.ID, c.Result)
		},
		Restarted: func(_ protocols.Time, client protocols.NodeID) { h.Restarted(client) },
	})
}

// Invoked records the invocation of an operation. Each client must invoke its operations in the order of these calls.
func (h *History) Invoked(at protocols.Time, client protocols.NodeID, id uint64, op []byte) {
	if !h.checkerCfg.Correct(client) {
		return
	}
	h.findings.markChecked(Linearizable)
	o := h.addOperation(at, client, op)
	o.id = id
	h.opsByID[invocationKey{client, id}] = o
	if h.cfg.Windows != nil {
		h.cfg.Windows.onInvoked(o)
	}
}

// Beside records an operation that the replicas order, but whose result does not come from the application. The result
// is not checked. The operation must not affect the results of other operations.
func (h *History) Beside(at protocols.Time, client protocols.NodeID, op []byte) {
	h.addOperation(at, client, op)
}

func (h *History) addOperation(at protocols.Time, client protocols.NodeID, op []byte) *operation {
	o := &operation{client: client, op: op, invokedAt: at}
	h.opsWithoutTimestamp[client] = append(h.opsWithoutTimestamp[client], o)
	return o
}

// Completed records the result of an operation.
func (h *History) Completed(at protocols.Time, client protocols.NodeID, id uint64, result []byte) {
	key := invocationKey{client, id}
	o := h.opsByID[key]
	if o == nil {
		return
	}
	delete(h.opsByID, key)
	o.answered, o.completedAt, o.result = true, at, result
	if h.cfg.Windows != nil {
		h.cfg.Windows.onCompleted(o)
	}
	h.checkIfComplete(at, o)
}

// Restarted records that a client has restarted. It drops the operations without an EventInvoked, which were never
// sent.
func (h *History) Restarted(client protocols.NodeID) {
	for _, o := range h.opsWithoutTimestamp[client] {
		delete(h.opsByID, invocationKey{client, o.id})
	}
	delete(h.opsWithoutTimestamp, client)
}

// assignTimestamp gives the timestamp of an EventInvoked to the client's oldest matching operation.
func (h *History) assignTimestamp(client protocols.NodeID, ev *protocols.Event) {
	list := h.opsWithoutTimestamp[client]
	if len(list) == 0 {
		return // this client's operations are not recorded
	}
	k := 0
	if h.cfg.Hasher != nil {
		for k < len(list) {
			r := protocols.Request{Client: client, Timestamp: ev.Timestamp, Op: list[k].op}
			if r.Digest(h.cfg.Hasher) == ev.Digest {
				break
			}
			k++ // the operation was lost when the client crashed
		}
		if k == len(list) {
			return
		}
	}
	o := list[k]
	h.opsWithoutTimestamp[client] = append(list[:0], list[k+1:]...)
	o.timestamp, o.hasTimestamp = ev.Timestamp, true
	h.openOps[protocols.RequestKey{Client: client, Timestamp: ev.Timestamp}] = o
}

// onAgreed implements orderListener.
func (h *History) onAgreed(
	at protocols.Time, index uint64, client protocols.NodeID, timestamp uint64, _ protocols.Digest,
) {
	o := h.openOps[protocols.RequestKey{Client: client, Timestamp: timestamp}]
	if o == nil {
		h.onUnknownRequest()
		return
	}
	o.ordered, o.index, o.latestPriorInvocationTime = true, index, h.latestInvocationTime
	h.latestInvocationTime = max(h.latestInvocationTime, o.invokedAt)
	if !h.replayStopped {
		if h.cfg.Prepare != nil {
			h.cfg.Prepare(h.app, index)
		}
		o.expectedResult = append([]byte(nil), h.app.Apply(o.op, h.cfg.Verify)...)
		o.hasExpectedResult = true
		h.app.Release(h.app.Version())
	}
	h.checkIfComplete(at, o)
}

// onUnknownRequest implements orderListener.
func (h *History) onUnknownRequest() {
	if !h.replayStopped {
		h.replayStopped = true
		h.findings.giveUp(Linearizable,
			"a request was executed whose operation is not known (a client that is not correct, or not recorded)")
	}
	if h.cfg.Windows != nil {
		h.cfg.Windows.onUnknownRequest()
	}
}

// checkIfComplete checks an operation once it is both answered and ordered.
func (h *History) checkIfComplete(at protocols.Time, o *operation) {
	if !o.answered || !o.ordered {
		return
	}
	delete(h.openOps, protocols.RequestKey{Client: o.client, Timestamp: o.timestamp})
	if o.completedAt < o.latestPriorInvocationTime {
		h.findings.addViolation(Linearizable, at, o.client,
			"operation %s/%d at index %d was answered at %s, before an operation was invoked (at %s) that precedes it in the order",
			o.client.Name(), o.timestamp, o.index, time.Duration(o.completedAt),
			time.Duration(o.latestPriorInvocationTime))
	}
	if o.hasExpectedResult && string(o.expectedResult) != string(o.result) {
		h.findings.addViolation(Linearizable, at, o.client,
			"operation %s/%d at index %d was answered %x, the order gives %x", o.client.Name(), o.timestamp, o.index,
			truncateForDisplay(o.result), truncateForDisplay(o.expectedResult))
	}
}

func truncateForDisplay(b []byte) []byte { return b[:min(len(b), 32)] }

// onRoot implements orderListener. It compares a replica's state root with the root of the replay.
func (h *History) onRoot(at protocols.Time, node protocols.NodeID, index uint64, root protocols.Digest) {
	if h.replayStopped || h.app.Version() != index {
		return
	}
	if own := h.app.Root(); own != root {
		h.findings.addViolation(Root, at, node, "state root at index %d is %s, replaying the order gives %s",
			index, root, own)
	}
}

func (h *History) finish(at protocols.Time) {
	if h.checkerCfg.Finality == protocols.Immediate {
		for _, o := range h.answeredButUnorderedOps() {
			h.findings.addViolation(Linearizable, at, o.client, "operation %s/%d was answered but is not in the order",
				o.client.Name(), o.timestamp)
		}
	}
	if h.cfg.Windows != nil {
		h.cfg.Windows.finish(at)
	}
}

// answeredButUnorderedOps returns the operations that were answered and never executed
// by a correct replica, in order of client and timestamp.
func (h *History) answeredButUnorderedOps() []*operation {
	var out []*operation
	for _, o := range h.openOps {
		if o.answered && !o.ordered {
			out = append(out, o)
		}
	}
	sort.Slice(out, func(i, j int) bool {
		a, b := out[i], out[j]
		if a.client != b.client {
			return a.client < b.client
		}
		return a.timestamp < b.timestamp
	})
	return out
}
