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

// localStorage holds the marker of a replica that has never run, until a deployment moves it to the machine.
func localStorage(c *node.Cluster, replica int) *nettcp.Storage {
	return &nettcp.Storage{Dir: c.Path(deploy.ReplicaName(replica) + "/" + node.DataDir)}
}

func markedFresh(c *node.Cluster, replica int) bool {
	name, _, _ := localStorage(c, replica).Fresh() // moveFreshMarker reports the error
	return name != ""
}

// dropStaleMarkers handles a copy of the directory that predates the first start. Its markers would let a member with a
// blank disk boot as fresh, and contradict its earlier votes.
func dropStaleMarkers(c *node.Cluster, all []*machine) error {
	if !slices.ContainsFunc(all, func(m *machine) bool { return m.hasRun && markedFresh(c, m.Replica) }) {
		return nil
	}
	for _, id := range c.Present() {
		// Keep the markers that prove the staleness until moveFreshMarker removes them, in case this call is interrupted.
		proof := slices.ContainsFunc(all, func(m *machine) bool { return m.Replica == id && m.hasRun })
		if markedFresh(c, id) && !proof {
			if err := os.RemoveAll(localStorage(c, id).Dir); err != nil {
				return err
			}
		}
	}
	return nil
}

// generatesKeys reports whether the directory's keys are placeholders for those that the machines will generate.
func generatesKeys(c *node.Cluster, o *Options) (bool, error) {
	fresh, err := (&deploy.Cluster{Cluster: c}).NeverRan()
	return fresh && !o.CopySecrets && c.Genesis() == nil, err
}

// generateKeysRemotely makes the machines of a new cluster generate their own private keys, and fetches only the public
// keys. It skips a marketplace, whose genesis already fixes the validators' keys.
func generateKeysRemotely(ctx context.Context, c *node.Cluster, all []*machine, o *Options) error {
	generates, err := generatesKeys(c, o)
	if !generates || slices.ContainsFunc(all, func(m *machine) bool { return m.Found.Data || m.Found.Active }) {
		return err
	}
	if len(all) < len(c.Replicas) {
		return exit.Errorf(exit.Usage, "--exclude is not allowed in the first deployment, because every machine must generate its private key")
	}
	keys := make([]node.Keys, len(all))
	if err := each(all, func(m *machine) (err error) {
		keys[m.Replica], err = m.makeKeys(ctx, c, o)
		return err
	}); err != nil {
		return resumableError(ctx, err)
	}
	return (&deploy.Cluster{Cluster: c}).SetKeys(ctx, keys, time.Now())
}

// moveFreshMarker moves a new replica's first-start marker to its machine. Without the marker, the replica would assume
// a disk loss. The marker is delivered only once, because a second fresh start would discard the replica's earlier
// promises.
func (m *machine) moveFreshMarker(ctx context.Context, c *node.Cluster) error {
	storage := localStorage(c, m.Replica)
	name, content, err := storage.Fresh()
	if name == "" || err != nil {
		return err
	}
	if !m.Found.Data {
		if _, err := m.run(ctx, firstScript, nil, name, content); err != nil {
			return err
		}
	}
	return os.RemoveAll(storage.Dir)
}
