// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/remote"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// KeyRotate performs a rolling rotation of the members' keys. Afterwards, an old key no longer authenticates its
// replica.
func KeyRotate(ctx context.Context, w IO, o MemberOptions) error {
	c, _, unlock, err := openToChange(ctx, w, o.Dir)
	if err != nil {
		return err
	}
	defer unlock()
	if err := cmp.Or(c.MayChange(), c.MayTakeKeys()); err != nil {
		return err
	}
	ids := o.Remove
	if len(ids) == 0 {
		ids = c.Present()
	}
	for _, id := range ids {
		if !slices.Contains(c.Present(), id) {
			return exit.Errorf(exit.Usage, "replica %d is not a member; see edgebft cluster member list", id)
		}
	}
	guard, err := newToleranceGuard(ctx, c, &o)
	if err != nil {
		return err
	}
	if err := guard.checkRestart(ids); err != nil {
		return err
	}
	if o.DryRun && keyRotationNeedsUpgrade(c) {
		return w.printDryRun("raise the cluster version to %d, and give the replicas %v new keys one at a time", epoch.Cofactored, ids)
	} else if o.DryRun {
		return w.printDryRun("give the replicas %v new keys, and restart them one at a time", ids)
	}
	if err := w.enableKeyRotation(ctx, c); err != nil {
		return err
	}
	done, err := c.IntendRotation(ids)
	if err != nil {
		return err
	}
	if done > 0 {
		fmt.Fprintf(w.Err, "the keys of replicas %v were rotated before this command paused for approvals; resuming with replica %d\n", ids[:done], ids[done])
	}
	for _, id := range ids[done:] {
		m, remoteCert, err := w.generateNextKey(ctx, c, id, o)
		if err != nil {
			return err
		}
		plan, _, err := c.Step(nil, nil, int(c.Record().F))
		if err != nil {
			return err
		}
		plan.Add = append(slices.DeleteFunc(plan.Add, func(x epoch.Member) bool { return x.ID == m.ID }), m)
		c.Reseat(plan)
		for _, other := range c.Present() {
			if other != id { // the replica that restarts must not be the leader
				plan.Lead = protocols.NodeID(other)
			}
		}
		plan.Force = o.Force
		guard.chooseLeader(plan, id)
		if err := c.Change(ctx, plan, slog.New(slog.DiscardHandler), nil); err != nil {
			return err
		}
		if remoteCert != nil {
			if err := c.Renewed(id, remoteCert); err != nil {
				return err
			}
		}
		if slices.Contains(guard.stoppedIDs, id) {
			fmt.Fprintf(w.Err, "replica %d is not running; it will use its new key when it starts\n", id)
			continue
		}
		wait, cancel := context.WithTimeout(ctx, o.Wait)
		if remoteCert == nil {
			err = c.Turned(wait, id)
		}
		if err == nil {
			err = c.CaughtUp(wait, id)
		}
		cancel()
		if err != nil {
			return err
		}
		if !w.Quiet {
			fmt.Fprintf(w.Err, "replica %d has a new key\n", id)
		}
	}
	w.copyMembershipToMachines(ctx, c, o.SSH)
	_, err = c.IntendRotation(nil)
	return err
}

func keyRotationNeedsUpgrade(c *deploy.Cluster) bool {
	r := c.Record()
	return c.Turns() == 0 && protocols.FaultModel(r.Model) == protocols.CrossFault && r.Version < epoch.Cofactored
}

// enableKeyRotation submits a reconfiguration if the cluster needs one before a key can be rotated. There are two
// cases:
//   - The members are too few to rotate a key under the current cluster version, so the version is raised.
//   - A minimal XFT cluster is still in its first epoch, whose record lacks the addresses that distinguish a rotation
//     from a replacement.
func (w IO) enableKeyRotation(ctx context.Context, c *deploy.Cluster) error {
	r := c.Record()
	needsAddresses := c.Turns() == 0 && protocols.FaultModel(r.Model) == protocols.CrossFault && r.Epoch == 0
	if !keyRotationNeedsUpgrade(c) && !needsAddresses {
		return nil
	}
	plan, _, err := c.Step(nil, nil, int(r.F))
	if err != nil {
		return err
	}
	if plan.Version = epoch.Cofactored; r.Version < plan.Version {
		fmt.Fprintf(w.Err, "raising the cluster version to %d, which %d members need to rotate keys\n",
			plan.Version, len(r.Members))
	}
	return w.reconfigure(ctx, c, plan)
}

// generateNextKey generates the next key of a replica on the replica's machine, and returns the member with that key.
// For a remote replica it also returns the new certificate.
func (w IO) generateNextKey(ctx context.Context, c *deploy.Cluster, id int, o MemberOptions) (epoch.Member, []byte, error) {
	if !c.Elsewhere(id) {
		m, err := c.NewKey(id, time.Now())
		return m, nil, err
	}
	m := c.Member(id)
	var certificate []byte
	err := remote.NextKeys(ctx, c.Cluster, id, w.completeSSHOptions(o.SSH), func(k node.Keys) (_ []byte, err error) {
		m.TLS, m.Verify, m.Agree = protocols.Digest(k.TLS), protocols.Digest(k.Verify), protocols.Digest(k.Agree)
		certificate, err = c.CertifyNext(id, k, time.Now())
		return certificate, err
	})
	return m, certificate, err
}
