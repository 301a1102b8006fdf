// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/remote"
)

// inheritAddresses lets each replacement replica that is installed over SSH reuse its predecessor's address, unless the
// command names another host or port.
func (o *MemberOptions) inheritAddresses(c *deploy.Cluster, incoming []newMember) {
	for i, s := range incoming {
		if !o.Replace || !usesSSH(&o.SSH) || !c.Elsewhere(s.replacedID) {
			continue
		}
		address := c.Replicas[s.replacedID].Address
		host, _, _ := net.SplitHostPort(address)
		if (s.host == "" || strings.Trim(s.host, "[]") == host) && memberAt(c, address) >= 0 {
			incoming[i].host = address
		}
	}
}

// memberAt returns the id of the member with the given address, or -1.
func memberAt(c *deploy.Cluster, address string) int {
	for _, id := range c.Present() {
		if c.Replicas[id].Address == address {
			return id
		}
	}
	return -1
}

// successors returns the members that have the addresses of the replaced replicas.
func (o *MemberOptions) successors(c *deploy.Cluster) (ids []int) {
	for _, old := range o.Remove {
		if id := memberAt(c, c.Replicas[old].Address); o.Replace && c.Gone(old) && id >= 0 && c.Elsewhere(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// membersWithReusableAddress returns the leaving members whose addresses may be reused by a replacement.
func (g *toleranceGuard) membersWithReusableAddress(leave []int) []int {
	return slices.DeleteFunc(slices.Clone(leave), func(id int) bool {
		checkedOverSSH := g.statusUnknown && usesSSH(&g.o.SSH)
		return !g.o.Replace || !slices.Contains(g.stoppedIDs, id) && !checkedOverSSH
	})
}

// checkSuccessors returns an error if the command names a replica that was already replaced, and that replica's
// successor on the same machine is down.
func (g *toleranceGuard) checkSuccessors() error {
	for _, id := range g.o.successors(g.c) {
		if slices.Contains(g.stoppedIDs, id) && !slices.Contains(g.o.Remove, id) {
			return exit.Errorf(exit.Usage, "%s now belongs to replica %d, which is down; start it with edgebft cluster "+
				"deploy, or replace replica %[2]d", g.c.Replicas[id].Address, id)
		}
	}
	return nil
}

// sshOptionsFor returns the options of a deployment to some of the replicas.
func (w IO) sshOptionsFor(c *deploy.Cluster, ids []int, o *MemberOptions) remote.Options {
	ssh := w.completeSSHOptions(o.SSH)
	ssh.Wait = o.Wait
	for id := range c.Replicas {
		if !slices.Contains(ids, id) || !c.Elsewhere(id) {
			ssh.Without = append(ssh.Without, id)
		}
	}
	return ssh
}

// installNewReplicas installs the joining replicas over SSH. If the machine checks fail, it discards the replicas that
// this command created. The parameter "before" lists the replicas that existed before this command.
func (w IO) installNewReplicas(ctx context.Context, c *deploy.Cluster, join []int, before []node.Replica, o *MemberOptions) error {
	if !usesSSH(&o.SSH) || !slices.ContainsFunc(join, c.Elsewhere) {
		return nil
	}
	list, err := remote.Deploy(ctx, c.Cluster, w.sshOptionsFor(c, join, o))
	refused := list == nil || slices.ContainsFunc(list, func(m remote.Machine) bool {
		return m.Found == nil || len(m.Problems) > 0
	})
	created := slices.IndexFunc(join, func(id int) bool { return !slices.Contains(before, c.Replicas[id]) })
	if err != nil && refused && created >= 0 {
		if failed := c.Discard(join[created]); failed != nil {
			return fmt.Errorf("%w\nReplica %d still waits to join: %w", err, join[created], failed)
		}
	}
	return err
}

// reinstallServices restores the other services of the machines whose members were replaced at the same address.
func (w IO) reinstallServices(ctx context.Context, c *deploy.Cluster, o *MemberOptions) error {
	ids := o.successors(c)
	if len(ids) == 0 || !usesSSH(&o.SSH) {
		return nil
	}
	ssh := w.sshOptionsFor(c, ids, o)
	// Drop the list of machines if it does not match ids. That happens if some of the replacements are on new machines.
	if len(ssh.Machines) != len(ids) {
		ssh.Machines = nil
	}
	if err := remote.ReinstallServices(ctx, c.Cluster, ssh); err != nil {
		return fmt.Errorf("the member is replaced; to install its machine's other services, correct the following and "+
			"rerun this command: %w", err)
	}
	return nil
}
