// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
)

// Enrol creates the directories of the replicas that are about to join. It first reuses replicas that were enrolled
// earlier and have not joined. Each entry of hosts is host, host:port, or "" for free ports on this machine. The
// default port is the port that most remote members use.
func (c *Cluster) Enrol(hosts []string, now time.Time) (ids []int, err error) {
	return c.EnrolReplacing(hosts, nil, now)
}

// EnrolReplacing is like [Cluster.Enrol], but the new replicas may reuse the addresses of the members listed in "lost".
// Those members are about to be removed.
func (c *Cluster) EnrolReplacing(hosts []string, lost []int, now time.Time) (ids []int, err error) {
	if err := c.MayTakeKeys(); err != nil && len(hosts) > 0 {
		return nil, err
	}
	for id := int(c.Record().Next); id < len(c.Replicas) && len(ids) < len(hosts); id++ {
		if !c.isEnrolledAt(id, hosts[len(ids)]) { // this replica and the later ones were enrolled for other hosts
			if err := c.Withdraw(id); err != nil {
				return nil, err
			}
			break
		}
		ids = append(ids, id)
	}
	first := len(c.Replicas)
	defer func() {
		if err != nil && len(c.Replicas) > first {
			err = errors.Join(err, c.Discard(first))
		}
	}()
	joined := append([]node.Replica(nil), c.Replicas[c.Founders():]...)
	for _, host := range hosts[len(ids):] {
		id := len(c.Replicas)
		o := InitOptions{Scenario: c.Resolved(), Host: "127.0.0.1"}
		if host != "" {
			o.Hosts, o.Port = []string{host}, c.mostCommonPort()
		}
		at, err := allocateEndpoint(o)
		if err != nil {
			return nil, exit.Wrap(exit.Usage, err)
		}
		for _, i := range c.activeReplicas() {
			if c.Replicas[i].Address == at.nodeAddress && !slices.Contains(lost, i) {
				return nil, exit.Errorf(exit.Usage, "%s is the address of replica %d; only the replacement of a member that "+
					"is down can take its address. Name another host with --hosts, or another port: host:port", at.nodeAddress, i)
			}
		}
		who, err := newProcessIdentity(int64(id), 1)
		if err != nil {
			return nil, err
		}
		who.Address = at.nodeAddress
		n, err := c.createReplicaDir(who, at, now)
		if err != nil {
			return nil, err
		}
		if st := n.Storage(); st != nil {
			st.Dir = filepath.Join(c.Path(ReplicaName(id)), node.DataDir)
			if err := st.Prepare(); err != nil {
				return nil, err
			}
		}
		joined = append(joined, node.Replica{Address: at.nodeAddress, TLS: who.TLS, Verify: who.Public.Verify, Agree: who.Public.Agree})
		if err := c.SaveJoined(joined); err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// createReplicaDir creates the directory of a new replica, with the settings of an existing member.
func (c *Cluster) createReplicaDir(who processIdentity, at endpoint, now time.Time) (*node.Node, error) {
	authority, err := c.loadAuthority()
	if err != nil {
		return nil, err
	}
	template, err := node.LoadNode(filepath.Join(c.Path(ReplicaName(c.Present()[0])), node.NodeFile))
	if err != nil {
		return nil, err
	}
	dir := c.Path(ReplicaName(int(who.First)))
	if err := os.RemoveAll(dir); err != nil { // left by a replica that never joined
		return nil, err
	}
	n := &node.Node{
		Node: int64(who.First), Fsync: template.Fsync, Log: template.Log, Metrics: at.metricsAddress,
		BackgroundSnapshots: template.BackgroundSnapshots,
	}
	_, err = createNodeDir(authority, dir, n, who, InitOptions{Now: now, createdAt: time.Unix(0, c.Origin)})
	return n, err
}

// mostCommonPort returns the port that most remote members use, or 0 if there is no remote member.
func (c *Cluster) mostCommonPort() (usual int) {
	users := make(map[int]int)
	for _, id := range c.Present() {
		_, text, _ := net.SplitHostPort(c.Replicas[id].Address)
		if port, err := strconv.Atoi(text); err == nil && c.hasRemoteAddress(id) {
			if users[port]++; users[port] > users[usual] {
				usual = port
			}
		}
	}
	return usual
}

// isEnrolledAt reports whether a replica was enrolled for a host; "" means this machine.
func (c *Cluster) isEnrolledAt(id int, host string) bool {
	if host == "" {
		return !c.hasRemoteAddress(id)
	}
	address := c.Replicas[id].Address
	own, port, _ := net.SplitHostPort(address)
	return host == address || host == own && port == strconv.Itoa(cmp.Or(c.mostCommonPort(), defaultReplicaPort))
}

// Withdraw undoes Enrol for all replicas with id >= from. They must not have joined.
func (c *Cluster) Withdraw(from int) error {
	if from < int(c.Record().Next) || from >= len(c.Replicas) {
		return exit.Errorf(exit.Usage, "replica %d is not waiting to join; see edgebft cluster member list", from)
	}
	ctx, cancel := context.WithTimeout(context.Background(), node.Stopping)
	defer cancel()
	for id := from; id < len(c.Replicas); id++ {
		if err := c.Retire(ctx, id); err != nil {
			return err
		}
	}
	return c.SaveJoined(slices.Clone(c.Replicas[c.Founders():from]))
}

// Discard is like [Cluster.Withdraw], but also deletes the replicas' files and the record of the unfinished command.
// Use it only for replicas that were never installed.
func (c *Cluster) Discard(from int) error {
	end := len(c.Replicas)
	err := cmp.Or(c.IntendTurnover(nil, nil, nil), c.Withdraw(from))
	for id := from; id < end && err == nil; id++ {
		err = os.RemoveAll(c.Path(ReplicaName(id)))
	}
	if err == nil && from == c.Founders() {
		err = os.RemoveAll(c.Path(node.JoinedFile))
	}
	return err
}

// allocateEndpoint returns the endpoint for one additional replica.
func allocateEndpoint(o InitOptions) (endpoint, error) {
	one := *o.Scenario
	one.N, one.Gossip = 1, nil
	o.Scenario = &one
	all, err := allocateEndpoints(o)
	if err != nil {
		return endpoint{}, err
	}
	return all[0], nil
}
