// SPDX-License-Identifier: Apache-2.0

package node

import (
	"context"
	"crypto/x509"
	"log/slog"
	"os"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// This file exports the public part of package internal/cluster, which documents the fields and methods.

type (
	// ClientIdentity is the identity of a process that is not a replica.
	ClientIdentity = cluster.ClientIdentity
	// Cluster holds cluster.yaml, together with the scenario and the membership changes from the same directory.
	Cluster = cluster.Cluster
	// Control is the socket through which a process is notified of changed network faults. It is in the process's
	// directory, and only the owner can open it (mode 0600). Its only request, POST /network, rereads and applies
	// network.yaml. The request carries no data, so write access to that file alone controls the faults.
	Control = cluster.Control
	// FileState is a file-backed protocols.State for programs that have no log. It is not safe for concurrent use.
	FileState = cluster.FileState
	// Going describes the link shaping and network faults that a process currently applies.
	Going = cluster.Going
	// Grant is one range of clients in cluster.yaml.
	Grant = cluster.Grant
	// Joined holds joined.yaml.
	Joined = cluster.Joined
	// Key is 32 bytes, written as 64 hexadecimal digits.
	Key = cluster.Key
	// Keys are the public keys of a node.
	Keys = cluster.Keys
	// Liars holds the adversaries of a run on real processes. A nil value means that there are no adversaries.
	Liars = cluster.Liars
	// Link is one path in network.yaml.
	Link = cluster.Link
	// Network holds network.yaml: the injected network faults, which apply in addition to the topology. The file
	// outlives the processes, so a replica that restarts during a partition is still partitioned.
	Network = cluster.Network
	// Node holds node.yaml, the configuration of one process.
	Node = cluster.Node
	// Replayed is the state recovered from the log of a stopped replica.
	Replayed = cluster.Replayed
	// Replica is one replica in cluster.yaml.
	Replica = cluster.Replica
	// Restored is the section of cluster.yaml that describes the origin of a restored ledger: a certified state of
	// another cluster. Each replica verifies File against the digest State before it starts.
	Restored = cluster.Restored
	// System holds the protocol, application and peer directory that a process builds from a cluster's files.
	System = cluster.System
)

// Names of files.
const (
	CAFile       = cluster.CAFile
	CAKeyFile    = cluster.CAKeyFile
	ClusterFile  = cluster.ClusterFile
	ControlFile  = cluster.ControlFile
	DataDir      = cluster.DataDir
	NetworkFile  = cluster.NetworkFile
	NodeFile     = cluster.NodeFile
	ScenarioFile = cluster.ScenarioFile
	SeedFile     = cluster.SeedFile
	TLSFile      = cluster.TLSFile
	TopologyFile = cluster.TopologyFile
	TraceFile    = cluster.TraceFile
)

const (
	// AccountSetting is the name of the epoch.MemberSetting that selects the account for a member's share of the fees.
	AccountSetting = cluster.AccountSetting
	// AddressesFile overrides the addresses of replicas in all other files and in the epoch records. Replicas are
	// identified by their keys, so a change of address needs no consensus, and works while the cluster is down.
	AddressesFile = cluster.AddressesFile
	// AdversariesFile is the scenario for the daemon's flag --adversaries.
	AdversariesFile = cluster.AdversariesFile
	// DaemonName is the file name under which a program acts as the daemon. Even edgebft does so when it is started under
	// this name, and therefore needs no second binary.
	DaemonName = cluster.DaemonName
	// EpochsFile has the chain of epochs that proves the current membership. Replicas learn the chain through the
	// protocol; other processes start from this file.
	EpochsFile = cluster.EpochsFile
	// FirstBackup is the first client id of the first process that takes backups.
	FirstBackup = cluster.FirstBackup
	// FirstOperator is the client id of the first process that submits reconfigurations.
	FirstOperator = cluster.FirstOperator
	// FirstPortal is the first client id of the first portal. It is well above the ids of a load generator, which uses at
	// most a million ids, starting at protocols.FirstClient.
	FirstPortal = cluster.FirstPortal
	// GossipFile contains the start time of the first gossip round, in ns since 1970. The gossip processes wait for this
	// file, which is written once they are all connected.
	GossipFile = cluster.GossipFile
	// JoinedFile has the addresses and keys of all replicas added later, whether or not they are currently members.
	JoinedFile = cluster.JoinedFile
	// LastDays is the period before a certificate's expiry in which warnings are logged.
	LastDays = cluster.LastDays
	// LoadFile contains the start time of the load, in ns since 1970. Adversaries do not attack until this file exists,
	// and their schedules are relative to that start time.
	LoadFile = cluster.LoadFile
	// MaxPortals bounds the portals of a cluster.
	MaxPortals = cluster.MaxPortals
	// NextSuffix is the file name suffix of the seed and certificate to which a replica switches once the members agree
	// on its new key.
	NextSuffix = cluster.NextSuffix
	// PortalIDs is the number of client ids of a portal. The first id fetches certified blocks (Reader), the second
	// advances ledger time (Collector), and the others submit users' transactions.
	PortalIDs = cluster.PortalIDs
	// RulesSetting is the name of the epoch.AppSetting that holds the minimum version of the ledger's rules.
	RulesSetting = cluster.RulesSetting
	// StateFile contains the initial state of a restored cluster.
	StateFile = cluster.StateFile
	// Stopping is how long a node may take to stop.
	Stopping = cluster.Stopping
)

var (
	// ErrNotRunning means that no process is listening on a node's control socket.
	ErrNotRunning = cluster.ErrNotRunning
	// ErrRunning means that another process is listening on a node's control socket.
	ErrRunning = cluster.ErrRunning
)

// Apps describes the applications that a scenario can select.
func Apps() []scenario.App { return cluster.Apps() }

// BLSKey derives Replica.BLS from a replica's seed. It returns "" in the daemon for edge nodes.
func BLSKey(seed [32]byte) string { return cluster.BLSKey(seed) }

// Changing reports whether a protocol supports reconfiguration.
func Changing(e *protocols.Entry) bool { return cluster.Changing(e) }

// CheckTopology rejects topologies that real links cannot emulate.
func CheckTopology(t *topology.Topology) error { return cluster.CheckTopology(t) }

// DefaultCluster returns the defaults of a new cluster.
func DefaultCluster() *Cluster { return cluster.DefaultCluster() }

// DefaultNode returns the defaults of a node file.
func DefaultNode() *Node { return cluster.DefaultNode() }

// Ends returns the earlier of the expiry times of a certificate and of its CA, which may be nil.
func Ends(x, authority *x509.Certificate) time.Time { return cluster.Ends(x, authority) }

// IdentityOf decodes a setting that ClientIdentity.Setting has created, but does not restore the client ids. ok is
// false for any other setting.
func IdentityOf(s epoch.Setting) (x ClientIdentity, ok bool) { return cluster.IdentityOf(s) }

// Issuer returns the CA that signed a certificate, or nil if it is not among the given CAs.
func Issuer(x *x509.Certificate, authorities []*x509.Certificate) *x509.Certificate {
	return cluster.Issuer(x, authorities)
}

// KeepCertificates reloads the certificate files once a minute, and whenever a signal arrives on the channel, until ctx
// is done. It logs and ignores invalid files, and warns when a certificate is about to expire.
func KeepCertificates(ctx context.Context, c *Cluster, n *Node, h *nettcp.Host, logger *slog.Logger, now <-chan os.Signal) {
	cluster.KeepCertificates(ctx, c, n, h, logger, now)
}

// LoadCluster reads a cluster file and the files that it refers to, and resolves the scenario.
func LoadCluster(path string, catalog *scenario.Catalog) (*Cluster, error) {
	return cluster.LoadCluster(path, catalog)
}

// LoadNode reads a node file.
func LoadNode(path string) (*Node, error) { return cluster.LoadNode(path) }

// NewKeeper is like [NewSystem], but for a process that copies the replicas' state, such as a backup. The system's
// Entry calls newClient once for each membership epoch.
func NewKeeper(c *Cluster, newClient func(*protocols.Config) protocols.Client) (*System, error) {
	return cluster.NewKeeper(c, newClient)
}

// NewState creates an empty state on the file system of dir. Its file is unlinked, so it disappears when the process
// exits. If the file cannot be created, the state's Write method returns that error.
func NewState(dir string) *FileState { return cluster.NewState(dir) }

// NewSystem builds the application and its clients for a scenario that agrees with the
// cluster on everything but the load. With a nil scenario the system runs only protocol clients: its Load is empty, and
// the program need not contain the application.
func NewSystem(c *Cluster, s *scenario.Scenario) (*System, error) { return cluster.NewSystem(c, s) }

// OpenControl shapes the links of a process, now and after every change of network.yaml. Call it before the host
// starts, so that no message is sent unshaped. dir is the directory of the process, and self is its first node.
func OpenControl(c *Cluster, h *nettcp.Host, self protocols.NodeID, dir string, logger *slog.Logger) (*Control, error) {
	return cluster.OpenControl(c, h, self, dir, logger)
}

// OpenState opens a state file for reading.
func OpenState(path string) (*FileState, error) { return cluster.OpenState(path) }

// ParseKeys parses the output of Keys.String.
func ParseKeys(text string) (k Keys, err error) { return cluster.ParseKeys(text) }

// ReadCertificates reads a file that contains one or more PEM certificates and nothing else.
func ReadCertificates(path string) ([]*x509.Certificate, error) {
	return cluster.ReadCertificates(path)
}

// Tell asks the process that owns the node directory dir to reread network.yaml, and returns the file revision that the
// process has applied. It returns ErrNotRunning if there is no such process.
func Tell(ctx context.Context, dir string) (int64, error) { return cluster.Tell(ctx, dir) }

// Write writes a tagged struct as YAML.
func Write(path string, v any) error { return cluster.Write(path, v) }

// WriteNext writes the next seed and certificate of a replica into its directory.
func WriteNext(dir string, seed [32]byte, certificate []byte) error {
	return cluster.WriteNext(dir, seed, certificate)
}
