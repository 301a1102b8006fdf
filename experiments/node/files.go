// SPDX-License-Identifier: Apache-2.0

package node

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/internal/format/strict"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads/gateway"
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
	TraceFile    = "trace.csv" // the recorded load of the scenario, if it has one
)

// Key is 32 bytes, written as 64 hexadecimal digits.
type Key = strict.Key

// Cluster is cluster.yaml.
type Cluster struct {
	Schema int   `key:"schema" min:"1" max:"1" doc:"version of this file format"`
	ID     int64 `key:"cluster" min:"1" doc:"id that all messages are bound to"`
	// Origin in nanoseconds since 1970.
	Origin int64  `key:"origin" min:"0" doc:"creation time of the cluster, in ns since 1970; ledger time counts from it"`
	MAC    string `key:"mac" enum:"aes-cmac,hmac-sha256" doc:"algorithm of all MACs"`
	// Signatures is the rule for signatures under protocol messages. Clusters whose file does not say it have that of
	// crypto/ed25519, which is what all had.
	Signatures string `key:"signatures" enum:"single,batch" doc:"verification rule for signatures on protocol messages: single follows crypto/ed25519; batch (ZIP-215) verifies many at once, in a third of the time or less"`
	// WorkloadSignatures does not apply to a ledger with a genesis file, whose rules version decides.
	WorkloadSignatures string `key:"workload_signatures" enum:"single,batch" doc:"verification rule for the transactions of a ledger that is derived from the scenario; default single; it cannot change in an existing cluster"`
	Scenario           string `key:"scenario" doc:"scenario file, in the same directory"`
	Authority          string `key:"authority" doc:"file with the certificates of one or more CAs that sign the node certificates, in the same directory"`
	// WorkloadRules is 0 in clusters that a release up to acca9340 created, and in those restored from them.
	WorkloadRules int `key:"workload_rules" min:"0" max:"5" doc:"minimum version of the rules of a ledger that is derived from the scenario; it cannot change"`
	// BatchDigest is 0 in clusters that a release up to acca9340 created.
	BatchDigest int `key:"batch_digest" min:"0" max:"2" doc:"version of RBFT's batch digest below cluster version 4; 1 if omitted; it cannot change in an existing cluster"`
	// TopologyFile is the topology that the links between the processes are shaped like.
	TopologyFile string    `key:"topology" doc:"topology file for link shaping, in the same directory; if omitted, links are not shaped"`
	Replicas     []Replica `key:"replicas" doc:"the replicas, in order"`
	// Members are the processes of the gossip, if the scenario has one.
	Members []Replica `key:"members" doc:"the gossip members in order, followed by the source and the registrar"`
	Clients []Grant   `key:"clients" doc:"ranges of client ids, each granted to one process"`
	// Gateways are processes of an experiment, if its scenario has some.
	Gateways []Replica `key:"gateways" doc:"the gateways of an experiment, in order"`
	// Administrators decide who the members are; Operators are the processes that ask for a change.
	Administrators []Key   `key:"administrators" doc:"Ed25519 public keys of the administrators, who approve reconfigurations"`
	Approvals      int     `key:"approvals" min:"0" max:"64" doc:"number of administrators that must approve a reconfiguration; default 1"`
	Operators      []Grant `key:"operators" doc:"ranges of client ids, each granted to one process that submits reconfigurations"`
	// GenesisFile is the first state of a marketplace of people. Its accounts belong to them, and not to the
	// load of the scenario.
	GenesisFile string `key:"genesis" doc:"file with the ledger's initial accounts, keys and rules, in the same directory; if omitted, they are derived from the scenario"`
	// Portals are processes through which people use the marketplace.
	Portals []Grant `key:"portals" doc:"ranges of client ids, each granted to one portal"`
	// Backups are processes that copy the state of the replicas.
	Backups []Grant `key:"backups" doc:"ranges of client ids, each granted to a process that takes backups"`
	// Relays and RelayRound hold only the founding values; see Followers.
	Relays     []Replica       `key:"relays" doc:"the relays that the cluster was created with, in order; later changes are in the epoch records"`
	RelayRound strict.Duration `key:"relay_round" min:"0" doc:"length of a gossip round among these relays"`
	// Restored is the backup that the ledger goes on from, if it did not begin with the cluster.
	Restored Restored `key:"restored" doc:"the backup from which the ledger was restored, if any"`

	// Dir is where the file lies.
	Dir string

	doc      *strict.Document
	scenario *scenario.Scenario
	topology *topology.Topology
	founding *founding.File
	founders int          // replicas that the cluster began with
	began    []Replica    // these, as they were then
	links    []epoch.Link // to the last epoch that is known here
	moved    []move       // from AddressesFile
	moves    int          // its revision
	revoked  []int64      // first ids of revoked grants

	enrolled   []enrol.Relay // in the last known epoch
	relaySlots int           // above every slot that a known epoch has used
}

// Replica is one replica in cluster.yaml.
type Replica struct {
	Address string `key:"address" doc:"address at which other nodes reach it, host:port"`
	TLS     Key    `key:"tls" doc:"Ed25519 public key of its TLS certificate"`
	Verify  Key    `key:"verify" doc:"Ed25519 public key that verifies its signatures"`
	Agree   Key    `key:"agree" doc:"X25519 public key for deriving its MAC keys"`
	BLS     string `key:"bls" doc:"BLS12-381 public key for its votes with the proof of possession, in hexadecimal; only with the option votes: bls"`
}

// Grant is one range of clients in cluster.yaml.
type Grant struct {
	First  int64 `key:"first" min:"1048576" max:"1073741823" doc:"first id"`
	Count  int   `key:"count" min:"1" max:"1000001" doc:"number of ids"`
	TLS    Key   `key:"tls" doc:"Ed25519 public key of its TLS certificate"`
	Verify Key   `key:"verify" doc:"Ed25519 public key that verifies its signatures"`
	Agree  Key   `key:"agree" doc:"X25519 public key for deriving its MAC keys"`
}

// Node is node.yaml.
type Node struct {
	Schema  int    `key:"schema" min:"1" max:"1" doc:"version of this file format"`
	Cluster string `key:"cluster" doc:"cluster file, relative to this file"`
	// Node is a replica, or the first id of a range of clients.
	Node int64 `key:"node" min:"0" max:"1073741823" doc:"replica id, or first client id"`
	// Seed and Certificate are files beside this one.
	// Gossip says that this is process Node of the gossip.
	Gossip        bool   `key:"gossip" doc:"whether this is a gossip process: a member, the source or the registrar"`
	Seed          string `key:"seed" doc:"file with the private seed from which all of the node's keys are derived"`
	Certificate   string `key:"certificate" doc:"certificate file"`
	Data          string `key:"data" doc:"directory of a replica's write-ahead log or a follower's state"`
	Fsync         string `key:"fsync" enum:"always,never,off,drill" doc:"always: the log is synced before any message that depends on it is sent; drill: like always, but unsynced records stay in memory, so that kill -9 loses as much as a machine failure would; never: the operating system decides when to write; off: no log, and the replica restarts as a new node"`
	Listen        string `key:"listen" doc:"listen address, if different from the address in the cluster file"`
	Metrics       string `key:"metrics" doc:"address of /metrics, /status, /counters, /order, /certificates, /epochs, /healthz, /readyz and /caughtup; disabled if omitted"`
	MetricsListen string `key:"metrics_listen" doc:"listen address of a replica's metrics, if different from the address in metrics"`
	Pprof         string `key:"pprof" doc:"address of the profiler, on a loopback interface; disabled if omitted"`
	Log           string `key:"log" enum:"debug,info,warn,error" doc:"minimum log level"`
	// CertTimeShift is for the day when everything has expired.
	CertTimeShift strict.Duration `key:"cert_time_shift" max:"630720000000000000" doc:"validate certificates this far in the past (for example 8760h), so that expired ones are accepted until they are renewed; default 0"`

	dir         string
	doc         *strict.Document
	fingerprint string
	launch      launch
	adversaries *scenario.Scenario // of the flag Adversaries; nil without it
}

// DefaultCluster returns the defaults of a new cluster.
func DefaultCluster() *Cluster {
	return &Cluster{Schema: 1, MAC: string(auth.CMAC), Signatures: string(auth.Single), Scenario: ScenarioFile, Authority: CAFile, BatchDigest: 2}
}

// DefaultNode is a node with nothing but defaults.
func DefaultNode() *Node {
	return &Node{Schema: 1, Cluster: "../" + ClusterFile, Seed: SeedFile, Certificate: TLSFile, Data: DataDir, Fsync: "always", Log: "info"}
}

// Write writes a tagged struct as YAML.
func Write(path string, v any) error {
	b, err := yaml.Marshal(strict.Text(v, nil))
	if err != nil {
		return err
	}
	return os.WriteFile(path, b, 0o644)
}

// LoadCluster reads the file of a cluster and its scenario, which it resolves.
func LoadCluster(path string, catalog *scenario.Catalog) (*Cluster, error) {
	doc, err := strict.Read(path)
	if err != nil {
		return nil, err
	}
	c := DefaultCluster()
	c.BatchDigest = 0 // a file without the key predates it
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
	if err := knownApplication(c.scenario, catalog); err != nil {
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
	if err := c.readJoined(); err != nil {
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

// Path returns where a node of the cluster has its directory.
func (c *Cluster) Path(name string) string { return filepath.Join(c.Dir, name) }

// Resolved returns the resolved scenario.
func (c *Cluster) Resolved() *scenario.Scenario { return c.scenario }

// Files returns the names of the files beside cluster.yaml that every node needs, that one included.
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

// Directory reads the authority and gathers the public data of all nodes.
func (c *Cluster) Directory() (*nettcp.Directory, error) {
	d, err := c.directory(c.Replicas, c.clients())
	if err != nil {
		return nil, c.doc.Errorf("", "%w", err)
	}
	for i, g := range c.Gateways {
		d.Member(gateway.First + protocols.NodeID(i)).Address = g.Address
	}
	return d, nil
}

func (c *Cluster) directory(replicas []Replica, clients []nettcp.Member) (*nettcp.Directory, error) {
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

// LoadNode reads the file of a node.
func LoadNode(path string) (*Node, error) {
	doc, err := strict.Read(path)
	if err != nil {
		return nil, err
	}
	n := DefaultNode()
	if err := doc.Decode(n); err != nil {
		return nil, err
	}
	n.dir, n.doc = filepath.Dir(path), doc
	n.fingerprint = fingerprint(n.file(n.Certificate))
	if !doc.Has("node") {
		return nil, doc.Errorf("", "node is missing; give the replica id or the first client id")
	}
	return n, nil
}

func (n *Node) file(name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(n.dir, name)
}

// secret reads the secret that all keys of the node come from.
func (n *Node) secret() (seed Key, err error) {
	path := n.file(n.Seed)
	data, err := os.ReadFile(path)
	if err != nil {
		return seed, n.doc.Errorf("seed", "%w", err)
	}
	if info, err := os.Stat(path); err == nil && info.Mode().Perm()&0o077 != 0 {
		return seed, n.doc.Errorf("seed", "%s can be read by others (mode %04o); run: chmod 600 %s", path, info.Mode().Perm(), path)
	}
	if err := seed.ParseScalar(strings.TrimSpace(string(data))); err != nil {
		return seed, n.doc.Errorf("seed", "%s does not contain 64 hexadecimal digits", path)
	}
	return seed, nil
}

// Identity reads the secrets of the node.
func (n *Node) Identity() (*nettcp.Identity, error) {
	seed, err := n.secret()
	if err != nil {
		return nil, err
	}
	path := n.file(n.Certificate)
	x, err := readCertificate(path)
	if err != nil {
		return nil, n.doc.Errorf("certificate", "%w", err)
	}
	id := &nettcp.Identity{First: protocols.NodeID(n.Node), Seed: seed, Dir: n.dir}
	id.Certificate = tls.Certificate{Certificate: [][]byte{x.Raw}, PrivateKey: nettcp.TLSKey(seed), Leaf: x}
	return id, nil
}

// Storage returns the storage of the node's log, nil if it has none.
func (n *Node) Storage() *nettcp.Storage {
	if n.Fsync == "off" {
		return nil
	}
	return &nettcp.Storage{Dir: n.file(n.Data), Log: wal.Options{Policy: wal.Policy(n.Fsync)}}
}
