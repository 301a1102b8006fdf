// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// maxEpochChainBytes bounds a replica's /epochs response. Each epoch takes about 1 kB.
const maxEpochChainBytes = 16 << 20

// Sync asks the running replicas for later epochs, verifies them and updates the directory. It returns an error if the
// directory is stale and cannot be updated. It changes nothing if no replica answers, or while another command has
// reserved the directory. Any certificates for the members' new keys get "now" as their time of issue.
func (c *Cluster) Sync(ctx context.Context, now time.Time) error {
	for { // new members may know of still later epochs
		links, err := c.fetchLaterEpochs(ctx)
		if links == nil {
			return err
		}
		release, err := c.Reserve()
		if exit.Code(err) == exit.Usage {
			return nil
		} else if err != nil {
			return err
		}
		changed, err := c.Refresh()
		if err == nil && !changed {
			err = c.adoptEpochs(links, now)
		}
		if release(); err != nil {
			return exit.Errorf(exit.Usage, "%s is stale: it is at epoch %d, and the cluster is at epoch %d; %w", c.Dir, c.Record().Epoch, len(links), err)
		}
	}
}

// fetchLaterEpochs returns the longest valid epoch chain that extends the chain in the directory, or nil. A chain is
// authenticated by its signatures, so it does not matter which process sends it.
func (c *Cluster) fetchLaterEpochs(ctx context.Context) ([]epoch.Link, error) {
	known, ids := c.Record(), c.Present()
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	chains := make([][]epoch.Link, len(ids))
	var all sync.WaitGroup
	for i, id := range ids {
		all.Go(func() {
			n, err := node.LoadNode(filepath.Join(c.Path(ReplicaName(id)), node.NodeFile))
			if err != nil || n.Metrics == "" {
				return
			}
			anyKey := &node.Node{Metrics: n.Metrics}
			if data, err := fetch(ctx, anyKey, fmt.Sprint("/epochs?after=", known.Epoch), maxEpochChainBytes); err == nil {
				chains[i], _ = epoch.Saved(data) // treat a malformed answer as no answer
			}
		})
	}
	all.Wait()
	chains = slices.DeleteFunc(chains, func(links []epoch.Link) bool { return uint64(len(links)) <= known.Epoch })
	if len(chains) == 0 {
		return nil, nil
	}
	v, err := c.newVerifier()
	if err != nil {
		return nil, err
	}
	slices.SortFunc(chains, func(a, b []epoch.Link) int { return len(b) - len(a) })
	for _, links := range chains {
		// The chain must also extend the last known epoch, because revoked keys could sign a fork from an earlier epoch.
		if _, err := c.Proven(links, v.auth); err == nil && links[known.Epoch].Record.Former == known.Digest(v.auth) {
			return links, nil
		}
	}
	return nil, nil
}

// adoptEpochs stores a longer epoch chain, and writes the files of the members whose keys the directory lacks. The
// chain is written last, so that after an interruption the next Sync repeats the whole update.
func (c *Cluster) adoptEpochs(links []epoch.Link, now time.Time) error {
	record := &links[len(links)-1].Record
	unknown := slices.DeleteFunc(slices.Clone(record.Members), c.hasKeyOf)
	for _, m := range unknown {
		if !isRemoteAddress(m.Address) {
			return fmt.Errorf("replica %d runs on this machine from another copy of the directory: use that copy", m.ID)
		}
	}
	for id := c.Record().Next; id < record.Next && int(id) < len(c.Replicas); id++ {
		if m := record.Member(id); m == nil || node.Key(m.TLS) != c.Replicas[id].TLS { // another replica has joined under this number
			if err := c.IntendTurnover(nil, nil, nil); err != nil {
				return err
			}
		}
	}
	for _, m := range unknown {
		if err := c.writeFilesOf(m, now); err != nil {
			return err
		}
	}
	return c.SaveEpochs(links)
}

// hasKeyOf reports whether the directory has a member's key: either as a recorded public key, or as the replica's
// current or next private key.
func (c *Cluster) hasKeyOf(m epoch.Member) bool {
	if m.Address == "" || int(m.ID) < len(c.Replicas) && c.Replicas[m.ID].TLS == node.Key(m.TLS) {
		return true
	}
	return slices.ContainsFunc([]string{node.NextSuffix, ""}, func(suffix string) bool {
		var seed node.Key
		text, err := os.ReadFile(filepath.Join(c.Path(ReplicaName(int(m.ID))), node.SeedFile+suffix))
		if err != nil || seed.ParseScalar(strings.TrimSpace(string(text))) != nil {
			return !errors.Is(err, fs.ErrNotExist) // a key that cannot be read may be the right one, and must be kept
		}
		return ed25519.PublicKey(m.TLS[:]).Equal(nettcp.TLSKey(seed).Public())
	})
}

// GuessedNodeFile is the first line of a node file that Sync wrote for a member whose real settings it does not know.
const GuessedNodeFile = "# Guessed settings: cluster deploy keeps the file on the machine until you delete this line.\n"

// writeFilesOf writes the public files of a remote member. Its private key is on its machine.
func (c *Cluster) writeFilesOf(m epoch.Member, now time.Time) error {
	id := int(m.ID)
	certificate, err := c.CertifyNext(id, node.Keys{TLS: node.Key(m.TLS)}, now)
	if err != nil {
		return err
	}
	if m.ID >= c.Record().Next {
		at, err := allocateEndpoint(InitOptions{Scenario: c.Resolved(), Hosts: []string{m.Address}})
		if err != nil {
			return err
		}
		if _, err := c.createReplicaDir(processIdentity{Member: nettcp.Member{First: m.ID, TLS: m.TLS}}, at, now); err != nil {
			return err
		}
		path := filepath.Join(c.Path(ReplicaName(id)), node.NodeFile)
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if err := disk.ReplacePublic(path, append([]byte(GuessedNodeFile), text...)); err != nil {
			return err
		}
	}
	return c.Renewed(id, certificate)
}
