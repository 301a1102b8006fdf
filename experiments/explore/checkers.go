// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"strings"

	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/netsim/observe"
	"github.com/edgebft/edgebft/protocols"
)

// checkers verify the safety of one run. They check the invariants of the replicated order, and that the histories of
// correct clients match this order. Liveness is left to simulation.run, because it is required only after GST.
type checkers struct {
	checker *observe.Checker
	history *observe.History
	// hasByzantineClient is set if the run has a Byzantine client. Once that client has sent requests, the replicas'
	// replies are no longer compared with each other.
	hasByzantineClient bool
}

func newCheckers(x *simulation) *checkers {
	j := new(checkers)
	for c := range protocols.NodeID(x.s.Clients) {
		j.hasByzantineClient = j.hasByzantineClient || x.Lies(protocols.FirstClient+c)
	}
	for i := range x.s.Gateways.Options().Count {
		j.hasByzantineClient = j.hasByzantineClient || !x.followsProtocol(x.s.GatewayIDs(i)[0])
	}
	h := observe.HistoryConfig{First: protocols.FirstClient, NewApplication: x.Config.NewApplication}
	if x.scheme != nil {
		h.Verify = func(c protocols.SigCheck) bool { return c.Valid(x.scheme) }
	}
	if x.market != nil {
		h.NewApplication = x.newReplayApp
	}
	if x.sessions != nil {
		h.NewApplication = func() protocols.Application { return x.sessions.model }
	}
	if x.s.Checks.Linearizability && x.s.Workload.App == "kv" && x.s.Gateways == nil { // gateway batches span many keys
		h.Windows = observe.NewWindows(run.KVModel(), x.s.Checks.Timeout.Std(), x.s.Checks.Timeout.Std())
	}
	j.history = observe.NewHistory(h)
	j.checker = observe.New(observe.Config{
		N: x.s.Machines(), Finality: x.Entry.Finality, StopAtFirst: true, Restarts: true, History: j.history,
		Correct: x.followsProtocol, Table: x.Kernel.Table,
	})
	return j
}

// blackBoxChecker is a checker that ignores the messages between replicas.
type blackBoxChecker struct{ checker *observe.Checker }

// Observe implements protocols.Observer.
func (h blackBoxChecker) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	h.checker.Observe(at, node, ev)
}

// Finish implements protocols.Observer.
func (h blackBoxChecker) Finish(at protocols.Time) []protocols.Violation { return h.checker.Finish(at) }

// Restarted implements netsim.Restarter.
func (h blackBoxChecker) Restarted(node protocols.NodeID) { h.checker.Restarted(node) }

// Stopped implements netsim.Stopper.
func (h blackBoxChecker) Stopped() string { return h.checker.Stopped() }

// finish sets the verdict to Undecided if the linearizability check was inconclusive.
func (j *checkers) finish(out *Outcome) {
	r := j.checker.Report()
	if r.Linearizable == observe.Undecided && !j.hasByzantineClient {
		out.Verdict, out.Invariant = Undecided, observe.Linearizable
		out.Detail = strings.Join(append(r.Notes, r.Unchecked...), "; ")
	}
}
