// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/followerdir"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/netaddr"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/consensus/padding"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// defaultRelayPort is the default port of a relay. It differs from defaultReplicaPort, so that a relay can share a
// machine with a replica.
const defaultRelayPort = 7100

func relayName(slot int) string { return enrol.Name(enrol.RelayID(slot)) }

// RelayOptions describe relays to enrol.
type RelayOptions struct {
	// Addresses has a host or host:port for each relay. If the list is empty, the relays get free ports on this machine.
	Addresses []string
	// Round sets a constant duration for gossip rounds. 0 keeps the current setting.
	Round time.Duration
	// AdaptiveRound lets the gossip round grow with the measured delay. This is the default when a cluster's first relays
	// are enrolled and Round is 0.
	AdaptiveRound bool
	// Readmit enrols existing relays again with their current keys, which clears their convictions for misbehaviour.
	Readmit bool
	// Block is the number of operations per certified block; 0 means 1. The setting takes effect if the cluster does not
	// certify blocks yet. From cluster version 6, it also takes effect if the cluster still uses its protocol's default
	// block length.
	Block int
}

// PlanRelays returns the reconfiguration that enrols the named relays, or nil if none is needed. Unless dryRun is set,
// it writes the directories of new relays. Repeated calls return the same plan until the epoch changes, so that a
// pending proposal keeps its approvals.
func (c *Cluster) PlanRelays(names []string, o RelayOptions, dryRun bool, now time.Time) (*epoch.Plan, error) {
	if err := cmp.Or(checkCertifiesBlocks(c.Resolved()), c.MayChange(), o.check(len(names))); err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	if err := c.checkBlockLength(o.Block); err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	record := c.Record()
	current := c.Followers(record)
	relays, metrics, err := c.assignRelayAddresses(names, &o, current)
	if err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	plan, _, err := c.Step(nil, nil, int(record.F))
	if err != nil {
		return nil, err
	}
	block := cluster.BlockLength(c.Cluster)
	if block == 0 || record.Version >= cluster.OptionsVersion && cluster.BlockLengthIsOpen(c.Cluster) {
		block = enrol.DefaultBlock
	}
	plan.Settings = cluster.BlockSettings(c.Cluster, cmp.Or(o.Block, block))
	for i := range relays {
		switch {
		case !relays[i].TLS.IsZero(): // a readmitted relay keeps its keys
		case dryRun:
			_, err = c.loadAuthority()
		default:
			err = c.createRelayDir(&relays[i], metrics[i], now)
		}
		if err != nil {
			return nil, err
		}
	}
	change := enrol.Change{Enrol: relays}
	if len(current.Relays) == 0 {
		change.Round = cmp.Or(o.Round, defaultGossipRound(relays, c.Topology() != nil))
		change.Adaptive = o.AdaptiveRound || o.Round == 0
	} else if o.changesRound(current) {
		change.Round, change.Adaptive = cmp.Or(o.Round, current.Round), o.AdaptiveRound
	}
	if change.Plan(plan, record); len(plan.Settings) == 0 {
		return nil, nil
	}
	plan.Version = epoch.Cofactored // older releases would ignore the relays
	return plan, nil
}

func (o *RelayOptions) changesRound(current enrol.Set) bool {
	if o.Round == 0 {
		return o.AdaptiveRound && current.MaxRound == 0
	}
	return o.Round != current.Round || o.AdaptiveRound != (current.MaxRound != 0)
}

func (o *RelayOptions) check(relays int) error {
	switch {
	case len(o.Addresses) > 0 && len(o.Addresses) != relays:
		return fmt.Errorf("%d addresses for %d relays; give one for each, in order", len(o.Addresses), relays)
	case o.Round != 0 && (o.Round < enrol.MinRound || o.Round > enrol.MaxRound):
		return fmt.Errorf("the round is %v; the allowed range is %v to %v", o.Round, enrol.MinRound, enrol.MaxRound)
	}
	return nil
}

func checkCertifiesBlocks(s *scenario.Scenario) error {
	if !s.Certifies() {
		return fmt.Errorf("%s does not certify blocks, which followers need; use pbft, rbft, chain or xpaxos", s.Protocol)
	}
	return nil
}

// assignRelayAddresses returns the relays that need an enrolment, and their HTTP addresses. New relays have no keys
// yet.
func (c *Cluster) assignRelayAddresses(names []string, o *RelayOptions, current enrol.Set) ([]enrol.Relay, []string, error) {
	var relays []enrol.Relay
	var metrics []string
	taken := c.addressesInUse()
	for i, name := range names {
		slot, err := followerdir.RelaySlot(name)
		if err != nil {
			return nil, nil, err
		}
		old, at := current.Relay(slot), endpoint{}
		if len(o.Addresses) > 0 {
			at, err = parseRelayEndpoint(o.Addresses[i])
		} else if old == nil {
			at, err = c.localRelayEndpoint(slot)
		}
		if old != nil && at.nodeAddress != "" && at.nodeAddress != old.Address && !o.Readmit && followerdir.Pending(c.Cluster, name) {
			// The operator has corrected the address of a relay that is still pending. Treat the relay as new, with a new
			// key.
			old = nil
			maps.DeleteFunc(taken, func(_, owner string) bool { return owner == name })
		}
		switch {
		case err != nil:
		case old == nil && o.Readmit:
			err = fmt.Errorf("%s is not enrolled; omit --readmit to add it", name)
		case old == nil && isRemoteAddress(at.nodeAddress) != slices.ContainsFunc(c.Present(), c.hasRemoteAddress):
			err = fmt.Errorf("%s would be at %s and a replica is at %s; either all or none must have loopback addresses, "+
				"so check --address", name, at.nodeAddress, c.Replicas[c.Present()[0]].Address)
		case old == nil:
			err = taken.claim(name, at)
			relays, metrics = append(relays, enrol.Relay{Slot: slot, Address: at.nodeAddress}), append(metrics, at.metricsAddress)
		case at.nodeAddress != "" && at.nodeAddress != old.Address:
			err = fmt.Errorf("%s is already enrolled at %s; choose another name, or remove it first", name, old.Address)
		case o.Readmit:
			relays, metrics = append(relays, *old), append(metrics, "")
		}
		if err != nil {
			return nil, nil, err
		}
	}
	return relays, metrics, nil
}

// parseRelayEndpoint parses host or host:port. The relay serves HTTP on the next port.
func parseRelayEndpoint(address string) (endpoint, error) {
	host, port, err := netaddr.ParseHost(address, defaultRelayPort)
	if net.ParseIP(host).IsUnspecified() {
		err = fmt.Errorf("other machines cannot dial %s; give the relay's own name or address", host)
	}
	if err != nil {
		return endpoint{}, fmt.Errorf("%.300q is not a valid relay address: %w", address, err)
	}
	return endpoint{net.JoinHostPort(host, strconv.Itoa(port)), net.JoinHostPort(host, strconv.Itoa(port+1))}, nil
}

// localRelayEndpoint returns free local ports for a relay. If a pending proposal already has an address for the relay,
// that address is kept.
func (c *Cluster) localRelayEndpoint(slot int) (endpoint, error) {
	at, err := allocateEndpoint(InitOptions{Scenario: c.Resolved(), Host: "127.0.0.1"})
	if err != nil {
		return at, err
	}
	waiting, err := c.Waiting()
	if waiting != nil {
		if r := c.Followers(waiting.Next).Relay(slot); r != nil {
			at.nodeAddress = r.Address
		}
	}
	return at, err
}

// addressOwners maps addresses to the names of the processes that listen there.
type addressOwners map[string]string

func (taken addressOwners) claim(name string, at endpoint) error {
	for _, address := range []string{at.nodeAddress, at.metricsAddress} {
		if owner := taken[address]; owner != "" {
			return fmt.Errorf("%s and %s would both listen at %s; choose ports that differ by at least 2", owner, name, address)
		}
		taken[address] = name
	}
	return nil
}

func (c *Cluster) addressesInUse() addressOwners {
	taken := make(addressOwners)
	add := func(name, address string) {
		taken[address] = name
		if n, err := c.loadNodeFile(name); err == nil {
			taken[n.Metrics] = name
		}
	}
	for _, id := range c.activeReplicas() {
		add(ReplicaName(id), c.Replicas[id].Address)
	}
	for _, f := range followerdir.Relays(c.Cluster) {
		add(f.Name, f.Relay.Address)
	}
	return taken
}

func (c *Cluster) loadNodeFile(name string) (*node.Node, error) {
	return node.LoadNode(filepath.Join(c.Path(name), node.NodeFile))
}

// createRelayDir creates the directory of a new relay and sets its keys.
func (c *Cluster) createRelayDir(r *enrol.Relay, metrics string, now time.Time) error {
	x := node.ClientIdentity{Name: relayName(r.Slot)}
	x.First, x.Count = int64(enrol.RelayID(r.Slot)), enrol.RelayIDs
	err := c.proposeKey(&x, &node.Node{Node: x.First, Fsync: "always", Log: "info", Metrics: metrics}, now)
	r.TLS, r.Verify, r.Agree = [32]byte(x.TLS), [32]byte(x.Verify), [32]byte(x.Agree)
	return err
}

// defaultGossipRound returns the default duration of a gossip round. The round is shorter if the links are not shaped
// and all relays have local or private addresses, which suggests a LAN.
func defaultGossipRound(relays []enrol.Relay, shaped bool) time.Duration {
	for _, r := range relays {
		host, _, _ := net.SplitHostPort(r.Address)
		ip, _ := netip.ParseAddr(host)
		if shaped || isRemoteAddress(r.Address) && !ip.IsPrivate() && !ip.IsLinkLocalUnicast() {
			return enrol.DefaultRound
		}
	}
	return enrol.LANRound
}

// checkBlockLength rejects a block length that the cluster cannot adopt.
func (c *Cluster) checkBlockLength(length int) error {
	switch current := cluster.BlockLength(c.Cluster); {
	case length == 0 || length == current:
	case length < 0 || length > padding.MaxBlock:
		return fmt.Errorf("--block is %d; the allowed range is 1 to %d", length, padding.MaxBlock)
	case !cluster.BlockLengthIsOpen(c.Cluster) || c.Genesis() != nil && length != 1:
		return fmt.Errorf("the block length of this cluster is %d; omit --block, or change it with: "+
			"edgebft cluster upgrade %s --set options.block=%d", max(current, 1), c.Dir, length)
	}
	return nil
}
