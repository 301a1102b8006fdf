// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/protocols"
)

// Machine reports the outcome of a deployment on one machine.
type Machine struct {
	Replica int `json:"replica"`
	// Portal, Gateway or Follower is the name of a process that is not a replica; Replica is then -1.
	Portal      string   `json:"portal,omitempty"`
	Gateway     string   `json:"gateway,omitempty"`
	Follower    string   `json:"follower,omitempty"`
	Destination string   `json:"machine"`
	Found       *Found   `json:"found,omitempty"`
	Problems    []string `json:"problems,omitempty"`
	// Changed lists the files that were copied.
	Changed []string `json:"changed,omitempty"`
	// Started reports that the process was started or restarted.
	Started bool `json:"started"`
	// Offline is true for a leaf that was skipped because SSH could not reach it.
	Offline bool `json:"offline,omitempty"`
}

type machine struct {
	sshClient
	Machine
	address                string
	localProgramPath       string
	memberAddresses        []string // the machine must reach at least one of these
	expectedPortalIdentity string   // expected value of Found.portalIdentity after installation
	mayBeOffline           bool     // the machine has only a leaf, and is skipped if it is offline
	isJoining              bool     // the replica has not joined yet
	ready                  bool     // the replica passed the check CanServe
	hasRun                 bool     // the data on the machine shows that the replica has been started before
}

// label names the machine in messages.
func (m *machine) label() string {
	switch {
	case m.serviceName() != "":
		return m.serviceName() + ", " + m.Destination
	case m.Replica < 0:
		return m.Destination
	}
	return fmt.Sprintf("replica %d, %s", m.Replica, m.Destination)
}

// forEachMachine calls f concurrently for all machines. It returns their errors, each prefixed with the machine's label.
func forEachMachine(all []*machine, f func(m *machine) error) error {
	errs := make([]error, len(all))
	var group sync.WaitGroup
	for i, m := range all {
		group.Go(func() { errs[i] = m.wrapError(f(m)) })
	}
	group.Wait()
	return errors.Join(errs...)
}

func (m *machine) wrapError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", m.label(), err)
}

// withResumeAdvice adds to an error the advice to rerun the command.
func withResumeAdvice(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return exit.Errorf(exit.Infrastructure, "%w\nCompleted steps are kept; rerun the command to resume", err)
}

// replicaMachines lists the replicas' machines, except for former, replaced and excluded members.
func replicaMachines(c *node.Cluster, o *Options) ([]*machine, error) {
	for _, id := range o.Without {
		if id < 0 || id >= len(c.Replicas) {
			return nil, exit.Errorf(exit.Usage, "cannot exclude replica %d, which does not exist; see edgebft cluster member list", id)
		}
	}
	var ids []int
	for i := range c.Replicas {
		if here := (&deploy.Cluster{Cluster: c}); !here.Gone(i) && !isSuperseded(c, i) && !slices.Contains(o.Without, i) {
			ids = append(ids, i)
		}
	}
	if len(o.Machines) > 0 && len(o.Machines) != len(ids) {
		return nil, exit.Errorf(exit.Usage, "%d machines for %d replicas; name one for each, in order", len(o.Machines), len(ids))
	}
	seen := make(map[string]int)
	var out []*machine
	for k, i := range ids {
		r := c.Replicas[i]
		host, _, err := net.SplitHostPort(r.Address)
		if err != nil {
			return nil, exit.Wrap(exit.Usage, err)
		}
		at := o.destinationWithUser(host)
		if len(o.Machines) > 0 {
			at = o.destinationWithUser(o.Machines[k])
		} else if ip := net.ParseIP(host); host == "localhost" || ip != nil && ip.IsLoopback() {
			return nil, exit.Errorf(exit.Usage, "replica %d has the address %s, which is this machine; create the cluster with: edgebft cluster init --hosts …", i, r.Address)
		}
		if err := checkDestination(at); err != nil {
			return nil, exit.Wrap(exit.Usage, err)
		}
		if other, twice := seen[at]; twice {
			return nil, exit.Errorf(exit.Usage, "replicas %d and %d would run at %s; each needs a machine of its own", other, i, at)
		}
		seen[at] = i
		out = append(out, &machine{
			sshClient: sshClient{destination: at, configFile: o.SSHConfig},
			Machine:   Machine{Replica: i, Destination: at}, address: r.Address,
			isJoining: protocols.NodeID(i) >= c.Record().Next,
		})
	}
	return out, nil
}

// machineReports returns the exported report (the embedded Machine) of each machine.
func machineReports(all []*machine) (list []Machine) {
	for _, m := range all {
		list = append(list, m.Machine)
	}
	return list
}

func allReached(all []*machine) bool {
	return !slices.ContainsFunc(all, func(m *machine) bool { return m.Found == nil })
}
