// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/nettcp"
)

// IdentityToChange returns the named identity. If "revoke" is true, the identity must exist. Otherwise the identity is
// about to be added, and must be new or revoked.
func (c *Cluster) IdentityToChange(name string, revoke bool) (node.ClientIdentity, error) {
	var names []string
	known := c.Identities()
	for i, x := range append(known, c.NextIdentities()...) {
		exists := i < len(known)
		switch valid := revoke && exists || !revoke && (!exists || x.Revoked); {
		case valid && x.Name == name:
			return x, nil
		case valid:
			names = append(names, x.Name)
		case exists && x.Name == name:
			return x, exit.Errorf(exit.Usage, "the identity %s already exists; to give it a new key, revoke it first", name)
		}
	}
	return node.ClientIdentity{}, exit.Errorf(exit.Usage, "%q is not a valid identity for this command; choose one of: %s", name, strings.Join(names, ", "))
}

// NewIdentityKey writes the directory of a client identity that is about to be added, and sets the public keys in x. If
// an earlier call generated a key that has not been added yet, that key is reused, so that a pending proposal keeps its
// approvals.
func (c *Cluster) NewIdentityKey(x *node.ClientIdentity, now time.Time) error {
	return c.proposeKey(x, &node.Node{Node: x.First, Fsync: "off", Log: "info"}, now)
}

// proposeKey is like [Cluster.NewIdentityKey], but writes n as the identity's node file.
func (c *Cluster) proposeKey(x *node.ClientIdentity, n *node.Node, now time.Time) error {
	authority, err := c.loadAuthority()
	if err != nil {
		return err
	}
	who, err := newProcessIdentity(x.First, x.Count)
	if err != nil {
		return err
	}
	if pending := c.proposedSeed(x); pending != nil {
		who.seed = pending
		if who.Member, err = nettcp.MemberOf(who.First, x.Count, "", *pending); err != nil {
			return err
		}
	}
	x.TLS, x.Verify, x.Agree, x.Revoked = who.TLS, who.Public.Verify, who.Public.Agree, false
	if _, err = createNodeDir(authority, c.Path(x.Name), n, who,
		InitOptions{Now: now, createdAt: time.Unix(0, c.Origin)}); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(c.Path(x.Name), proposedEpochFile), c.proposedEpochText(), 0o644)
}

// proposedEpochFile records the epoch in which an identity's key was generated. While that epoch lasts, the key cannot have
// been revoked.
const proposedEpochFile = "proposed"

func (c *Cluster) proposedEpochText() []byte { return fmt.Appendln(nil, c.Record().Epoch) }

func (c *Cluster) proposedSeed(x *node.ClientIdentity) *[32]byte {
	mark, _ := os.ReadFile(filepath.Join(c.Path(x.Name), proposedEpochFile)) // missing if no key was proposed
	seed, err := ReadSecret(filepath.Join(c.Path(x.Name), node.SeedFile))
	if err != nil || !bytes.Equal(mark, c.proposedEpochText()) {
		return nil
	}
	return (*[32]byte)(&seed)
}
