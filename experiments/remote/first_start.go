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
	name, _, _ := localStorage(c, replica).Fresh() // first reports the error
	return name != ""
}

// dropStaleMarkers handles a copy of the directory that predates the first start. Its markers would let a member with a
// blank disk boot as fresh, and contradict its earlier votes.
func dropStaleMarkers(c *node.Cluster, all []*machine) error {
	if !slices.ContainsFunc(all, func(m *machine) bool { return m.hasRun && markedFresh(c, m.Replica) }) {
		return nil
	}
	for _, id := range c.Present() {
		// The markers that prove the staleness stay until first removes them, in case of an interruption.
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

// ownKeys has the machines of a cluster that never ran make their own secrets. Only their public keys come here. A marketplace names
// those of its validators, who keep their secrets.
func ownKeys(ctx context.Context, c *node.Cluster, all []*machine, o *Options) error {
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
		return goOn(ctx, err)
	}
	return (&deploy.Cluster{Cluster: c}).SetKeys(ctx, keys, time.Now())
}

// first tells a replica that never ran that it did not: without that it would be one that lost its disk. The file that says
// so goes there once, because a replica that gets it again would forget what it promised.
func (m *machine) first(ctx context.Context, c *node.Cluster) error {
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
