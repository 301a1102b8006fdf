// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/sweep"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// IdentityList prints the identities of a cluster's clients and portals.
func IdentityList(ctx context.Context, w IO, dir string) error {
	c, _, err := openToRead(ctx, w, dir)
	if err != nil {
		return err
	}
	return printIdentities(w, c)
}

func printIdentities(w IO, c *deploy.Cluster) error {
	type identity struct {
		Name  string `json:"name"`
		First int64  `json:"first"`
		Count int    `json:"count"`
		State string `json:"state"`
	}
	list, rows := []identity{}, [][]string(nil)
	for _, x := range c.Identities() {
		state := "granted"
		if x.Revoked {
			state = "revoked"
		}
		list = append(list, identity{x.Name, x.First, x.Count, state})
		rows = append(rows, []string{x.Name, fmt.Sprint(x.First), fmt.Sprint(x.Count), state})
	}
	if w.JSON {
		return w.printJSON(list)
	}
	return sweep.WriteTable(w.Out, []string{"identity", "first client id", "ids", "state"}, rows)
}

// IdentityChange adds or revokes the identity of a client process or a portal through a reconfiguration.
func IdentityChange(ctx context.Context, w IO, o MemberOptions, name string, revoke bool) error {
	c, _, unlock, err := openToChange(ctx, w, o.Dir)
	if err != nil {
		return err
	}
	defer unlock()
	x, err := c.IdentityToChange(name, revoke)
	if err = cmp.Or(c.MayChange(), err); err != nil {
		return err
	}
	if revoke && x.Revoked {
		return printIdentities(w, c)
	}
	guard, err := newToleranceGuard(ctx, c, &o)
	if err != nil {
		return err
	}
	r := c.Record()
	plan, _, err := c.Step(nil, nil, int(r.F))
	if err != nil {
		return err
	}
	plan.Version = epoch.Cofactored // older releases would ignore the change
	reissued := x.Revoked
	switch x.Revoked = revoke; {
	case o.DryRun && revoke:
		return w.printDryRun("revoke %s, at cluster version %d", name, max(plan.Version, r.Version))
	case o.DryRun:
		return w.printDryRun("grant %s to a new key, at cluster version %d", name, max(plan.Version, r.Version))
	case !revoke:
		if err := c.NewIdentityKey(&x, time.Now()); err != nil {
			return err
		}
	}
	if reissued {
		if err := c.ContinueIdentity(ctx, &x); err != nil {
			fmt.Fprintf(w.Err, "warning: cannot read the last timestamps of %s from the cluster: %v; if its previous "+
				"holder's clock was ahead, its requests get no replies, and you need a new identity\n", name, err)
		}
	}
	if r.Version < plan.Version {
		fmt.Fprintf(w.Err, "raising the cluster version to %d, which changes of identities need\n", plan.Version)
	}
	plan.Settings = []epoch.Setting{x.Setting(r.Epoch + 1)}
	guard.chooseLeader(plan)
	if err := w.reconfigure(ctx, c, plan); err != nil {
		return err
	}
	switch portal := strings.HasPrefix(name, "portal-"); {
	case portal && revoke:
		fmt.Fprintln(w.Err, "ledger time advances only while another portal runs without --no-clock, or portal clock runs. If the key was stolen, also delete the portal's broker.key")
	case portal && slices.ContainsFunc(c.Present(), c.Elsewhere) && !usesSSH(&o.SSH):
		fmt.Fprintf(w.Err, "to install the portal: edgebft cluster deploy %s --portals HOST,...\n", o.Dir)
	}
	if err := w.deployIfSSH(ctx, o.Dir, o.SSH); err != nil {
		return fmt.Errorf("the identity has changed, but edgebft cluster deploy must still copy the files: %w", err)
	}
	return printIdentities(w, c)
}
