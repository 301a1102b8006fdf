// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/followerdir"
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols"
)

// AddLeaves writes the files that the named leaf followers need to join the cluster. It contacts no replica. A leaf
// that exists and is not revoked keeps its key; its file gets a new certificate and the cluster's current files.
func (c *Cluster) AddLeaves(names []string, now time.Time) error {
	authority, err := c.loadAuthority()
	if err != nil {
		return err
	}
	files, err := c.readPublicFiles(c.Files())
	if err != nil {
		return err
	}
	known, err := followerdir.Leaves(c.Cluster)
	if err != nil {
		return err
	}
	byName, used := make(map[string]followerdir.Follower), make(map[protocols.NodeID]bool)
	for _, f := range known {
		byName[f.Name], used[f.ID] = f, true
	}
	for _, id := range c.Followers(c.Record()).RevokedLeaves {
		used[id] = true
	}
	leaves := make([]*enrol.LeafFile, len(names))
	for i, name := range names { // all checks precede the first write
		leaves[i], err = newLeaf(name, used), followerdir.CheckLeafName(name)
		if old, exists := byName[name]; err == nil && exists && old.Valid() {
			leaves[i], err = c.readLeaf(name, old.ID)
		}
		if err != nil {
			return err
		}
	}
	for _, leaf := range leaves {
		if old, exists := byName[leaf.Name]; exists && !old.Valid() {
			// Keep the revoked leaf's certificate under another name. Its expiry determines when the revocation can be
			// pruned.
			if err := os.Rename(c.leafCertificatePath(old.Name), c.leafCertificatePath(enrol.Name(old.ID))); err != nil {
				return err
			}
		}
		leaf.Files = files
		if err := c.issueLeaf(authority, leaf, now); err != nil {
			return err
		}
	}
	return nil
}

// newLeaf generates a key and an unused id for a leaf. Ids are random, so that several copies of the cluster directory
// can add leaves independently.
func newLeaf(name string, used map[protocols.NodeID]bool) *enrol.LeafFile {
	leaf := &enrol.LeafFile{Version: enrol.LeafVersion, Name: name}
	_, _ = rand.Read(leaf.Seed[:]) // never fails
	for leaf.ID == 0 || used[leaf.ID] {
		var b [4]byte
		_, _ = rand.Read(b[:])
		leaf.ID = enrol.FirstLeaf + protocols.NodeID(binary.BigEndian.Uint32(b[:])%enrol.LeafIDs)
	}
	used[leaf.ID] = true
	return leaf
}

func (c *Cluster) leafCertificatePath(name string) string {
	return followerdir.Path(c.Cluster, name, followerdir.CertificateExt)
}

func (c *Cluster) leafPath(name string) string {
	return followerdir.Path(c.Cluster, name, followerdir.LeafExt)
}

func (c *Cluster) issueLeaf(authority *nettcp.Authority, leaf *enrol.LeafFile, now time.Time) error {
	m, err := nettcp.MemberOf(leaf.ID, 1, "", leaf.Seed)
	if err != nil {
		return err
	}
	identity, err := issueCertificate(authority, leaf.ID, m.TLS, time.Unix(0, c.Origin), now, Lifetimes{})
	if err != nil {
		return err
	}
	leaf.Certificate = identity.CertificatePEM()
	if err := os.MkdirAll(c.Path(followerdir.Dir), 0o755); err != nil {
		return err
	}
	if err := wal.ReplaceFile(c.leafPath(leaf.Name), string(leaf.Encode())); err != nil {
		return err
	}
	return disk.ReplacePublic(c.leafCertificatePath(leaf.Name), leaf.Certificate)
}

func (c *Cluster) readLeaf(name string, id protocols.NodeID) (*enrol.LeafFile, error) {
	var leaf *enrol.LeafFile
	data, err := os.ReadFile(c.leafPath(name))
	if err == nil {
		leaf, err = enrol.DecodeLeaf(data)
	}
	if err == nil && (leaf.ID != id || leaf.Name != name) {
		err = fmt.Errorf("it belongs to %s with the id %d", leaf.Name, leaf.ID)
	}
	if err != nil {
		return nil, exit.Errorf(exit.Usage, "cannot update the file of the existing %s: %w; restore the file, or remove "+
			"the leaf and add it again", name, err)
	}
	return leaf, nil
}

// readPublicFiles reads the named cluster files for inclusion in a leaf file. It skips the state file of a restored
// cluster, because a leaf fetches that state from its relay.
func (c *Cluster) readPublicFiles(names []string) (files map[string][]byte, err error) {
	files = make(map[string][]byte)
	for _, name := range names {
		if name == "" || name == c.Restored.File {
			continue
		}
		if files[name], err = os.ReadFile(c.Path(name)); err != nil {
			return nil, err
		}
	}
	return files, nil
}

// refreshLeaves copies the current certificates and cluster files into the leaf files that are in the directory.
func (c *Cluster) refreshLeaves() error {
	leaves, err := followerdir.Leaves(c.Cluster)
	if len(leaves) == 0 {
		return err
	}
	files, err := c.readPublicFiles(c.Files())
	if err != nil {
		return err
	}
	for _, f := range leaves {
		leaf, err := c.readLeaf(f.Name, f.ID)
		if !f.Valid() || errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return err
		}
		leaf.Certificate, leaf.Files = nettcp.CertificatePEM(f.Certificate), files
		if err := wal.ReplaceFile(c.leafPath(f.Name), string(leaf.Encode())); err != nil {
			return err
		}
	}
	return nil
}

// addLeaves appends the certificates of the leaves that are not revoked.
func (s *Certificates) addLeaves() error {
	leaves, err := followerdir.Leaves(s.cluster.Cluster)
	for _, f := range leaves {
		key, ok := f.Certificate.PublicKey.(ed25519.PublicKey)
		if !ok || !f.Valid() {
			continue
		}
		x := Certificate{
			Name: f.Name, File: s.cluster.leafCertificatePath(f.Name), firstNodeID: f.ID,
			publicKey: [32]byte(key), cert: f.Certificate,
		}
		s.setExpiryAndRenewalReason(&x, s.authorities())
		if _, err := os.Stat(s.cluster.leafPath(f.Name)); err != nil {
			if x.unrenewable = true; x.Due != "" {
				x.Due += "; restore " + s.cluster.leafPath(f.Name) + " first, or remove the leaf"
			}
		}
		s.Nodes = append(s.Nodes, x)
	}
	return err
}
