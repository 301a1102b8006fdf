// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"strings"

	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/netsim/observe"
	"github.com/edgebft/edgebft/protocols"
)

// judges watch one run: the invariants of the replicated order, and the
// histories of the correct clients against it. (Liveness is the business of
// simulation.run, which knows the phases.)
type judges struct {
	checker *observe.Checker
	history *observe.History
	// blind: a Byzantine client takes part. After its requests the replies of replicas are not compared any
	// more.
	blind bool
}

func newJudges(x *simulation) *judges {
	j := new(judges)
	for c := range protocols.NodeID(x.s.Clients) {
		j.blind = j.blind || x.Lies(protocols.FirstClient+c)
	}
	for i := range x.s.Gateways.Options().Count {
		j.blind = j.blind || !x.followsProtocol(x.s.GatewayIDs(i)[0])
	}
	h := observe.HistoryConfig{First: protocols.FirstClient, NewApplication: x.Config.NewApplication}
	if x.scheme != nil {
		h.Verify = func(c protocols.SigCheck) bool { return c.Valid(x.scheme) }
	}
	if x.market != nil {
		h.NewApplication = x.witness
	}
	if x.s.Checks.Linearizability && x.s.Workload.App == "kv" && x.s.Gateways == nil { // a batch concerns several keys
		h.Windows = observe.NewWindows(run.KVModel(), x.s.Checks.Timeout.Std(), x.s.Checks.Timeout.Std())
	}
	j.history = observe.NewHistory(h)
	j.checker = observe.New(observe.Config{
		N: x.s.Machines(), Finality: x.Entry.Finality, StopAtFirst: true, Restarts: true, History: j.history,
		Correct: x.followsProtocol, Table: x.Kernel.Table,
	})
	return j
}

// harm is a checker that ignores the messages between replicas.
type harm struct{ checker *observe.Checker }

// Observe implements protocols.Observer.
func (h harm) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	h.checker.Observe(at, node, ev)
}

// Finish implements protocols.Observer.
func (h harm) Finish(at protocols.Time) []protocols.Violation { return h.checker.Finish(at) }

// Restarted implements netsim.Restarter.
func (h harm) Restarted(node protocols.NodeID) { h.checker.Restarted(node) }

// Stopped implements netsim.Stopper.
func (h harm) Stopped() string { return h.checker.Stopped() }

// finish turns checks without a decision into a verdict.
func (j *judges) finish(out *Outcome) {
	r := j.checker.Report()
	if r.Linearizable == observe.Undecided && !j.blind {
		out.Verdict, out.Invariant = Undecided, observe.Linearizable
		out.Detail = strings.Join(append(r.Notes, r.Unchecked...), "; ")
	}
}
