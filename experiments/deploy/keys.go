// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
)

// NeverRan reports whether the cluster has never run: it has only its initial replicas, and every replica with storage
// is still marked as never started.
func (c *Cluster) NeverRan() (bool, error) {
	if len(c.Replicas) != c.Founders() {
		return false, nil
	}
	for i := range c.Replicas {
		n, err := node.LoadNode(filepath.Join(c.Path(ReplicaName(i)), node.NodeFile))
		if err != nil {
			return false, err
		}
		if st := n.Storage(); st != nil {
			if name, _, err := st.Fresh(); name == "" || err != nil {
				return false, err
			}
		}
	}
	return true, nil
}

// SetKeys adopts the public keys that the replicas' machines generated, for a cluster that has never run. It writes
// cluster.yaml, issues the certificates, and removes the locally generated private keys that are now obsolete. If
// SetKeys is interrupted, call it again to complete the change.
func (c *Cluster) SetKeys(ctx context.Context, keys []node.Keys, now time.Time) error {
	for i, k := range keys {
		if other := slices.IndexFunc(keys, func(x node.Keys) bool { return x.TLS == k.TLS }); other < i {
			return exit.Errorf(exit.Usage, "the machines of replicas %d and %d have the same private key, as cloned disks do; remove the file %s on one of them", other, i, node.SeedFile)
		}
	}
	changed := false
	for i, k := range keys {
		r := &c.Replicas[i]
		changed = changed || r.TLS != k.TLS
		r.TLS, r.Verify, r.Agree = k.TLS, k.Verify, k.Agree
		if c.Resolved().AddsVotes() {
			r.BLS = k.BLS
		}
	}
	s, err := c.Certificates(ctx, now, Lifetimes{})
	if err != nil {
		return err
	}
	if s.issuer == nil {
		return exit.Errorf(exit.Usage, "cannot issue certificates for the machines' keys: %w", s.issuerErr)
	}
	if changed {
		text, err := yaml.Marshal(strict.Text(*c.Cluster, nil))
		if err != nil {
			return err
		}
		if err := disk.ReplacePublic(c.Path(node.ClusterFile), text); err != nil {
			return err
		}
	}
	if err := s.Renew(false); err != nil {
		return err
	}
	for i, k := range keys {
		path := filepath.Join(c.Path(ReplicaName(i)), node.SeedFile)
		text, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		var seed node.Key
		if err = errors.Join(err, seed.ParseScalar(strings.TrimSpace(string(text)))); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		m, err := nettcp.MemberOf(protocols.NodeID(i), 1, "", seed)
		if err != nil {
			return err
		}
		if m.TLS != k.TLS {
			if err := os.Remove(path); err != nil {
				return err
			}
		}
	}
	return nil
}

// CertifyNext issues the certificate for the keys that a replica will use after its key rotation.
func (c *Cluster) CertifyNext(replica int, k node.Keys, now time.Time) ([]byte, error) {
	authority, err := c.loadAuthority()
	if err != nil {
		return nil, err
	}
	x, err := issueCertificate(authority, protocols.NodeID(replica), k.TLS, time.Unix(0, c.Origin), now, Lifetimes{})
	if err != nil {
		return nil, err
	}
	return x.CertificatePEM(), nil
}

// Renewed records that a remote replica has switched to its next keys. It removes any local private key of the replica,
// which is now obsolete.
func (c *Cluster) Renewed(replica int, certificate []byte) error {
	dir := c.Path(ReplicaName(replica))
	if err := disk.ReplacePublic(filepath.Join(dir, node.TLSFile), certificate); err != nil {
		return err
	}
	if err := os.Remove(filepath.Join(dir, node.SeedFile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
