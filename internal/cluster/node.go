// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"crypto/ed25519"
	"crypto/tls"
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"

	"github.com/edgebft/edgebft/internal/base/bounded"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols"
)

// Node holds node.yaml, the configuration of one process.
type Node struct {
	Schema  int    `key:"schema" min:"1" max:"1" doc:"version of this file format"`
	Cluster string `key:"cluster" doc:"cluster file, relative to this file"`
	// Node is a replica id or the first id of a client range. If Gossip is set, Node is instead the number of a gossip
	// process.
	Node        int64  `key:"node" min:"0" max:"1073741823" doc:"replica id, or first client id"`
	Gossip      bool   `key:"gossip" doc:"whether this is a gossip process: a member, the source or the registrar"`
	Seed        string `key:"seed" doc:"file with the private seed from which all of the node's keys are derived"`
	Certificate string `key:"certificate" doc:"certificate file"`
	Data        string `key:"data" doc:"directory of a replica's write-ahead log or a follower's state"`
	Fsync       string `key:"fsync" enum:"always,never,off,drill" doc:"always: the log is synced before any message that depends on it is sent; drill: like always, but unsynced records stay in memory, so that kill -9 loses as much as a machine failure would; never: the operating system decides when to write; off: no log, and the replica restarts as a new node"`
	// BackgroundSnapshots lets a replica truncate its log without waiting for snapshots. The setting is in node.yaml
	// because clients of earlier releases would reject it in cluster.yaml.
	BackgroundSnapshots bool `key:"background_snapshots" doc:"a replica truncates its log without waiting for snapshots even below cluster version 5; false if omitted"`

	Listen        string `key:"listen" doc:"listen address, if different from the address in the cluster file"`
	Metrics       string `key:"metrics" doc:"address of /metrics, /status, /counters, /order, /certificates, /epochs, /healthz, /readyz and /caughtup; disabled if omitted"`
	MetricsListen string `key:"metrics_listen" doc:"listen address of a replica's metrics, if different from the address in metrics"`
	Pprof         string `key:"pprof" doc:"address of the profiler, on a loopback interface; disabled if omitted"`
	Log           string `key:"log" enum:"debug,info,warn,error" doc:"minimum log level"`
	// CertTimeShift lets a cluster start after its certificates have expired.
	CertTimeShift strict.Duration `key:"cert_time_shift" max:"630720000000000000" doc:"validate certificates this far in the past (for example 8760h), so that expired ones are accepted until they are renewed; default 0"`

	dir         string
	doc         *strict.Document
	fingerprint string
}

// DefaultNode returns the defaults of a node file.
func DefaultNode() *Node {
	return &Node{Schema: 1, Cluster: "../" + ClusterFile, Seed: SeedFile, Certificate: TLSFile, Data: DataDir, Fsync: "always", Log: "info"}
}

// LoadNode reads a node file.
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
	n.fingerprint = fingerprint(n.resolvePath(n.Certificate))
	if !doc.Has("node") {
		return nil, doc.Errorf("", "node is missing; give the replica id or the first client id")
	}
	return n, nil
}

func (n *Node) resolvePath(name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(n.dir, name)
}

// readSeed reads the private seed from which all keys of the node are derived.
func (n *Node) readSeed() (seed Key, err error) {
	path := n.resolvePath(n.Seed)
	data, err := bounded.ReadFile(path, bounded.Small)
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

// Identity reads the node's private seed and its certificate.
func (n *Node) Identity() (*nettcp.Identity, error) {
	seed, err := n.readSeed()
	if err != nil {
		return nil, err
	}
	path := n.resolvePath(n.Certificate)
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
	return &nettcp.Storage{Dir: n.resolvePath(n.Data), Log: wal.Options{Policy: wal.Policy(n.Fsync)}}
}

// fingerprint returns a prefix of the public key in a certificate file. That prefix identifies a node across clusters.
// It returns "" if the file cannot be read.
func fingerprint(certificate string) string {
	x, err := readCertificate(certificate)
	if err != nil {
		return ""
	}
	key, _ := x.PublicKey.(ed25519.PublicKey)
	return hex.EncodeToString(key[:min(len(key), 16)])
}

// Another reports whether an HTTP response comes from a node other than n, given the response's Edgebft-Node header.
// Older daemons do not send the header.
func (n *Node) Another(fingerprint string) bool {
	return fingerprint != "" && n.fingerprint != "" && fingerprint != n.fingerprint
}

// NodeDir returns the directory of the node file.
func NodeDir(n *Node) string { return n.dir }

// NodePath resolves a path from the node file against the file's directory.
func NodePath(n *Node, name string) string { return n.resolvePath(name) }

// NodeDocument returns the parsed node file, for errors that name a key and its line.
func NodeDocument(n *Node) *strict.Document { return n.doc }

// Fingerprint returns the value that identifies the node in its HTTP responses.
func Fingerprint(n *Node) string { return n.fingerprint }
