// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// toleranceGuard refuses changes after which the cluster would tolerate fewer faults than it does now.
type toleranceGuard struct {
	c             *deploy.Cluster
	o             *MemberOptions
	runningIDs    []int // members that are running
	stoppedIDs    []int // replicas that do not answer
	healthBefore  clusterHealth
	statusUnknown bool // no member answers, so all are assumed to run
}

func newToleranceGuard(ctx context.Context, c *deploy.Cluster, o *MemberOptions) (*toleranceGuard, error) {
	list, err := c.Status(ctx)
	if err != nil {
		return nil, err
	}
	return guardFromStatus(ctx, c, o, list)
}

func guardFromStatus(ctx context.Context, c *deploy.Cluster, o *MemberOptions, list []deploy.Status) (*toleranceGuard, error) {
	if err := checkReplicasRunFromThisDir(ctx, c, list); err != nil && !o.Force {
		return nil, err
	}
	if err := c.CheckEdge(list); err != nil {
		return nil, err
	}
	g := &toleranceGuard{c: c, o: o}
	for _, st := range list {
		if st.State == "up" && !st.Said.Learns && slices.Contains(c.Present(), st.Replica) {
			g.runningIDs = append(g.runningIDs, st.Replica)
		} else if st.State == "down" {
			g.stoppedIDs = append(g.stoppedIDs, st.Replica)
		}
	}
	if len(g.runningIDs) == 0 && slices.ContainsFunc(c.Present(), c.Elsewhere) { // a firewall may block the status ports
		g.runningIDs, g.stoppedIDs, g.statusUnknown = c.Present(), nil, true
	}
	members, f := c.Size()
	g.healthBefore = newClusterHealth(c, members, f, len(g.runningIDs))
	if g.healthBefore.spareFaults() < 0 && !o.Force {
		return nil, exit.Errorf(exit.Infrastructure, "cannot reconfigure: %s; see edgebft cluster status %s, or add --force to try anyway", g.healthBefore, c.Dir)
	}
	return g, nil
}

// checkReplicasRunFromThisDir returns an error if a local replica runs from another copy of the cluster's directory.
// That replica would not find the new keys that are written to this copy.
func checkReplicasRunFromThisDir(ctx context.Context, c *deploy.Cluster, list []deploy.Status) error {
	for _, st := range list {
		if st.State != "up" || st.PID != 0 || c.Elsewhere(st.Replica) {
			continue
		}
		if _, err := node.Tell(ctx, c.Path(deploy.ReplicaName(st.Replica))); errors.Is(err, node.ErrNotRunning) {
			return exit.Errorf(exit.Usage, "replica %d runs on this machine from another copy of %s: use that copy; nothing was changed", st.Replica, c.Dir)
		}
	}
	return nil
}

// healthAfter predicts the health after a change. The parameter join is the number of new replicas, and the parameter
// absent is how many of them are not running.
func (g *toleranceGuard) healthAfter(join, absent int, leave []int) clusterHealth {
	members := g.healthBefore.memberCount + join - len(leave)
	f := g.c.Most(members)
	if g.o.F >= 0 {
		f = min(f, g.o.F)
	}
	stay := slices.DeleteFunc(slices.Clone(g.runningIDs), func(id int) bool { return slices.Contains(leave, id) })
	return newClusterHealth(g.c, members, f, len(stay)+join-absent)
}

// allows reports whether a change preserves the fault tolerance, or the operator has accepted the reduction.
func (g *toleranceGuard) allows(after clusterHealth) bool {
	required := g.healthBefore.spareFaults()
	if g.o.F >= 0 {
		required = min(required, g.o.F)
	}
	return g.o.Force || after.spareFaults() >= required
}

// checkChange checks a change under the assumption that all new replicas will run.
func (g *toleranceGuard) checkChange(join int, leave []int) error {
	switch after := g.healthAfter(join, 0, leave); {
	case g.o.F > after.f:
		return exit.Errorf(exit.Usage, "%d members tolerate at most %d faults, not %d; nothing was changed", after.memberCount, after.f, g.o.F)
	case g.allows(after):
		return nil
	case after.spareFaults() == after.f:
		return exit.Errorf(exit.Usage, "this change lowers f from %d to %d; nothing was changed. Confirm it with --f %[2]d", g.healthBefore.f, after.f)
	default:
		return exit.Errorf(exit.Usage, "this change lowers the fault tolerance, because a member is down (afterwards: %s); nothing was changed. Restart or replace that member first, or add --force", after)
	}
}

// checkAbsentJoiners returns an error if any joining replica is not running. There are two exceptions:
//   - --force is set;
//   - the change removes at least one stopped member for each such replica, and the fault tolerance remains acceptable.
func (g *toleranceGuard) checkAbsentJoiners(join int, absent []deploy.Status, leave []int) error {
	dead := slices.DeleteFunc(slices.Clone(leave), func(id int) bool { return slices.Contains(g.runningIDs, id) })
	if len(absent) == 0 || g.o.Force || len(absent) <= len(dead) && g.allows(g.healthAfter(join, len(absent), leave)) {
		return nil
	}
	st := absent[0]
	return exit.Errorf(exit.Usage, `the new replica %d is not running at %s (%s), and would count as a fault; the members are unchanged.
To install it and continue, rerun this command with --user NAME. If a firewall blocks only its status port, add --force.
If the address is wrong, rerun it with the right one, or cancel: edgebft cluster member remove %s %[1]d`, st.Replica, st.Address, st.Reason, g.c.Dir)
}

// checkRestart checks that the given members can restart in turn without stopping the cluster.
func (g *toleranceGuard) checkRestart(ids []int) error {
	stops := g.healthBefore.spareFaults() == 0 && g.healthBefore.availableCount < g.healthBefore.memberCount
	if stops && !g.o.Force && slices.ContainsFunc(ids, func(id int) bool { return slices.Contains(g.runningIDs, id) }) {
		return exit.Errorf(exit.Usage, "a new key needs a restart, but only %s. Nothing was changed; restart or replace the missing members first, or add --force", g.healthBefore)
	}
	return nil
}

// chooseLeader selects a running member as leader of the next epoch, because a stopped leader would force a view
// change. The parameter "except" lists the members that must not be chosen, because they leave or restart. A plan that
// needs further approvals is left unchanged, because it must be identical in every run of the command.
func (g *toleranceGuard) chooseLeader(plan *epoch.Plan, except ...int) {
	for _, m := range g.c.Record().Members {
		if slices.Contains(g.runningIDs, int(m.ID)) && !slices.Contains(except, int(m.ID)) {
			led := *plan
			if led.Lead = m.ID; g.c.Approved(&led) {
				plan.Lead = m.ID
			}
			return
		}
	}
}

// awaitReady waits until the given number of members are ready, so that the next command sees the expected fault
// tolerance.
func (g *toleranceGuard) awaitReady(ctx context.Context, w IO, members int) error {
	for deadline := time.Now().Add(g.o.Wait); ; time.Sleep(50 * time.Millisecond) {
		list, err := g.c.Status(ctx)
		h := healthOf(g.c, list)
		if err = cmp.Or(err, ctx.Err()); err != nil || h.availableCount >= members || g.statusUnknown {
			return err
		}
		if time.Now().After(deadline) {
			fmt.Fprintf(w.Err, "warning: the members have changed, but after %v: %s\n", g.o.Wait, h)
			return nil
		}
	}
}

// printPlan prints the outcome of a change without making it.
func (g *toleranceGuard) printPlan(w IO, join int, leave []int) error {
	after := g.healthAfter(join, 0, leave)
	if w.JSON {
		return w.printJSON(struct {
			Join  int   `json:"join"`
			Leave []int `json:"leave"`
			N     int   `json:"n"`
			F     int   `json:"f"`
			Spare int   `json:"spare"`
		}{join, append([]int{}, leave...), after.memberCount, after.f, after.spareFaults()})
	}
	_, err := fmt.Fprintf(w.Out, "now: %s\nchange: add %d, remove %d %v\nonce all new replicas run: %s\nnothing was changed\n", g.healthBefore, join, len(leave), leave, after)
	return err
}
