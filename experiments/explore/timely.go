// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/internal/consensus/stealth"
	"github.com/edgebft/edgebft/protocols"
)

// Names of the invariants that checks.timely enables. Each invariant has a strategy of the same name, which tries to
// violate it.
const (
	invariantStableLeader = "stable-leader"
	invariantSlowLeader   = "slow-leader"
)

// maxTimelyWait is the longest that a request may wait with checks.timely, even with Byzantine replicas.
const maxTimelyWait = 30 * time.Second

// timelyProtocols lists the protocols whose guarantees include the invariants that the scenario key checks.timely
// enables. Many other protocols rotate their leaders by design.
var timelyProtocols = []string{"pbft", "quorum", "chain", "aliph", "rbft", "xpaxos"}

// guaranteesTimeliness reports whether a protocol is one of timelyProtocols, or a copy of one.
func guaranteesTimeliness(e *protocols.Entry) bool {
	return slices.Contains(timelyProtocols, originalName(e))
}

// originalName returns the name of the protocol from which e was copied with "new instance --from", or e.Name if e is
// not a copy. An entry counts as a copy if it is named after its first instance and declares a minimum throughput.
func originalName(e *protocols.Entry) string {
	if len(e.BaseInstances) > 0 && slices.Index(e.Instances, e.Name) == 0 && e.Throughput.AfterGST > 0 {
		return e.BaseInstances[0]
	}
	return e.Name
}

// monitorsLeader reports whether a protocol replaces a slow leader even if the leader's delays are too short to trigger
// a timeout.
func monitorsLeader(e *protocols.Entry) bool { return e.Name == "rbft" }

// mayExceedViewChangeBound reports whether XPaxos may need more view changes than its stated bounds allow for. That is
// the case with both reconfigurations and Byzantine replicas. XPaxos tries the synchronous groups in sequence until a
// group has no Byzantine member. Each epoch restarts that search, and added members make the search longer.
func mayExceedViewChangeBound(e *protocols.Entry, s *scenario.Scenario) bool {
	return e.FaultModel == protocols.CrossFault && s.Membership != nil && len(s.Byzantine()) > 0
}

// checkLeader checks the invariants on leaders after a run that has passed all other checks.
func (r *Simulator) checkLeader(x *simulation, out *Outcome) error {
	s, change := x.s, x.progress.firstLeaderChange
	if len(s.Faults)+len(s.Points) > 0 || s.Membership != nil {
		return nil
	}
	if change != nil && len(s.Byzantine()) == 0 {
		out.Verdict, out.Invariant, out.At, out.Node, out.Stalled = NoProgress, invariantStableLeader, change.at, change.node, change.at
		out.Detail = fmt.Sprintf("the leader is replaced although all replicas are correct and timely (%s)", x.progress)
	}
	if change == nil && monitorsLeader(x.Entry) && s.Edge() {
		return r.compareWithPublished(s, out)
	}
	return nil
}

// compareWithPublished is called if a slow leader was not replaced under the option "edge". It reruns the scenario
// without that option, and reports a failure in out if the published protocol does replace the leader. In the rerun,
// the leader adds only half the delay and the run lasts only half as long, so that a borderline case is not reported by
// chance.
func (r *Simulator) compareWithPublished(s *scenario.Scenario, out *Outcome) error {
	i := slices.IndexFunc(s.Adversaries, func(a scenario.Adversary) bool {
		return a.Attack == stealth.SlowDown && slices.Contains(a.Nodes, replicaNode(0))
	})
	if i < 0 {
		return nil
	}
	published, delay := cloneScenario(s), s.Adversaries[i].Options.Resolved.Duration("by")
	published.Options.Set[edge.Name] = "false"
	published.Options.Resolved = s.Options.Resolved.With(map[string]int64{edge.Name: 0})
	options := &published.Adversaries[i].Options
	options.Resolved = options.Resolved.With(map[string]int64{"by": int64(max(delay/2, time.Millisecond))})

	x := &simulation{s: published, blackBox: r.Harm, progress: newProgressTracker(s)}
	if err := x.build(&Simulator{parts: r.parts}); err != nil {
		return err
	}
	if err := x.advance(protocols.Time(s.Window.Total() / 2)); err != nil {
		return err
	}
	out.Events += x.Sim.Stats().Events
	if change := x.progress.firstLeaderChange; change != nil {
		out.Verdict, out.Invariant, out.Node, out.Stalled = NoProgress, invariantSlowLeader, 0, change.at
		out.Detail = fmt.Sprintf("with edge, a leader that adds %s stays for %s; without it, half of that delay is detected at %s",
			delay, s.Window.Total(), time.Duration(change.at).Round(time.Millisecond))
	}
	return nil
}
