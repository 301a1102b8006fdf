// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"os"
	"path/filepath"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// Names of files.
const (
	ClusterFile  = "cluster.yaml"
	NodeFile     = "node.yaml"
	ScenarioFile = "scenario.yaml"
	CAFile       = "ca.crt"
	CAKeyFile    = "ca.key"
	SeedFile     = "seed"
	TLSFile      = "tls.crt"
	DataDir      = "data"
	NetworkFile  = "network.yaml"
	ControlFile  = "control"
	TopologyFile = "topology.yaml"
	TraceFile    = "trace.csv" // the request trace that the scenario replays, if any
)

// Key is 32 bytes, written as 64 hexadecimal digits.
type Key = strict.Key

// Cluster holds cluster.yaml, together with the scenario and the membership changes from the same directory.
type Cluster struct {
	Schema int   `key:"schema" min:"1" max:"1" doc:"version of this file format"`
	ID     int64 `key:"cluster" min:"1" doc:"id that all messages are bound to"`
	// Origin is the cluster's creation time, in nanoseconds since 1970.
	Origin int64  `key:"origin" min:"0" doc:"creation time of the cluster, in ns since 1970; ledger time counts from it"`
	MAC    string `key:"mac" enum:"aes-cmac,hmac-sha256" doc:"algorithm of all MACs"`
	// Signatures is the verification rule for signatures on protocol messages. It defaults to the rule of
	// crypto/ed25519, which all clusters used before this setting was introduced.
	Signatures string `key:"signatures" enum:"single,batch" doc:"verification rule for signatures on protocol messages: single follows crypto/ed25519; batch (ZIP-215) verifies many at once, in a third of the time or less"`
	// WorkloadSignatures does not apply to a ledger with a genesis file, where the rules version selects the verification
	// rule.
	WorkloadSignatures string `key:"workload_signatures" enum:"single,batch" doc:"verification rule for the transactions of a ledger that is derived from the scenario; default single; it cannot change in an existing cluster"`
	Scenario           string `key:"scenario" doc:"scenario file, in the same directory"`
	Authority          string `key:"authority" doc:"file with the certificates of one or more CAs that sign the node certificates, in the same directory"`
	// WorkloadRules is the minimum rules version of a ledger that is derived from the scenario. It is 0 in clusters
	// created by release 0.2 or earlier, and in clusters restored from their backups.
	WorkloadRules int `key:"workload_rules" min:"0" max:"8" doc:"minimum version of the rules of a ledger that is derived from the scenario; it cannot change"`
	// BatchDigest is the version of RBFT's batch digest. It is 0 in clusters created by release 0.2 or earlier.
	BatchDigest int `key:"batch_digest" min:"0" max:"2" doc:"version of RBFT's batch digest below cluster version 4; 1 if omitted; it cannot change in an existing cluster"`
	// InitialVersion is the cluster version of the first epoch. Version 1 is stored as 0, which omits initial_version
	// from the file, because releases up to 0.4 reject that YAML key.
	InitialVersion int `key:"initial_version" min:"0" max:"7" doc:"cluster version of the first epoch; 1 if omitted; it cannot change"`
	// InitialStateBudget is the budget of a store until a reconfiguration sets another. It is 0 in clusters created by
	// release 0.5 or earlier.
	InitialStateBudget int64 `key:"initial_state_budget" min:"0" doc:"budget of a store in the first epoch, in bytes; none if omitted; it cannot change"`
	// TopologyFile names the file that describes the topology to emulate on the links between the processes.
	TopologyFile string    `key:"topology" doc:"topology file for link shaping, in the same directory; if omitted, links are not shaped"`
	Replicas     []Replica `key:"replicas" doc:"the replicas, in order"`
	// Members are the gossip processes, if the scenario has gossip.
	Members []Replica `key:"members" doc:"the gossip members in order, followed by the source and the registrar"`
	Clients []Grant   `key:"clients" doc:"ranges of client ids, each granted to one process"`
	// Gateways are the device gateways of an experiment, if its scenario has any.
	Gateways []Replica `key:"gateways" doc:"the gateways of an experiment, in order"`
	// Administrators approve reconfigurations, and Operators are the processes that submit them.
	Administrators []Key   `key:"administrators" doc:"Ed25519 public keys of the administrators, who approve reconfigurations"`
	Approvals      int     `key:"approvals" min:"0" max:"64" doc:"number of administrators that must approve a reconfiguration; default 1"`
	Operators      []Grant `key:"operators" doc:"ranges of client ids, each granted to one process that submits reconfigurations"`
	// GenesisFile is the name of the file with the initial state of a marketplace whose accounts belong to real users
	// instead of the scenario's load generator.
	GenesisFile string `key:"genesis" doc:"file with the ledger's initial accounts, keys and rules, in the same directory; if omitted, they are derived from the scenario"`
	// Portals are processes through which people use the marketplace.
	Portals []Grant `key:"portals" doc:"ranges of client ids, each granted to one portal"`
	// Backups are processes that copy the state of the replicas.
	Backups []Grant `key:"backups" doc:"ranges of client ids, each granted to a process that takes backups"`
	// Relays and RelayRound hold only the initial values; [Cluster.Followers] returns the values in a given epoch.
	Relays     []Replica       `key:"relays" doc:"the relays that the cluster was created with, in order; later changes are in the epoch records"`
	RelayRound strict.Duration `key:"relay_round" min:"0" doc:"length of a gossip round among these relays"`
	// Restored describes the backup from which the ledger continues. It is empty if the ledger began in this cluster.
	Restored Restored `key:"restored" doc:"the backup from which the ledger was restored, if any"`

	// Dir is the directory that contains cluster.yaml.
	Dir string

	doc                 *strict.Document
	scenario            *scenario.Scenario
	topology            *topology.Topology
	backgroundSnapshots bool // see Node.BackgroundSnapshots

	genesisFile         *founding.File
	initialReplicaCount int            // number of replicas when the cluster was created
	initialReplicas     []Replica      // the initial replicas, with their initial addresses and keys
	links               []epoch.Link   // chain to the last known epoch
	movedReplicas       []movedReplica // from AddressesFile
	addressesRevision   int            // revision of AddressesFile
	revokedFirstIDs     []int64        // first ids of revoked grants

	currentRelays  []enrol.Relay // the relays of the last known epoch
	relaySlotCount int           // one more than the highest relay slot used in any known epoch
}

// Replica is one replica in cluster.yaml.
type Replica struct {
	Address string `key:"address" doc:"address at which other nodes reach it, host:port"`
	TLS     Key    `key:"tls" doc:"Ed25519 public key of its TLS certificate"`
	Verify  Key    `key:"verify" doc:"Ed25519 public key that verifies its signatures"`
	Agree   Key    `key:"agree" doc:"X25519 public key for deriving its MAC keys"`
	BLS     string `key:"bls" doc:"BLS12-381 public key for its votes with the proof of possession, in hexadecimal; only with the option votes: bls"`
}

// Grant is an entry of cluster.yaml that assigns a range of client ids to the process with the listed public keys.
type Grant struct {
	First  int64 `key:"first" min:"1048576" max:"1073741823" doc:"first id"`
	Count  int   `key:"count" min:"1" max:"1000001" doc:"number of ids"`
	TLS    Key   `key:"tls" doc:"Ed25519 public key of its TLS certificate"`
	Verify Key   `key:"verify" doc:"Ed25519 public key that verifies its signatures"`
	Agree  Key   `key:"agree" doc:"X25519 public key for deriving its MAC keys"`
}

// DefaultCluster returns the defaults of a new cluster.
func DefaultCluster() *Cluster {
	return &Cluster{Schema: 1, MAC: string(auth.CMAC), Signatures: string(auth.Single), Scenario: ScenarioFile, Authority: CAFile, BatchDigest: 2}
}

// Write writes a tagged struct as YAML.
func Write(path string, v any) error {
	b, err := yaml.Marshal(strict.Text(v, nil))
	if err != nil {
		return err
	}
	return os.WriteFile(path, b, 0o644)
}

// LoadCluster reads a cluster file and the files that it refers to, and resolves the scenario.
func LoadCluster(path string, catalog *scenario.Catalog) (*Cluster, error) {
	doc, err := strict.Read(path)
	if err != nil {
		return nil, err
	}
	c := DefaultCluster()
	c.BatchDigest = 0 // the default for old files, which lack batch_digest
	if err := doc.Decode(c); err != nil {
		return nil, err
	}
	c.Dir, c.doc = filepath.Dir(path), doc
	if err := c.readTopology(); err != nil {
		return nil, err
	}
	file := filepath.Join(c.Dir, c.Scenario)
	if c.scenario, err = scenario.Load(file, scenario.AsRecorded); err != nil {
		return nil, err
	}
	if err := checkApplicationKnown(c.scenario, catalog); err != nil {
		return nil, err
	}
	if err := c.scenario.Resolve(catalog); err != nil {
		return nil, err
	}
	if got := len(c.Replicas); got != c.scenario.N {
		return nil, doc.Errorf("replicas", "%d replicas are listed; the scenario in %s has n = %d", got, file, c.scenario.N)
	}
	if err := c.checkRelays(); err != nil {
		return nil, err
	}
	if err := c.readMembershipFiles(); err != nil {
		return nil, err
	}
	if err := c.readGenesis(); err != nil {
		return nil, err
	}
	if got, want := len(c.Members), c.scenario.Gossip.Processes(); got != want {
		return nil, doc.Errorf("members", "%d gossip processes are listed; the scenario in %s needs %d", got, file, want)
	}
	if got, want := len(c.Gateways), c.scenario.Gateways.Options().Count; got != want {
		return nil, doc.Errorf("gateways", "%d gateways are listed; the scenario in %s needs %d", got, file, want)
	}
	return c, nil
}

// Path returns the path of a file or node directory in the cluster's directory.
func (c *Cluster) Path(name string) string { return filepath.Join(c.Dir, name) }

// Resolved returns the resolved scenario.
func (c *Cluster) Resolved() *scenario.Scenario { return c.scenario }

// Files returns the names of the files in the cluster's directory that every node needs, including cluster.yaml.
func (c *Cluster) Files() []string {
	list := []string{ClusterFile, c.Scenario, c.Authority}
	for _, name := range []string{c.TopologyFile, c.GenesisFile, c.Restored.File} {
		if name != "" {
			list = append(list, name)
		}
	}
	for _, name := range []string{JoinedFile, EpochsFile, AddressesFile} {
		if _, err := os.Stat(c.Path(name)); err == nil {
			list = append(list, name)
		}
	}
	if f := c.scenario.Workload.TraceFile; f != nil {
		list = append(list, TraceFile)
	}
	return list
}

// Directory returns the CA certificates, and the addresses and public keys of all nodes.
func (c *Cluster) Directory() (*nettcp.Directory, error) {
	d, err := c.buildDirectory(c.Replicas, c.clientProcesses())
	if err != nil {
		return nil, c.doc.Errorf("", "%w", err)
	}
	if len(c.links) > 0 {
		d.Current = c.Record().Group()
	}
	for i, g := range c.Gateways {
		if !HasScenarioPortals(c) { // a portal uses this address for HTTPS instead
			d.Member(c.scenario.GatewayIDs(i)[0]).Address = g.Address
		}
	}
	return d, nil
}

func (c *Cluster) buildDirectory(replicas []Replica, clients []nettcp.Member) (*nettcp.Directory, error) {
	authorities, err := ReadCertificates(c.AuthorityFile())
	if err != nil {
		return nil, c.doc.Errorf("authority", "%w", err)
	}
	d := &nettcp.Directory{Cluster: uint64(c.ID), MAC: auth.MAC(c.MAC), Signatures: auth.Signatures(c.Signatures), Authority: authorities[0], Authorities: authorities[1:]}
	for i, r := range replicas {
		d.Replicas = append(d.Replicas, nettcp.Member{
			First: protocols.NodeID(i), Count: 1, Address: r.Address, TLS: r.TLS, Public: auth.Public{Verify: r.Verify, Agree: r.Agree},
		})
	}
	d.Clients = clients
	return d, d.Check()
}
