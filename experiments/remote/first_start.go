// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"os"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/nettcp"
)

// localStorage returns a replica's storage in the local cluster directory. That storage holds the first-start marker of
// a new replica, until a deployment moves the marker to the replica's machine.
func localStorage(c *node.Cluster, replica int) *nettcp.Storage {
	return &nettcp.Storage{Dir: c.Path(deploy.ReplicaName(replica) + "/" + node.DataDir)}
}

func hasFirstStartMarker(c *node.Cluster, replica int) bool {
	name, _, _ := localStorage(c, replica).Fresh() // moveFirstStartMarker reports the error
	return name != ""
}

// dropStaleFirstStartMarkers removes local first-start markers if the cluster directory is a copy from before the
// cluster's first start. Such a marker would let a member with a blank disk boot as a new replica, and contradict its
// earlier votes.
func dropStaleFirstStartMarkers(c *node.Cluster, all []*machine) error {
	if !slices.ContainsFunc(all, func(m *machine) bool { return m.hasRun && hasFirstStartMarker(c, m.Replica) }) {
		return nil
	}
	for _, id := range c.Present() {
		// If a replica has already run, its first-start marker is the evidence that this directory is stale. Leave such a
		// marker for moveFirstStartMarker to remove. If the command is interrupted before then, a rerun still finds the
		// evidence.
		proof := slices.ContainsFunc(all, func(m *machine) bool { return m.Replica == id && m.hasRun })
		if hasFirstStartMarker(c, id) && !proof {
			if err := os.RemoveAll(localStorage(c, id).Dir); err != nil {
				return err
			}
		}
	}
	return nil
}

// hasPlaceholderKeys reports whether the directory's keys are placeholders for the keys that the machines will
// generate.
func hasPlaceholderKeys(c *node.Cluster, o *Options) (bool, error) {
	fresh, err := (&deploy.Cluster{Cluster: c}).NeverRan()
	return fresh && !o.CopySecrets && c.Genesis() == nil, err
}

// generateKeysRemotely makes the machines of a new cluster generate their own private keys, and fetches only the public
// keys. It skips a marketplace, whose genesis already fixes the validators' keys.
func generateKeysRemotely(ctx context.Context, c *node.Cluster, all []*machine, o *Options) error {
	generates, err := hasPlaceholderKeys(c, o)
	if !generates || slices.ContainsFunc(all, func(m *machine) bool { return m.Found.Data || m.Found.Active }) {
		return err
	}
	if len(all) < len(c.Replicas) {
		return exit.Errorf(exit.Usage, "--exclude is not allowed in the first deployment, because every machine must generate its private key")
	}
	keys := make([]node.Keys, len(all))
	if err := forEachMachine(all, func(m *machine) (err error) {
		keys[m.Replica], err = m.ensureKeyPair(ctx, c, o)
		return err
	}); err != nil {
		return withResumeAdvice(ctx, err)
	}
	return (&deploy.Cluster{Cluster: c}).SetKeys(ctx, keys, time.Now())
}

// moveFirstStartMarker moves a new replica's first-start marker to its machine. Without the marker, the replica would
// assume a disk loss. The marker is delivered only once, because a second fresh start would discard the replica's
// earlier votes.
func (m *machine) moveFirstStartMarker(ctx context.Context, c *node.Cluster) error {
	storage := localStorage(c, m.Replica)
	name, content, err := storage.Fresh()
	if name == "" || err != nil {
		return err
	}
	if !m.Found.Data {
		if _, err := m.run(ctx, firstStartScript, nil, name, content); err != nil {
			return err
		}
	}
	return os.RemoveAll(storage.Dir)
}
