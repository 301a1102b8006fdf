// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
)

// FollowerHost names the machine for a follower. The follower does not have to exist yet.
type FollowerHost struct {
	// Name is relay-N or leaf-NAME, and Host the SSH destination.
	Name, Host string
	// Address, if set, is a relay's address. The machine must be able to reach it.
	Address string
}

// CheckFollowerHosts returns an error unless DeployFollowers could install followers on these machines. It changes
// nothing.
func CheckFollowerHosts(ctx context.Context, c *node.Cluster, o Options, hosts []FollowerHost) error {
	if app := c.Resolved().Spec().Own; app != nil {
		if err := rejectStockBinaries(o.Programs, app.Name); err != nil {
			return err
		}
	}
	for group := range slices.Chunk(hosts, maxParallelLeafLogins) {
		if err := checkFollowerGroup(ctx, c, &o, group); err != nil {
			return err
		}
	}
	return nil
}

func checkFollowerGroup(ctx context.Context, c *node.Cluster, o *Options, hosts []FollowerHost) error {
	all := make([]*machine, len(hosts))
	for i, h := range hosts {
		all[i] = o.machineAt(o.destinationWithUser(h.Host))
		all[i].Follower = h.Name
		if err := checkDestination(all[i].Destination); err != nil {
			return exit.Wrap(exit.Usage, err)
		}
	}
	disconnect, err := shareConnections(all)
	if err != nil {
		return err
	}
	err = newServiceCheck(all, o.Programs, func(m *machine) []string {
		return append(m.followerHostProblems(c, o), m.relayAddressProblem(ctx, hosts[slices.Index(all, m)].Address)...)
	}).withClusterRemedies().run(ctx)
	return errors.Join(err, disconnect())
}

// relayAddressProblem returns a problem if a relay's machine cannot reach the relay's own address. The test is skipped
// if the SSH login has already used the same host.
func (m *machine) relayAddressProblem(ctx context.Context, address string) []string {
	if host, _, err := net.SplitHostPort(address); err != nil || host == hostOf(m.Destination) {
		return nil
	}
	failures, err := m.findUnreachableAddresses(ctx, []string{address})
	if err != nil {
		return []string{"ssh: " + err.Error()}
	} else if len(failures) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("the machine cannot reach the relay's address (%s); check --address, or add --force if "+
		"the address is forwarded to it", strings.Join(failures, ", "))}
}

// offlinePattern matches the errors of ssh for a machine that is off or has lost its link, as opposed to a refused login or
// a failed script.
var offlinePattern = regexp.MustCompile(`connect to host \S+ port|Could not resolve hostname|exchange_identification|` +
	`during banner exchange|Timeout, server|closed by remote host|client_loop: |open failed: connect failed|` +
	regexp.QuoteMeta(errNoAnswer.Error()))
