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

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/setup"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/netaddr"
	"github.com/edgebft/edgebft/internal/base/ports"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// InitOptions describe a new cluster.
type InitOptions struct {
	// Scenario must be resolved.
	Scenario *scenario.Scenario
	// Model, if set, is a resolved scenario that describes the cluster's hardware for the simulator. See
	// Cluster.Simulation.
	Model *scenario.Scenario
	// Host is the host on which all replicas listen. Port is the first replica's port, or 0 to use free ports.
	Host string
	Port int
	// Hosts, if set, lists the replicas' machines in order, as host or host:port. The default port is Port, or 7000 if
	// Port is 0.
	Hosts []string
	// Metrics makes the replicas serve metrics. Local replicas use free ports; a replica on one of the Hosts uses its
	// replica port plus 1.
	Metrics bool
	// Pprof makes local replicas serve profiles on free ports.
	Pprof bool
	// Fsync is the policy by which all replicas sync their logs to disk.
	Fsync string
	// Log is the minimum log level.
	Log string
	// Now is the current wall-clock time.
	Now time.Time
	// Good holds the validity periods of the certificates. A zero field selects the default.
	Good Lifetimes
	// Genesis, if set, is the initial state of a production marketplace, whose validators run the replicas. Such a
	// cluster has no load generator; instead, each portal is granted a range of client ids. The field Portals is the
	// number of portals.
	Genesis *founding.File
	Portals int
	// Seeds are the validators' private keys that are available here, in any order. Each remaining validator copies its
	// own key file into its replica's directory.
	Seeds [][32]byte
	// Restored is the backup from which the ledger continues, or nil for a new ledger.
	Restored *Restored
	// Relays is the number of relays that the cluster starts with. If Hosts is set, it lists the relays' hosts after the
	// replicas' hosts.
	Relays int
	// ClusterVersion is the version of the new cluster, or 0 for the newest.
	ClusterVersion int

	// createdAt is the cluster's creation time, if it differs from Now. Certificates are valid from that time, to allow for
	// boards whose clock is behind.
	createdAt time.Time
	// reservedPorts, if set, collects the ports that this process reserves for the cluster.
	reservedPorts *[]int
	// temporary marks a cluster that is created for a single run of the scenario.
	temporary bool
}

// usesSeparateClientHosts reports whether each client host gets its own identity.
func (o *InitOptions) usesSeparateClientHosts() bool { return o.temporary && setup.Apart(o.Scenario) }

// gatewayCount returns the number of gateways.
func (o *InitOptions) gatewayCount() int {
	return o.Scenario.Gateways.Options().Count
}

// stateBudget returns the initial budget of a store in a cluster with the given version.
func (o *InitOptions) stateBudget(version int) (int64, error) {
	switch {
	case o.temporary: // a measured run has no budget, like its simulation
		return 0, nil
	case o.Restored != nil:
		return cluster.InheritedStoreBudget(o.Restored.stateBudget, version), nil
	}
	return cluster.DefaultStoreBudget(o.Scenario, version)
}

// Init creates a cluster's files in a directory, which must not already contain a cluster.
func Init(dir string, o InitOptions) error {
	if err := checkNoCluster(dir); err != nil {
		return err
	}
	if err := o.checkGenesis(); err != nil {
		return err
	}
	if err := checkPersistentClusterSupport(o.Scenario); err != nil && !o.temporary {
		return err
	}
	if s := o.Scenario; o.gatewayCount() > 0 && len(o.Hosts) > 0 && (!s.Gateways.Beside() || o.gatewayCount() > s.N) {
		return fmt.Errorf("each portal of a test cluster shares the host of one replica; "+
			"write portal.place: replicas, and at most %d portals", s.N)
	}
	version, err := cluster.InitialVersion(o.Scenario, o.ClusterVersion)
	if err != nil {
		return err
	}
	o.Scenario = cluster.ScenarioForVersion(o.Scenario, version)
	top, err := shapingTopology(o.Scenario, o.usesSeparateClientHosts())
	if err != nil {
		return err
	}
	relays, err := o.takeRelayEndpoints()
	if err != nil {
		return err
	}
	places, err := allocateEndpoints(o)
	if err != nil {
		return err
	}
	var profilers []int
	if o.Pprof {
		if profilers, err = o.reservePorts("127.0.0.1", o.Scenario.N); err != nil {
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
	// Batch verification is used only without gossip, because third parties verify gossip proofs by the standard
	// signature rule.
	if o.Scenario.Gossip.Processes() == 0 {
		c.Signatures = string(auth.Batch)
	}
	if app, err := o.Scenario.Application(); err == nil && app.Ledger && o.Genesis == nil {
		c.WorkloadSignatures, c.WorkloadRules = string(auth.Batch), cluster.InitialWorkloadRules(version)
		// Keep the old cluster's workload rules, because the backup is valid only with the old cluster's genesis state.
		if o.Restored != nil {
			c.WorkloadRules = o.Restored.workloadRules
		}
	}
	if c.InitialStateBudget, err = o.stateBudget(version); err != nil {
		return err
	}
	c.ID, c.Origin = int64(binary.BigEndian.Uint64(id[:])>>2|1), o.Now.UnixNano()
	for i, at := range places[:o.Scenario.N] {
		address := at.nodeAddress
		n := &node.Node{Node: int64(i), Fsync: o.Fsync, Log: o.Log, BackgroundSnapshots: true}
		if o.Metrics {
			n.Metrics = at.metricsAddress
		}
		if o.Pprof {
			n.Pprof = net.JoinHostPort("127.0.0.1", strconv.Itoa(profilers[i]))
		}
		who, err := o.replicaIdentity(i)
		if err != nil {
			return err
		}
		who.Address = address
		m, err := createNodeDir(authority, filepath.Join(dir, ReplicaName(i)), n, who, o)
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
	gateways := len(places) - o.gatewayCount()
	for i, at := range places[o.Scenario.N:gateways] {
		address := at.nodeAddress
		// Metrics are always enabled, because they are needed to count the process's connections.
		n := &node.Node{Node: int64(i), Gossip: true, Fsync: "off", Log: o.Log, Metrics: at.metricsAddress}
		who, err := newProcessIdentity(n.Node, 1)
		if err != nil {
			return err
		}
		who.Address = address
		m, err := createNodeDir(authority, filepath.Join(dir, MemberName(i)), n, who, o)
		if err != nil {
			return err
		}
		c.Members = append(c.Members, node.Replica{Address: address, TLS: m.TLS, Verify: m.Public.Verify, Agree: m.Public.Agree})
	}
	if o.usesSeparateClientHosts() {
		err = createClientHostIdentities(authority, dir, c, o)
	} else if o.Genesis == nil {
		// Reserve one extra id for the client that advances ledger time.
		c.Clients, err = grantClientRanges(authority, []string{filepath.Join(dir, ClientsName(0))},
			protocols.FirstClient, o.Scenario.Clients+1, o)
	} else {
		c.GenesisFile = founding.Name
		if err := os.WriteFile(filepath.Join(dir, founding.Name), o.Genesis.Data(), 0o644); err != nil {
			return err
		}
		var portals []string
		for i := range o.Portals {
			portals = append(portals, filepath.Join(dir, PortalName(i)))
		}
		c.Portals, err = grantClientRanges(authority, portals, node.FirstPortal, node.PortalIDs, o)
	}
	if err != nil {
		return err
	}
	if err := createGatewayIdentities(authority, dir, c, places[gateways:], o); err != nil {
		return err
	}
	if node.Changing(o.Scenario.Entry()) {
		if err := initAdministration(authority, dir, c, o); err != nil {
			return err
		}
	}
	if c.Backups, err = grantClientRanges(authority, []string{filepath.Join(dir, BackupName(0))}, node.FirstBackup,
		1, o); err != nil {
		return err
	}
	if o.Restored != nil {
		c.Restored, c.Origin = o.Restored.Restored, o.Restored.Origin
		if err := restoreClientIdentities(authority, dir, c, o); err != nil {
			return err
		}
	}
	s := *o.Scenario
	// Store the actual number of client hosts, because a ledger's initial state depends on it. That number includes a
	// separate host for each Byzantine client.
	if o.usesSeparateClientHosts() {
		s.ClientHosts = len(s.Spread())
	}
	var more []string
	if o.gatewayCount() > 0 {
		more = append(more, "gateways")
	}
	if f := s.Workload.TraceFile; f != nil {
		s.Workload.Trace = "./" + node.TraceFile
		if err := os.WriteFile(filepath.Join(dir, node.TraceFile), f.Data, 0o644); err != nil {
			return err
		}
	}
	text, err := yaml.Marshal(deployedSettings(&s, more...))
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
		if err := writeHardwareModel(dir, o.Model); err != nil {
			return err
		}
	}
	if err := writeInstallerKey(dir, o.Scenario); err != nil {
		return err
	}
	if err := initRelays(authority, dir, c, relays, o); err != nil {
		return err
	}
	// The cluster file marks the directory as a cluster, so it is written almost last. Only the files of leaf followers
	// are written later, because they embed a copy of the cluster file.
	if err := node.Write(filepath.Join(dir, node.ClusterFile), *c); err != nil {
		return err
	}
	return initLeaves(authority, dir, *c, o)
}

// shapingTopology returns the topology file that the scenario's links emulate, or nil.
func shapingTopology(s *scenario.Scenario, apart bool) ([]byte, error) {
	data, err := setup.Shape(s)
	if data == nil || err != nil {
		return nil, err
	}
	t, err := topology.Parse(s.Topology, data)
	if err != nil {
		return nil, err
	}
	if err := node.CheckTopology(t); err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	// With portals, skip the check below. Its remedy, "client_hosts: 1", would change the scenario's number of wireless
	// client hosts. The drawback is that client hosts without separate identities are all placed at the topology's first
	// client location, instead of being spread.
	if s.Gateways.Options().Portals {
		return data, nil
	}
	if places := slices.Compact(slices.Sorted(slices.Values(t.Clients))); len(places) > 1 && len(s.Spread()) > 1 && !apart {
		return nil, fmt.Errorf("topology %s has clients at %d locations, and client_hosts: %d would spread them, but real clients run in one process at one location; set client_hosts: 1", s.Topology, len(places), len(s.Spread()))
	}
	return data, nil
}

// deployedSettings returns the scenario keys that apply to real processes, plus any keys passed as extra arguments. The
// omitted keys describe simulated machines, networks and faults.
func deployedSettings(s *scenario.Scenario, more ...string) strict.Ordered {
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

// endpoint holds the addresses at which a process listens.
type endpoint struct{ nodeAddress, metricsAddress string }

// defaultReplicaPort is the default port of a replica that has its own machine.
const defaultReplicaPort = 7000

// allocateEndpoints returns the endpoints of the replicas, the gossip processes and the gateways, in that order.
func allocateEndpoints(o InitOptions) ([]endpoint, error) {
	n, members := o.Scenario.N, o.Scenario.Gossip.Processes()
	out := make([]endpoint, n+members+o.gatewayCount())
	if len(o.Hosts) == 0 {
		listen, err := choosePorts(o, 2*len(out))
		if err != nil {
			return nil, err
		}
		for i := range out {
			own, metrics := listen[i], listen[n+i]
			if i >= n {
				own, metrics = listen[2*i], listen[2*i+1]
			}
			out[i] = endpoint{net.JoinHostPort(o.Host, strconv.Itoa(own)), net.JoinHostPort("127.0.0.1", strconv.Itoa(metrics))}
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
		host, port, err := netaddr.ParseHost(h, cmp.Or(o.Port, defaultReplicaPort))
		if err != nil {
			return nil, fmt.Errorf("invalid host %q: %w", h, err)
		}
		out[i] = endpoint{net.JoinHostPort(host, strconv.Itoa(port)), net.JoinHostPort(host, strconv.Itoa(port+1))}
		used := []string{out[i].nodeAddress, out[i].metricsAddress}
		if i < o.gatewayCount() {
			out[n+i] = endpoint{net.JoinHostPort(host, strconv.Itoa(port+2)), net.JoinHostPort(host, strconv.Itoa(port+3))}
			used = append(used, out[n+i].nodeAddress, out[n+i].metricsAddress)
		}
		for _, a := range used {
			if taken[a] {
				return nil, fmt.Errorf("two replicas would listen at %s; give one of them a port "+
					"that differs by at least %d: host:port", a, 2+2*min(o.gatewayCount(), 1))
			}
			taken[a] = true
		}
	}
	return out, nil
}

func (o *InitOptions) reservePorts(host string, n int) ([]int, error) {
	list, err := ports.Free(host, n)
	if o.reservedPorts != nil {
		*o.reservedPorts = append(*o.reservedPorts, list...)
	}
	return list, err
}

// choosePorts returns n consecutive ports starting at o.Port, or n free ports if o.Port is 0.
func choosePorts(o InitOptions, n int) ([]int, error) {
	if o.Port == 0 {
		return o.reservePorts(o.Host, n)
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
