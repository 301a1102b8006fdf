// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/experiments/internal/setup"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/format/strict"
	"github.com/edgebft/edgebft/internal/system/netaddr"
	"github.com/edgebft/edgebft/internal/system/ports"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// InitOptions describe a new cluster.
type InitOptions struct {
	// Scenario, resolved.
	Scenario *scenario.Scenario
	// Model, if set, is a resolved scenario whose simulated hardware describes the cluster's. See Cluster.Simulation.
	Model *scenario.Scenario
	// Host that all replicas listen on; Port of the first, 0 for free ones.
	Host string
	Port int
	// Hosts, if given, are the machines of the replicas, in order, as host or host:port; each listens
	// at Port there (7000 if that is 0) unless its own says something else.
	Hosts []string
	// Metrics says whether replicas serve metrics: on ports of this machine that are free now, or on
	// Hosts one port above that of the replica.
	Metrics bool
	// Pprof says whether replicas on this machine serve profiles, on ports that are free now.
	Pprof bool
	// Fsync is the policy of all replicas.
	Fsync string
	// Log is the least level that is logged.
	Log string
	// Now is the wall clock.
	Now time.Time
	// Good is how long certificates are good for; what is zero has its default.
	Good Lifetimes
	// Genesis, if not nil, is the first state of a marketplace of people. Its validators run the replicas, and
	// there is no load, but Portals grants of client ids.
	Genesis *founding.File
	Portals int
	// Seeds are the secrets of validators that are known here, in any order. Every other validator puts the
	// file with its own secret into the directory of its replica.
	Seeds [][32]byte
	// Restored is the backup that the ledger goes on from, nil for a new one.
	Restored *Restored
	// Relays is the number of founding relays. Their hosts, if any, follow those of the replicas in Hosts.
	Relays int
	// ClusterVersion is the version of the new cluster, or 0 for the newest.
	ClusterVersion int

	// origin is when the cluster began, if that is not now: certificates are good since then, for boards whose clock is behind.
	origin time.Time
	// taken, if not nil, gets the ports that are reserved for the cluster in this process.
	taken *[]int
	// once says that the cluster is made for one run of the scenario.
	once bool
}

// apart reports whether each host of clients gets an identity of its own.
func (o *InitOptions) apart() bool { return o.once && setup.Apart(o.Scenario) }

// gateways returns how many the cluster gets.
func (o *InitOptions) gateways() int {
	return o.Scenario.Gateways.Options().Count
}

// Init makes the files of a cluster in a directory that must not hold one.
func Init(dir string, o InitOptions) error {
	if err := unused(dir); err != nil {
		return err
	}
	if err := o.checkFounded(); err != nil {
		return err
	}
	if err := checkLasting(o.Scenario); err != nil && !o.once {
		return err
	}
	if s := o.Scenario; o.gateways() > 0 && len(o.Hosts) > 0 && (!s.Gateways.Beside() || o.gateways() > s.N) {
		return fmt.Errorf("each portal of a test cluster shares the host of one replica; "+
			"write gateways.place: replicas, and at most %d portals", s.N)
	}
	version, err := cluster.InitialVersion(o.Scenario, o.ClusterVersion)
	if err != nil {
		return err
	}
	top, err := shape(o.Scenario, o.apart())
	if err != nil {
		return err
	}
	relays, err := o.relayPlaces()
	if err != nil {
		return err
	}
	places, err := placesOf(o)
	if err != nil {
		return err
	}
	var profilers []int
	if o.Pprof {
		if profilers, err = o.free("127.0.0.1", o.Scenario.N); err != nil {
			return err
		}
	}
	authority, err := newAuthority(o.Now, o.Now, o.Good)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	var id [8]byte
	if _, err := rand.Read(id[:]); err != nil {
		return err
	}
	c := node.DefaultCluster()
	if version > 1 {
		c.InitialVersion = version
	}
	if o.Scenario.Gossip.Processes() == 0 { // others judge the proofs of a gossip, by the rule that everybody has
		c.Signatures = string(auth.Batch)
	}
	if app, err := o.Scenario.Application(); err == nil && app.Ledger && o.Genesis == nil {
		c.WorkloadSignatures, c.WorkloadRules = string(auth.Batch), cluster.InitialWorkloadRules(version)
		if o.Restored != nil { // the backup fits only its own genesis
			c.WorkloadRules = o.Restored.workloadRules
		}
	}
	c.ID, c.Origin = int64(binary.BigEndian.Uint64(id[:])>>2|1), o.Now.UnixNano()
	for i, at := range places[:o.Scenario.N] {
		address := at.node
		n := &node.Node{Node: int64(i), Fsync: o.Fsync, Log: o.Log, BackgroundSnapshots: true}
		if o.Metrics {
			n.Metrics = at.metrics
		}
		if o.Pprof {
			n.Pprof = net.JoinHostPort("127.0.0.1", strconv.Itoa(profilers[i]))
		}
		who, err := o.runner(i)
		if err != nil {
			return err
		}
		who.Address = address
		m, err := issue(authority, filepath.Join(dir, ReplicaName(i)), n, who, o)
		if err != nil {
			return err
		}
		c.Replicas = append(c.Replicas, node.Replica{Address: address, TLS: m.TLS, Verify: m.Public.Verify, Agree: m.Public.Agree})
		if o.Scenario.AddsVotes() {
			c.Replicas[i].BLS = node.BLSKey(*who.seed)
		}
		if st := n.Storage(); st != nil {
			st.Dir = filepath.Join(dir, ReplicaName(i), node.DataDir)
			if err := st.Prepare(); err != nil {
				return err
			}
		}
	}
	gateways := len(places) - o.gateways()
	for i, at := range places[o.Scenario.N:gateways] {
		address := at.node
		// Otherwise the connections of the processes could not be counted.
		n := &node.Node{Node: int64(i), Gossip: true, Fsync: "off", Log: o.Log, Metrics: at.metrics}
		who, err := newParty(n.Node, 1)
		if err != nil {
			return err
		}
		who.Address = address
		m, err := issue(authority, filepath.Join(dir, MemberName(i)), n, who, o)
		if err != nil {
			return err
		}
		c.Members = append(c.Members, node.Replica{Address: address, TLS: m.TLS, Verify: m.Public.Verify, Agree: m.Public.Agree})
	}
	if o.apart() {
		err = grantApart(authority, dir, c, o)
	} else if o.Genesis == nil {
		// One id more than the clients have, for the client that advances ledger time.
		c.Clients, err = grant(authority, []string{filepath.Join(dir, ClientsName(0))}, protocols.FirstClient, o.Scenario.Clients+1, o)
	} else {
		c.GenesisFile = founding.Name
		if err := os.WriteFile(filepath.Join(dir, founding.Name), o.Genesis.Data(), 0o644); err != nil {
			return err
		}
		var portals []string
		for i := range o.Portals {
			portals = append(portals, filepath.Join(dir, PortalName(i)))
		}
		c.Portals, err = grant(authority, portals, node.FirstPortal, node.PortalIDs, o)
	}
	if err != nil {
		return err
	}
	if err := grantGateways(authority, dir, c, places[gateways:], o); err != nil {
		return err
	}
	if node.Changing(o.Scenario.Entry()) {
		if err := administer(authority, dir, c, o); err != nil {
			return err
		}
	}
	if c.Backups, err = grant(authority, []string{filepath.Join(dir, BackupName(0))}, node.FirstBackup, 1, o); err != nil {
		return err
	}
	if o.Restored != nil {
		c.Restored, c.Origin = o.Restored.Restored, o.Restored.Origin
		if err := regrantClients(authority, dir, c, o); err != nil {
			return err
		}
	}
	s := *o.Scenario
	if o.apart() { // a Byzantine client has a host of its own, and the first state of a ledger depends on their number
		s.ClientHosts = len(s.Spread())
	}
	var more []string
	if o.gateways() > 0 {
		more = append(more, "gateways")
	}
	if f := s.Workload.TraceFile; f != nil {
		s.Workload.Trace = "./" + node.TraceFile
		if err := os.WriteFile(filepath.Join(dir, node.TraceFile), f.Data, 0o644); err != nil {
			return err
		}
	}
	text, err := yaml.Marshal(settled(&s, more...))
	if err != nil {
		return err
	}
	if top != nil {
		c.TopologyFile = node.TopologyFile
		if err := os.WriteFile(filepath.Join(dir, node.TopologyFile), top, 0o644); err != nil {
			return err
		}
	}
	for _, f := range []struct {
		name string
		data []byte
		mode os.FileMode
	}{
		{node.ScenarioFile, text, 0o644},
		{node.CAFile, authority.CertificatePEM(), 0o644},
		{node.CAKeyFile, authority.KeyPEM(), 0o600},
	} {
		if err := os.WriteFile(filepath.Join(dir, f.name), f.data, f.mode); err != nil {
			return err
		}
	}
	if o.Model != nil {
		if err := writeModel(dir, o.Model); err != nil {
			return err
		}
	}
	if err := writeInstallerKey(dir, o.Scenario); err != nil {
		return err
	}
	if err := foundRelays(authority, dir, c, relays, o); err != nil {
		return err
	}
	// This file marks the directory as a cluster. Only the leaf files, which contain it, are written later.
	if err := node.Write(filepath.Join(dir, node.ClusterFile), *c); err != nil {
		return err
	}
	return foundLeaves(authority, dir, *c, o)
}

// shape returns the file of the topology that the links of a scenario are shaped like, nil for none.
func shape(s *scenario.Scenario, apart bool) ([]byte, error) {
	data, err := setup.Shape(s)
	if data == nil || err != nil {
		return nil, err
	}
	t, err := topology.Parse(s.Topology, data)
	if err != nil {
		return nil, err
	}
	if err := node.CheckTopology(t); err != nil {
		return nil, err
	}
	if s.Gateways.Options().Portals { // the number of radios stays; unless they are apart, all are at the first location
		return data, nil
	}
	if places := slices.Compact(slices.Sorted(slices.Values(t.Clients))); len(places) > 1 && len(s.Spread()) > 1 && !apart {
		return nil, fmt.Errorf("topology %s has clients at %d locations, and client_hosts: %d would spread them, but real clients run in one process at one location; set client_hosts: 1", s.Topology, len(places), len(s.Spread()))
	}
	return data, nil
}

// settled returns the part of a scenario that concerns real processes, and some more keys; the rest describes
// simulated machines, networks and faults.
func settled(s *scenario.Scenario, more ...string) strict.Ordered {
	var out strict.Ordered
	for _, e := range s.Text() {
		switch e.Key {
		case "schema", "name", "mode", "protocol", "compose", "n", "f", "options", "clients", "client_hosts", "workload", "window", "seed", "gossip":
			out = append(out, e)
		default:
			if slices.Contains(more, e.Key) {
				out = append(out, e)
			}
		}
	}
	return out
}

// place is the address at which a process listens.
type place struct{ node, metrics string }

// firstPort of a replica on a machine of its own.
const firstPort = 7000

// placesOf returns the places of all replicas, followed by those of the processes of a gossip and of the gateways.
func placesOf(o InitOptions) ([]place, error) {
	n, members := o.Scenario.N, o.Scenario.Gossip.Processes()
	out := make([]place, n+members+o.gateways())
	if len(o.Hosts) == 0 {
		listen, err := portsOf(o, 2*len(out))
		if err != nil {
			return nil, err
		}
		for i := range out {
			own, metrics := listen[i], listen[n+i]
			if i >= n {
				own, metrics = listen[2*i], listen[2*i+1]
			}
			out[i] = place{net.JoinHostPort(o.Host, strconv.Itoa(own)), net.JoinHostPort("127.0.0.1", strconv.Itoa(metrics))}
		}
		return out, nil
	}
	if members > 0 {
		return nil, fmt.Errorf("gossip members can run on this machine only; omit either the hosts or the gossip")
	}
	if len(o.Hosts) != n {
		return nil, fmt.Errorf("%d hosts for %d replicas (%s with f = %d); give one host per replica, in order",
			len(o.Hosts), n, o.Scenario.Protocol, o.Scenario.F)
	}
	taken := map[string]bool{}
	for i, h := range o.Hosts {
		host, port, err := netaddr.ParseHost(h, cmp.Or(o.Port, firstPort))
		if err != nil {
			return nil, fmt.Errorf("invalid host %q: %w", h, err)
		}
		out[i] = place{net.JoinHostPort(host, strconv.Itoa(port)), net.JoinHostPort(host, strconv.Itoa(port+1))}
		used := []string{out[i].node, out[i].metrics}
		if i < o.gateways() {
			out[n+i] = place{net.JoinHostPort(host, strconv.Itoa(port+2)), net.JoinHostPort(host, strconv.Itoa(port+3))}
			used = append(used, out[n+i].node, out[n+i].metrics)
		}
		for _, a := range used {
			if taken[a] {
				return nil, fmt.Errorf("two replicas would listen at %s; give one of them a port "+
					"that differs by at least %d: host:port", a, 2+2*min(o.gateways(), 1))
			}
			taken[a] = true
		}
	}
	return out, nil
}

func (o *InitOptions) free(host string, n int) ([]int, error) {
	list, err := ports.Free(host, n)
	if o.taken != nil {
		*o.taken = append(*o.taken, list...)
	}
	return list, err
}

// portsOf returns ports in a row from the first, or ones that are free now.
func portsOf(o InitOptions, n int) ([]int, error) {
	if o.Port == 0 {
		return o.free(o.Host, n)
	}
	if o.Port+n > 65536 {
		return nil, fmt.Errorf("ports %d to %d are out of range; the maximum is 65535", o.Port, o.Port+n-1)
	}
	out := make([]int, n)
	for i := range out {
		out[i] = o.Port + i
	}
	return out, nil
}
