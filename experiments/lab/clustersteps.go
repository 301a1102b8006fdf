// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// membershipChange divides a membership change into a sequence of reconfigurations, each small enough for the members
// to accept.
type membershipChange struct {
	*toleranceGuard
	joiningIDs, leavingIDs []int // replicas that have yet to join or leave
	accountByReplica       map[int]int64
	joinersRunning         bool // all new replicas are running
}

func (s *membershipChange) run(ctx context.Context, w IO) error {
	for len(s.joiningIDs) > 0 || len(s.leavingIDs) > 0 || s.c.More(s.o.F) {
		plan, err := s.planNextStep()
		if err != nil {
			return err
		}
		if s.o.Replace && s.removesRunningMember(plan) {
			if err := s.awaitSuccessors(ctx); err != nil {
				return err
			}
		}
		s.chooseLeader(plan, s.leavingIDs...)
		if err := w.reconfigure(ctx, s.c, plan); err != nil {
			return err
		}
		s.joiningIDs = slices.DeleteFunc(s.joiningIDs, func(id int) bool { return slices.Contains(s.c.Present(), id) })
		s.leavingIDs = slices.DeleteFunc(s.leavingIDs, s.c.Gone)
	}
	return nil
}

// planNextStep plans the next reconfiguration. Replacing a running member takes two reconfigurations, so that the old
// member leaves only after its successor has caught up.
func (s *membershipChange) planNextStep() (*epoch.Plan, error) {
	if !s.o.Replace {
		return s.plan(s.joiningIDs, s.leavingIDs, s.o.F)
	}
	_, f := s.c.Size()
	if surplus := len(s.leavingIDs) - len(s.joiningIDs); surplus > 0 { // remove the members whose successors have joined
		return s.plan(nil, s.leavingIDs[:surplus], s.o.F)
	}
	count := min(len(s.leavingIDs), s.c.Turns())
	join := s.joiningIDs[:min(max(count, 1), len(s.joiningIDs))]
	plan, err := s.plan(join, s.leavingIDs[:count], s.o.F)
	if err != nil || len(s.leavingIDs) == 0 {
		return plan, err
	}
	first, err := s.plan(join, nil, f)
	if err != nil {
		return nil, err
	}
	if count == 0 { // with 2f+1 members, a swap takes two steps that are approved separately
		return first, nil
	}
	split := s.joinersRunning && s.removesRunningMember(plan)
	// If the administrators have approved only one of the two plans, use that plan.
	if approved := s.c.Approved(first); approved != s.c.Approved(plan) {
		split = approved
	}
	if !split {
		return plan, nil
	}
	then := &epoch.Plan{F: plan.F, Lead: protocols.Nobody}
	for _, id := range s.leavingIDs[:min(len(join), len(s.leavingIDs))] {
		then.Remove = append(then.Remove, protocols.NodeID(id))
	}
	return first, s.c.ApproveBoth(first, then)
}

func (s *membershipChange) plan(join, leave []int, f int) (*epoch.Plan, error) {
	plan, _, err := s.c.Step(join, leave, f)
	if err != nil {
		return nil, err
	}
	for _, id := range join {
		deploy.Pay(plan, id, s.accountByReplica[id])
	}
	return plan, nil
}

func (s *membershipChange) removesRunningMember(plan *epoch.Plan) bool {
	return slices.ContainsFunc(plan.Remove, func(id protocols.NodeID) bool { return slices.Contains(s.runningIDs, int(id)) })
}

// awaitSuccessors waits until the replacements of the leaving members have completed their state transfer.
func (s *membershipChange) awaitSuccessors(ctx context.Context) error {
	members := s.c.Present()
	successors := members[len(members)-max(len(s.leavingIDs)-len(s.joiningIDs), 0):]
	for deadline := time.Now().Add(s.o.Wait); len(successors) > 0 && !s.o.Force && !s.statusUnknown; time.Sleep(50 * time.Millisecond) {
		list, err := s.c.Status(ctx)
		i := slices.IndexFunc(list, func(st deploy.Status) bool {
			return slices.Contains(successors, st.Replica) && (st.State != "up" || st.Said.Height == 0 || st.Said.Behind != "")
		})
		if err = cmp.Or(err, ctx.Err()); err != nil || i < 0 {
			return err
		}
		if time.Now().After(deadline) {
			return exit.Errorf(exit.Infrastructure, "replica %d has joined but has not caught up within %v (%s), so no member has left; rerun this command to continue",
				list[i].Replica, s.o.Wait, cmp.Or(list[i].Reason, list[i].Said.Behind, "state transfer"))
		}
	}
	return nil
}
