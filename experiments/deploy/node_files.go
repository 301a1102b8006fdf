// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"crypto/rand"
	"encoding/hex"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// ReplicaName names the directory of a replica.
func ReplicaName(i int) string { return "replica-" + strconv.Itoa(i) }

// ClientsName names the directory of a client process.
func ClientsName(i int) string { return "clients-" + strconv.Itoa(i) }

// PortalName names the directory of a portal.
func PortalName(i int) string { return "portal-" + strconv.Itoa(i) }

// BackupName names the directory of a process that takes backups.
func BackupName(i int) string { return "backup-" + strconv.Itoa(i) }

// processIdentity is the identity of a process: its public keys, and its private key if that is available here.
type processIdentity struct {
	nettcp.Member
	seed *[32]byte
}

// newProcessIdentity returns an identity with a newly generated private key.
func newProcessIdentity(first int64, count int) (processIdentity, error) {
	seed := new([32]byte)
	if _, err := rand.Read(seed[:]); err != nil {
		return processIdentity{}, err
	}
	m, err := nettcp.MemberOf(protocols.NodeID(first), count, "", *seed)
	return processIdentity{m, seed}, err
}

// replicaIdentity returns the identity of replica i.
func (o *InitOptions) replicaIdentity(i int) (processIdentity, error) {
	if o.Genesis == nil || o.Restored != nil && slices.Contains(o.Restored.replacedFounders, i) {
		return newProcessIdentity(int64(i), 1)
	}
	v := &o.Genesis.Validators[i]
	p := processIdentity{Member: nettcp.Member{
		First: protocols.NodeID(i), Count: 1, TLS: v.TLS,
		Public: auth.Public{Verify: v.Verify, Agree: v.Agree},
	}}
	for k := range o.Seeds {
		m, err := nettcp.MemberOf(p.First, 1, "", o.Seeds[k])
		if err != nil {
			return p, err
		}
		if m.TLS == p.TLS {
			p.seed = &o.Seeds[k]
		}
	}
	return p, nil
}

// grantClientRanges creates the directories of client processes, and assigns them consecutive ranges of client ids.
// Each range has "count" ids.
func grantClientRanges(
	a *nettcp.Authority, dirs []string, first protocols.NodeID, count int, o InitOptions,
) (list []node.Grant, err error) {
	for i, dir := range dirs {
		n := &node.Node{Node: int64(first) + int64(i*count), Fsync: "off", Log: o.Log}
		who, err := newProcessIdentity(n.Node, count)
		if err != nil {
			return nil, err
		}
		m, err := createNodeDir(a, dir, n, who, o)
		if err != nil {
			return nil, err
		}
		list = append(list, node.Grant{First: int64(m.First), Count: m.Count, TLS: m.TLS, Verify: m.Public.Verify, Agree: m.Public.Agree})
	}
	return list, nil
}

// createNodeDir creates a node's directory with its configuration, its certificate and, if available, its private key.
func createNodeDir(
	a *nettcp.Authority, dir string, n *node.Node, who processIdentity, o InitOptions,
) (nettcp.Member, error) {
	m := who.Member
	origin := o.createdAt
	if origin.IsZero() {
		origin = o.Now
	}
	id, err := issueCertificate(a, m.First, m.TLS, origin, o.Now, o.Good)
	if err != nil {
		return m, err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return m, err
	}
	full := node.DefaultNode()
	full.Node, full.Gossip, full.Fsync, full.Log, full.Metrics, full.Pprof = n.Node, n.Gossip, n.Fsync, n.Log, n.Metrics, n.Pprof
	full.BackgroundSnapshots = n.BackgroundSnapshots
	*n = *full
	if who.seed != nil {
		if err := os.WriteFile(filepath.Join(dir, node.SeedFile), []byte(hex.EncodeToString(who.seed[:])+"\n"), 0o600); err != nil {
			return m, err
		}
	}
	if err := os.WriteFile(filepath.Join(dir, node.TLSFile), id.CertificatePEM(), 0o644); err != nil {
		return m, err
	}
	return m, writeNodeFile(filepath.Join(dir, node.NodeFile), full)
}

// writeNodeFile writes node.yaml, including the key "node" even if its value is 0.
func writeNodeFile(path string, n *node.Node) error {
	if err := node.Write(path, *n); err != nil {
		return err
	}
	if n.Node != 0 {
		return nil
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return os.WriteFile(path, append(data, "node: 0\n"...), 0o644)
}
