// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"fmt"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/remote"
)

// MemberMove assigns the addresses in o.Hosts to the members in o.Remove, or to all members if o.Remove is empty. It
// needs no running replica.
func MemberMove(ctx context.Context, w IO, o MemberOptions) error {
	c, _, unlock, err := openToChange(ctx, w, o.Dir)
	if err != nil {
		return err
	}
	defer unlock()
	ids := o.Remove
	if len(ids) == 0 {
		ids = c.Present()
	}
	move, err := c.PlanMove(ids, o.Hosts)
	if err != nil {
		return err
	}
	if err := w.checkMove(ctx, c, move.Cluster, &o); err != nil {
		return err
	}
	if o.DryRun {
		return w.printDryRun("move the replicas %v to %v", ids, o.Hosts)
	}
	if err := move.Save(); err != nil {
		return err
	}
	if err := w.deployIfSSH(ctx, o.Dir, o.SSH); err != nil {
		return err
	}
	if !usesSSH(&o.SSH) {
		fmt.Fprintf(w.Err, "next, restart the moved replicas with the new files; on other machines: edgebft cluster deploy %s\n", o.Dir)
	}
	return printMembers(w, move.Cluster)
}

// checkMove guards against a typo in the new addresses. With SSH access, it checks that the replicas are installed on
// their new hosts. Without SSH access, it checks that the replicas no longer answer at their old addresses.
func (w IO) checkMove(ctx context.Context, old, moved *deploy.Cluster, o *MemberOptions) error {
	if usesSSH(&o.SSH) {
		look := w.completeSSHOptions(o.SSH)
		look.Look, look.Installed = true, !o.Force
		_, err := remote.Deploy(ctx, moved.Cluster, look)
		return err
	}
	list, err := old.Status(ctx)
	for _, st := range list {
		if to := moved.Replicas[st.Replica].Address; st.State != "down" && st.Address != to && !o.Force {
			return exit.Errorf(exit.Usage, "replica %d is still running at %s, and would count as a fault until it runs at %s; nothing was changed. Stop it first, check the new host with --user, or add --force", st.Replica, st.Address, to)
		}
	}
	return err
}
