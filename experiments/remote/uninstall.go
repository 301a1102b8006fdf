// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/followerdir"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/cluster/frontend"
)

//go:embed script/uninstall.sh
var uninstallScript string

// Uninstalled describes what Uninstall found on a machine.
type Uninstalled struct {
	Destination string `json:"machine"`
	// The field Had lists the services that were installed.
	Had []string `json:"had"`
	// Offline is true if a leaf's machine was skipped because SSH could not reach it. Explicitly named hosts are never
	// skipped.
	Offline bool `json:"offline,omitempty"`
}

// UninstallOptions select the hosts and the services to uninstall. By default, only removed members and revoked portals
// may be deleted.
type UninstallOptions struct {
	Options
	// Hosts defaults to the hosts of all members, portals and followers.
	Hosts []string
	// Force allows deleting the cluster's current members and portals. OtherCluster is the id of another cluster whose
	// services may be deleted.
	Force        bool
	OtherCluster string
	// FollowersOnly keeps the replicas and portals on the hosts.
	FollowersOnly bool
}

// Uninstall removes services, binaries, keys and data from hosts. It first copies the device descriptions and broker
// keys of the cluster's portals into the cluster directory.
func Uninstall(ctx context.Context, c *node.Cluster, o UninstallOptions) (list []Uninstalled, err error) {
	followers, err := followerdir.All(c)
	if err != nil {
		return nil, err
	}
	all, err := machinesToUninstall(c, o.Hosts, followers, &o.Options)
	if err != nil {
		return nil, err
	}
	disconnect, err := shareConnections(all)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, disconnect()) }()
	if err := checkMachines(ctx, all, nil, func(m *machine) []string { return m.Found.rootProblem() }); err != nil {
		return nil, fmt.Errorf("%w\nTo skip a machine, name the other hosts with --hosts", err)
	}
	all = slices.DeleteFunc(slices.Clone(all), func(m *machine) bool {
		if m.Offline {
			list = append(list, Uninstalled{Destination: m.Destination, Had: []string{}, Offline: true})
		}
		return m.Offline
	})
	var inUse []string
	for _, m := range all {
		if o.FollowersOnly {
			m.Found = &Found{followerIdentity: m.Found.followerIdentity}
		}
		followerCluster, _, _ := strings.Cut(m.Found.followerIdentity, " ")
		portalCluster, _, _ := strings.Cut(m.Found.portalIdentity, " ")
		gatewayCluster, _, _ := strings.Cut(m.Found.gatewayIdentity, " ")
		for _, id := range []string{m.Found.Cluster, portalCluster, gatewayCluster, followerCluster} {
			if id != "" && id != fmt.Sprint(c.ID) && id != o.OtherCluster {
				return nil, exit.Errorf(exit.Usage, "%s belongs to another cluster; nothing was changed. Check the address, or add --other-cluster %s", m.Destination, id)
			}
		}
		had, needed := m.Found.describeServices(c)
		if f := m.Found.installedFollower(c, followers); f != nil {
			had, needed = append(had, f.Name), true
		} else if m.Found.followerIdentity != "" {
			had = append(had, "a follower that is not enrolled")
		}
		list = append(list, Uninstalled{Destination: m.Destination, Had: had})
		if needed {
			inUse = append(inUse, m.Destination+" has "+strings.Join(had, " and "))
		}
	}
	if len(inUse) > 0 && !o.Force {
		return nil, exit.Errorf(exit.Usage, "nothing was changed, because these keys and data may still be needed:\n  %s\nFirst run member remove, follower remove or identity revoke, or add --force to delete them", strings.Join(inUse, "\n  "))
	}
	if o.Look {
		return list, nil
	}
	units := []string{followerUnit}
	if !o.FollowersOnly {
		units = append(units, "edgebft", "edgebft-portal", gatewayUnit)
	}
	if err := forEachMachine(all, func(m *machine) error { return m.uninstall(ctx, c, units) }); err != nil {
		return nil, withResumeAdvice(ctx, err)
	}
	for _, m := range all {
		if x := m.Found.installedGateway(c); x != nil && hostOf(deployedDestination(c, x.Name)) == hostOf(m.Destination) {
			if err := frontend.RemoveRecord(c.Path(x.Name)); err != nil {
				return nil, err
			}
		}
		if f := m.Found.installedFollower(c, followers); f != nil && f.Relay == nil {
			if err := followerdir.SetHost(c, f.Name, ""); err != nil {
				return nil, err
			}
		}
	}
	return list, nil
}

func machinesToUninstall(c *node.Cluster, hosts []string, followers []followerdir.Follower, o *Options) (all []*machine, err error) {
	var leaves []string
	if len(hosts) == 0 {
		replicas, err := replicaMachines(c, o)
		if err != nil {
			return nil, err
		}
		for _, m := range replicas {
			hosts = append(hosts, m.Destination)
		}
		for _, f := range followers {
			if f.Host != "" && f.Relay == nil {
				leaves = append(leaves, f.Host)
			} else if f.Host != "" {
				hosts = append(hosts, f.Host)
			}
		}
		for _, x := range append(c.Identities(), portalIdentities(c)...) {
			if at := deployedDestination(c, x.Name); at != "" {
				hosts = append(hosts, at)
			}
		}
	}
	for i, host := range slices.Concat(hosts, leaves) {
		if err := checkDestination(host); err != nil {
			return nil, exit.Wrap(exit.Usage, err)
		}
		if !slices.ContainsFunc(all, func(m *machine) bool { return hostOf(m.Destination) == hostOf(host) }) {
			all = append(all, o.machineAt(o.destinationWithUser(host)))
			all[len(all)-1].mayBeOffline = i >= len(hosts)
		}
	}
	return all, nil
}

// describeServices describes what is installed, and reports whether the cluster may still need any of it.
func (f *Found) describeServices(c *node.Cluster) (had []string, needed bool) {
	had = []string{}
	add := func(inUse bool, format string, args ...any) {
		had, needed = append(had, fmt.Sprintf(format, args...)), needed || inUse
	}
	switch id, err := strconv.Atoi(f.Node); {
	case f.Cluster == fmt.Sprint(c.ID) && err == nil && (&deploy.Cluster{Cluster: c}).Gone(id):
		add(false, "the removed replica %d", id)
	case f.Cluster == fmt.Sprint(c.ID):
		add(true, "replica %s", f.Node)
	case f.Cluster != "":
		add(false, "replica %s of cluster %s", f.Node, f.Cluster)
	case f.Data || f.hasOrphanedFiles || f.Node != "":
		add(true, "the files of an unknown replica")
	}
	if x := f.installedPortal(c); x != nil {
		add(!x.Revoked, "%s", x.Name)
	} else if f.portalIdentity != "" {
		add(false, "a portal of another cluster")
	}
	if x := f.installedGateway(c); x != nil {
		add(!x.Revoked, "the gateway of %s with its idempotency keys", x.Name)
	} else if f.gatewayIdentity != "" {
		add(false, "a gateway of another cluster")
	}
	return had, needed
}

// installedPortal returns the identity of the installed portal if it belongs to the cluster.
func (f *Found) installedPortal(c *node.Cluster) *node.ClientIdentity {
	for _, x := range portalIdentities(c) {
		if f.portalIdentity == fmt.Sprint(c.ID, x.First) {
			return &x
		}
	}
	return nil
}

func (m *machine) uninstall(ctx context.Context, c *node.Cluster, units []string) error {
	x := m.Found.installedPortal(c)
	current := x != nil && hostOf(cmp.Or(deployedDestination(c, x.Name), m.Destination)) == hostOf(m.Destination)
	if current {
		if err := m.fetchPortalFiles(ctx, c.Path(x.Name)); err != nil {
			return fmt.Errorf("cannot save the files of %s: %w", x.Name, err)
		}
	}
	if _, err := m.run(ctx, uninstallScript, nil, units...); err != nil || !current {
		return err
	}
	return frontend.RemoveRecord(c.Path(x.Name))
}
