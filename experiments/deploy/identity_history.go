// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"log/slog"
	"path/filepath"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// An identity that gets a new key, after a revocation or a restore, keeps its client ids. The replicas ignore a request
// whose timestamp is below the last executed timestamp of its client id. The functions in this file therefore make the
// identity continue with higher timestamps.

// lastTimestamps returns the timestamp of the last executed request of each client id in g, which is the range of ids
// granted to one identity.
func lastTimestamps(x *smr.Executor, g node.Grant) map[protocols.NodeID]uint64 {
	last := make(map[protocols.NodeID]uint64)
	x.EachExecuted(func(k protocols.RequestKey) {
		if at := int64(k.Client) - g.First; at >= 0 && at < int64(g.Count) {
			last[k.Client] = max(last[k.Client], k.Timestamp)
		}
	})
	return last
}

// advanceClientTimestamps makes the identity stored in dir use higher timestamps than any of the identity's requests
// that x has executed.
func advanceClientTimestamps(dir string, g node.Grant, x *smr.Executor) error {
	var incarnation uint32
	for _, timestamp := range lastTimestamps(x, g) {
		incarnation = max(incarnation, node.LifeOf(timestamp))
	}
	if incarnation == 0 {
		return nil
	}
	return nettcp.LiveAfter(dir, incarnation)
}

func (c *Cluster) advanceAllClientTimestamps(x *smr.Executor) error {
	all := c.Identities()
	for i, g := range c.Operators {
		all = append(all, node.ClientIdentity{Name: OperatorName(i), Grant: g})
	}
	for _, id := range all {
		if err := advanceClientTimestamps(c.Path(id.Name), id.Grant, x); err != nil {
			return err
		}
	}
	return nil
}

// ContinueIdentity makes a reissued identity use higher timestamps than its previous holder, whose clock may have been
// ahead. It reads the previous timestamps from the running cluster's state, which it fetches as Backup does. Call it
// after NewIdentityKey.
func (c *Cluster) ContinueIdentity(ctx context.Context, id *node.ClientIdentity) error {
	if id.Name == BackupName(0) { // the backup identity submits no requests for ordering
		return nil
	}
	v, err := c.newVerifier()
	if err != nil {
		return err
	}
	fetched, err := c.copyState(ctx, v, c.Dir, BackupOptions{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	defer fetched.state.Release()
	x, err := v.verifyAndLoad(fetched.epochChain, fetched.cert, fetched.state)
	if err != nil {
		return err
	}
	return advanceClientTimestamps(c.Path(id.Name), id.Grant, x)
}

// restoreClientIdentities recreates, in a restored cluster, the client identities (clients-N) that had been added to
// the old cluster.
func restoreClientIdentities(a *nettcp.Authority, dir string, c *node.Cluster, o InitOptions) error {
	for i := len(c.Clients); i < len(o.Restored.clients); i++ {
		old := o.Restored.clients[i]
		added, err := grantClientRanges(a, []string{filepath.Join(dir, ClientsName(i))}, protocols.NodeID(old.First),
			old.Count, o)
		if err != nil {
			return err
		}
		c.Clients = append(c.Clients, added...)
	}
	return nil
}

// writeBackedUpRequestRecords records, in the directory of each client identity, which of that identity's requests the
// backup contains. The identity's HTTP gateway reads this record.
func writeBackedUpRequestRecords(dir string, b *Backup, clients []node.Grant, x *smr.Executor) error {
	for i, g := range clients {
		p := cluster.Predecessor{Cluster: b.Cluster, Executed: lastTimestamps(x, g)}
		if !b.Tentative {
			p.CompleteUntil = b.Taken
		}
		if err := cluster.WritePredecessor(filepath.Join(dir, ClientsName(i)), p); err != nil {
			return err
		}
	}
	return nil
}
