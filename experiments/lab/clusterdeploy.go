// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/remote"
	"github.com/edgebft/edgebft/experiments/sweep"
)

// DeployOptions are the flags of edgebft cluster deploy.
type DeployOptions struct {
	Dir string
	remote.Options
}

// ClusterDeploy installs or updates the replicas of a cluster on their machines.
func ClusterDeploy(ctx context.Context, w IO, o DeployOptions) error {
	c, _, err := openAtCurrentEpoch(ctx, w, o.Dir)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	list, err := w.deploy(ctx, c, o.Options)
	if err != nil && ctx.Err() != nil {
		err = exit.Errorf(exit.Interrupted, "interrupted; run the same command again to resume")
	}
	if w.JSON {
		if list == nil {
			return err
		}
		if e := w.printJSON(list); e != nil {
			return e
		}
		return err
	}
	if err != nil {
		return err
	}
	var rows [][]string
	for _, m := range list {
		if m.Offline {
			rows = append(rows, []string{m.Follower, m.Destination, "-", "-", "-", "offline, skipped"})
			continue
		}
		state := "up to date"
		switch {
		case o.Look && m.Found.Active && m.Found.CaughtUp:
			state = "running"
		case o.Look && m.Found.Active:
			state = "running, but: " + m.Found.Behind
		case o.Look:
			state = "ready to deploy"
		case m.Started:
			state = fmt.Sprintf("started, %d files updated", len(m.Changed))
		}
		rows = append(rows, []string{cmp.Or(m.Portal, m.Gateway, m.Follower, strconv.Itoa(m.Replica)), m.Destination, m.Found.Processor, strconv.FormatInt(m.Found.Free>>10, 10), m.Found.Ahead.Round(time.Second).String(), strings.TrimSpace(state)})
	}
	header := []string{"replica", "machine", "architecture", "free MB", "clock offset", "state"}
	if err := sweep.WriteTable(w.Out, header, rows); err != nil || o.Look {
		return err
	}
	return printPortals(ctx, w, c)
}

// deploy updates all machines. Replicas come first, so that an unreachable portal, HTTP gateway or follower cannot
// delay them.
func (w IO) deploy(ctx context.Context, c *deploy.Cluster, o remote.Options) ([]remote.Machine, error) {
	o = w.completeSSHOptions(o)
	if !o.Look {
		defer w.updatePrometheusTargets(c.Dir)
	}
	if list, err := remote.CheckServices(ctx, c.Cluster, o); err != nil {
		return list, err
	}
	replicas, err := remote.Deploy(ctx, c.Cluster, o)
	if err != nil {
		return replicas, err
	}
	portals, err := remote.DeployPortals(ctx, c.Cluster, o)
	if err != nil && !o.Look {
		err = fmt.Errorf("the replicas are up to date; on the portals, %w", err)
	}
	gateways, failed := remote.DeployGateways(ctx, c.Cluster, o)
	if failed != nil && !o.Look {
		failed = fmt.Errorf("the replicas are up to date; on the gateways, %w", failed)
	}
	err = errors.Join(err, failed)
	followers, failed := remote.DeployFollowers(ctx, c.Cluster, o)
	w.warnOfOfflineLeaves(c.Dir, followers)
	if failed != nil && !o.Look {
		failed = fmt.Errorf("the replicas are up to date, but %w", failed)
	}
	return slices.Concat(replicas, portals, gateways, followers), errors.Join(err, failed)
}

// usesSSH reports whether the options specify SSH access to the machines.
func usesSSH(o *remote.Options) bool { return o.User != "" || o.SSHConfig != "" || len(o.Machines) > 0 }

// deployTimeout is how long a replica may take to catch up when the deployment is a step of another command (see
// deployIfSSH).
const deployTimeout = 5 * time.Minute

// deployIfSSH deploys the cluster as a step of another command. It does nothing without SSH options.
func (w IO) deployIfSSH(ctx context.Context, dir string, o remote.Options) error {
	if !usesSSH(&o) {
		return nil
	}
	c, _, err := openCluster(w, dir)
	if err == nil && slices.ContainsFunc(c.Present(), c.Elsewhere) {
		o.Wait = cmp.Or(o.Wait, deployTimeout)
		_, err = w.deploy(ctx, c, o)
	}
	return err
}

// copyMembershipToMachines copies the current membership to the remote machines after a change. The machines need that
// copy only after a disk loss, so a failure only prints a warning.
func (w IO) copyMembershipToMachines(ctx context.Context, c *deploy.Cluster, o remote.Options) {
	if usesSSH(&o) && slices.ContainsFunc(c.Present(), c.Elsewhere) {
		if err := remote.ShareMembership(ctx, c.Cluster, w.completeSSHOptions(o)); err != nil {
			fmt.Fprintf(w.Err, "warning: the change is complete, but some machines lack its files; run edgebft cluster deploy %s later: %v\n", c.Dir, err)
		}
	}
}

// printDryRun prints what a command would do.
func (w IO) printDryRun(format string, args ...any) error {
	plan := fmt.Sprintf(format, args...)
	if w.JSON {
		return w.printJSON(struct {
			Would string `json:"would"`
		}{plan})
	}
	_, err := fmt.Fprintf(w.Out, "this would %s; nothing was changed\n", plan)
	return err
}

// ClusterUninstall removes the services, keys and data from some hosts, or from all hosts of a cluster.
func ClusterUninstall(ctx context.Context, w IO, dir string, o remote.UninstallOptions) error {
	c, _, err := openAtCurrentEpoch(ctx, w, dir)
	if err != nil {
		return err
	}
	list, err := remote.Uninstall(ctx, c.Cluster, o)
	if err != nil {
		return err
	}
	if !o.Look {
		w.updatePrometheusTargets(dir)
	}
	for _, m := range list {
		if m.Offline {
			fmt.Fprintf(w.Err, "warning: skipping the offline leaf at %s, which keeps its key and data; when it returns, "+
				"repeat this command with --hosts %[1]s\n", m.Destination)
		}
	}
	if w.JSON {
		return w.printJSON(list)
	}
	verb := "deleted"
	if o.Look {
		verb = "would delete"
	}
	for _, m := range slices.DeleteFunc(list, func(m remote.Uninstalled) bool { return m.Offline }) {
		fmt.Fprintf(w.Out, "%s: %s %s\n", m.Destination, verb, cmp.Or(strings.Join(m.Had, " and "), "no keys or data, because there are none"))
	}
	return nil
}
