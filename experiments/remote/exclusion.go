// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/followerdir"
	"github.com/edgebft/edgebft/experiments/node"
)

// shouldSkip reports whether a deployment leaves out the named portal, gateway or follower at a destination.
func (o *Options) shouldSkip(ctx context.Context, c *node.Cluster, name, destination string) bool {
	switch {
	case o.isSelected != nil:
		return !o.isSelected(destination)
	case slices.Contains(o.WithoutServices, name):
		return true
	case len(o.Without) > 0 && o.hasExcludedReplica(c, o.machineAt(destination).networkName(ctx), hostOf(destination)):
		o.Say("%s, %s: skipped, like the replica on that machine", name, destination)
		return true
	}
	return false
}

// hasExcludedReplica reports whether the machine with the given names has a replica that the options exclude.
func (o *Options) hasExcludedReplica(c *node.Cluster, names ...string) bool {
	for id, r := range c.Replicas {
		host, _, _ := net.SplitHostPort(r.Address)
		isOnMachine := slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, host) })
		if isOnMachine && slices.Contains(o.Without, id) && !(&deploy.Cluster{Cluster: c}).Gone(id) && !isSuperseded(c, id) {
			return true
		}
	}
	return false
}

// checkExcludedServices returns an error if the options exclude a service that does not exist.
func (o *Options) checkExcludedServices(c *node.Cluster) error {
	if len(o.WithoutServices) == 0 {
		return nil
	}
	var names []string
	for _, x := range slices.Concat(portalIdentities(c), c.Identities()) {
		names = append(names, x.Name)
	}
	followers, err := followerdir.All(c)
	if err != nil {
		return err
	}
	for _, f := range followers {
		names = append(names, f.Name)
	}
	for _, name := range o.WithoutServices {
		if !slices.Contains(names, name) {
			return exit.Errorf(exit.Usage, "cannot exclude %q, which does not exist; name a replica's number, "+
				"or a service such as portal-0, clients-0 or relay-0", name)
		}
	}
	return nil
}

// exclusionAdvice returns the flag that skips an installed machine whose disk has failed, or "" if there is none.
func (m *machine) exclusionAdvice() string {
	name := m.serviceName()
	if m.Replica >= 0 && m.Found.Data && !m.isJoining {
		name = strconv.Itoa(m.Replica)
	}
	if name == "" {
		return ""
	}
	return ". To update the other machines first, skip it: --exclude " + name
}
