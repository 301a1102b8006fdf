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

// party is the identity of a process: its public keys, and its private key if that is available here.
type party struct {
	nettcp.Member
	seed *[32]byte
}

// newParty returns a party with a new private key.
func newParty(first int64, count int) (party, error) {
	seed := new([32]byte)
	if _, err := rand.Read(seed[:]); err != nil {
		return party{}, err
	}
	m, err := nettcp.MemberOf(protocols.NodeID(first), count, "", *seed)
	return party{m, seed}, err
}

// replicaParty returns the identity of replica i.
func (o *InitOptions) replicaParty(i int) (party, error) {
	if o.Genesis == nil || o.Restored != nil && slices.Contains(o.Restored.renewed, i) {
		return newParty(int64(i), 1)
	}
	v := &o.Genesis.Validators[i]
	p := party{Member: nettcp.Member{First: protocols.NodeID(i), Count: 1, TLS: v.TLS, Public: auth.Public{Verify: v.Verify, Agree: v.Agree}}}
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

// grant creates the directories of client processes, and assigns them consecutive ranges of count ids.
func grant(a *nettcp.Authority, dirs []string, first protocols.NodeID, count int, o InitOptions) (list []node.Grant, err error) {
	for i, dir := range dirs {
		n := &node.Node{Node: int64(first) + int64(i*count), Fsync: "off", Log: o.Log}
		who, err := newParty(n.Node, count)
		if err != nil {
			return nil, err
		}
		m, err := issue(a, dir, n, who, o)
		if err != nil {
			return nil, err
		}
		list = append(list, node.Grant{First: int64(m.First), Count: m.Count, TLS: m.TLS, Verify: m.Public.Verify, Agree: m.Public.Agree})
	}
	return list, nil
}

// issue creates a node's directory with its configuration, its certificate and, if available, its private key.
func issue(a *nettcp.Authority, dir string, n *node.Node, who party, o InitOptions) (nettcp.Member, error) {
	m := who.Member
	origin := o.origin
	if origin.IsZero() {
		origin = o.Now
	}
	id, err := certify(a, m.First, m.TLS, origin, o.Now, o.Good)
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
	return m, writeNode(filepath.Join(dir, node.NodeFile), full)
}

// writeNode writes node.yaml, including the key "node" even if its value is 0.
func writeNode(path string, n *node.Node) error {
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
