// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/followerdir"
	"github.com/edgebft/edgebft/experiments/remote"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// checkFollowerHosts validates o.Hosts. It refuses to assign an existing leaf to a second machine, because a leaf must
// not run twice. The host may still be changed if the first machine was never reached, since that machine's name may
// have been a typo.
func checkFollowerHosts(c *deploy.Cluster, o *FollowerOptions) error {
	if len(o.Hosts) == 0 {
		return nil
	}
	if !slices.ContainsFunc(c.Present(), c.Elsewhere) {
		return exit.Errorf(exit.Usage, "%s has loopback addresses, which other machines cannot reach; omit --hosts", o.Dir)
	}
	leaves, err := followerdir.Leaves(c.Cluster)
	for _, f := range leaves {
		i := slices.Index(o.Names, f.Name)
		if i >= 0 && f.Valid() && f.Host != "" && !followerdir.SameMachine(f.Host, o.Hosts[i]) &&
			!followerdir.Pending(c.Cluster, f.Name) {
			return exit.Errorf(exit.Usage, "%s belongs on %s and must not run twice; choose another name, or remove it "+
				"and add it again; if only the machine's address has changed, correct %s",
				f.Name, f.Host, followerdir.Path(c.Cluster, f.Name, followerdir.HostExt))
		}
	}
	return err
}

// checkFollowerMachines checks the machines on which the named followers would run, and changes nothing. The parameter
// plan is the reconfiguration that enrols the named relays, or nil. The function returns the followers that get a new
// machine.
func checkFollowerMachines(
	ctx context.Context, w IO, c *deploy.Cluster, o *FollowerOptions, plan *epoch.Plan,
) (placed []string, err error) {
	all, err := followerdir.All(c.Cluster)
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(f followerdir.Follower) bool { return !f.Valid() || f.Host == "" })
	addresses := make(map[string]string)
	if plan != nil {
		for _, r := range c.Followers(&epoch.Record{Settings: plan.Settings}).Relays {
			if old := c.Followers(c.Record()).Relay(r.Slot); r.Since > c.Record().Epoch &&
				(old == nil || old.Address != r.Address) {
				addresses[enrol.Name(enrol.RelayID(r.Slot))] = r.Address
			}
		}
	}
	var hosts []remote.FollowerHost
	for i, name := range o.Names {
		h := remote.FollowerHost{Name: name}
		known := slices.IndexFunc(all, func(f followerdir.Follower) bool { return f.Name == name })
		switch {
		case len(o.Hosts) > 0:
			h.Host = o.Hosts[i]
		case addresses[name] != "":
			h.Host = followerdir.RelayHost(c.Cluster, name, addresses[name])
		case known >= 0:
			h.Host = all[known].Host
		}
		if h.Host == "" {
			continue
		}
		if !o.Force {
			h.Address = addresses[name]
		}
		if hosts = append(hosts, h); addresses[name] != "" || known < 0 {
			placed = append(placed, name)
		}
		if known >= 0 && addresses[name] != "" && relayIsUp(ctx, c, name) {
			return nil, exit.Errorf(exit.Usage, "%s is running at %s; choose another name, or remove it first",
				name, all[known].Relay.Address)
		}
	}
	if usesSSH(&o.SSH) || len(o.Hosts) > 0 {
		if err := checkOneFollowerPerHost(hosts, all, o.Names); err != nil {
			return nil, err
		}
	}
	if usesSSH(&o.SSH) {
		return placed, remote.CheckFollowerHosts(ctx, c.Cluster, w.completeSSHOptions(o.SSH), hosts)
	}
	if len(placed) > 0 {
		fmt.Fprintf(w.Err, "warning: without --user, the machines of %s are not checked; to correct an address before "+
			"the installation, repeat this command\n", summarizeNames(placed))
	}
	return placed, nil
}

func relayIsUp(ctx context.Context, c *deploy.Cluster, name string) bool {
	up := func(r deploy.RelayStatus) bool { return r.Name == name && r.State == "up" }
	return slices.ContainsFunc(c.RelayStatus(ctx), up)
}

// checkOneFollowerPerHost rejects a host that is listed twice, or that belongs to a follower that is not in names.
func checkOneFollowerPerHost(hosts []remote.FollowerHost, all []followerdir.Follower, names []string) error {
	taken := slices.DeleteFunc(all, func(f followerdir.Follower) bool { return slices.Contains(names, f.Name) })
	for _, h := range hosts {
		for _, f := range taken {
			if followerdir.SameMachine(f.Host, h.Host) {
				return exit.Errorf(exit.Usage, "%s and %s would both run on %s; each needs a machine of its own",
					f.Name, h.Name, h.Host)
			}
		}
		taken = append(taken, followerdir.Follower{Name: h.Name, Host: h.Host})
	}
	return nil
}

// warnOfOfflineLeaves names the leaves that a deployment has skipped.
func (w IO) warnOfOfflineLeaves(dir string, list []remote.Machine) {
	var names []string
	for _, m := range list {
		if m.Offline {
			names = append(names, fmt.Sprintf("%s (%s)", m.Follower, m.Destination))
		}
	}
	if len(names) > 0 {
		fmt.Fprintf(w.Err, "warning: skipping offline leaves: %s\n"+
			"a leaf that returns fetches the missed blocks by itself; to update its binary and certificates, which it "+
			"needs after a change of the CA or the ledger rules, then run: edgebft cluster deploy %s --user NAME\n",
			summarizeNames(names), dir)
	}
}
