// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"path/filepath"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/market"
)

// StateFile contains the initial state of a restored cluster.
const StateFile = "restored.state"

// Restored is the section of cluster.yaml that describes the origin of a restored ledger: a certified state of another
// cluster. Before a replica starts, it verifies the contents of File against the digest in the field State.
type Restored struct {
	File    string `key:"file" doc:"state file, in the same directory"`
	Cluster int64  `key:"cluster" min:"0" doc:"id of the cluster that the state comes from"`
	Applied int64  `key:"applied" min:"0" doc:"number of requests that the source cluster had executed"`
	State   Key    `key:"state" doc:"digest of the state, certified by the replicas of the source cluster"`
	// Chains has one chain id for each restore so far.
	Chains []int64 `key:"chains" min:"1" max:"4294967295" doc:"chain ids assigned to a marketplace after its first, one per restore; the last is current"`
	// Accounts and Rules are set if the marketplace's validators had changed before the backup. Rules is also set if
	// a custom application's rules were raised.
	Accounts []int64 `key:"accounts" min:"0" doc:"for each replica, the account that receives its share of the fees, or 0 for none; if omitted, the genesis validators apply"`
	Rules    int64   `key:"rules" min:"0" max:"255" doc:"version to which the ledger rules were upgraded"`
}

// Empty implements strict.Emptier.
func (r Restored) Empty() bool { return r.File == "" }

func (r *Restored) successorChainIDs() (list []uint32) {
	for _, c := range r.Chains {
		list = append(list, uint32(c))
	}
	return list
}

// genesisDigest returns the digest that binds a replica's stored data to the ledger's origin. The parameter "own" is
// the digest of the genesis. For a restored ledger, that digest is hashed together with the details of the restore.
// Otherwise it is returned unchanged.
func (r *Restored) genesisDigest(own protocols.Digest) protocols.Digest {
	if r.Empty() {
		return own
	}
	b := append([]byte("edgebft/restored/v1"), own[:]...)
	b = append(binary.BigEndian.AppendUint64(b, uint64(r.Cluster)), r.State[:]...)
	for _, c := range r.Chains {
		b = binary.BigEndian.AppendUint64(b, uint64(c))
	}
	return sha256.Sum256(b)
}

// Ledger returns the initial state of a marketplace with a genesis file, or nil for other clusters.
func (c *Cluster) Ledger() *market.Genesis {
	if c.genesisFile == nil {
		return nil
	}
	g := c.genesisFile.Genesis()
	g.Successors = c.Restored.successorChainIDs()
	return g
}

// FirstBackup is the first client id of the first process that takes backups.
const FirstBackup = protocols.FirstClient + 15_000_000

// backupClientIDs returns the ids of the clients that may copy the state for a backup: the first client of each backup
// process.
//
// Clusters created by earlier releases have no backup process, and use the load generator's last client instead. That
// client otherwise only advances ledger time, so it is available whenever the load generator is not running.
func (c *Cluster) backupClientIDs() (ids protocols.Group) {
	if c == nil {
		return nil
	}
	for i := range c.Backups {
		ids = append(ids, protocols.NodeID(c.Backups[i].First))
	}
	if len(ids) == 0 && len(c.Clients) > 0 {
		g := &c.Clients[0]
		ids = protocols.Group{protocols.NodeID(g.First) + protocols.NodeID(g.Count) - 1}
	}
	return ids
}

// Keeper selects the client that takes backups. The result "keeper" is that client's id. The result "first" is the
// lowest client id of the same process. ok is false if the cluster has no such client.
func (c *Cluster) Keeper() (first, keeper protocols.NodeID, ok bool) {
	ids := c.backupClientIDs()
	switch {
	case len(ids) == 0:
		return 0, 0, false
	case len(c.Backups) == 0:
		return protocols.NodeID(c.Clients[0].First), ids[0], true
	}
	return ids[0], ids[0], true
}

// NewKeeper is like [NewSystem], but for a process that takes backups. The system's Entry calls newClient once for each
// membership epoch.
func NewKeeper(c *Cluster, newClient func(*protocols.Config) protocols.Client) (*System, error) {
	e := *c.scenario.Entry()
	e.NewClient = func(c *protocols.Config) protocols.Client { return backupClient{newClient(c)} }
	return newSystem(c, c.scenario, &e)
}

// backupClient wraps the client that takes backups. That client submits no requests, so it has nothing to resume after
// an epoch change.
type backupClient struct{ protocols.Client }

// Resume does nothing. It exists because package epoch requires this method if a protocol allows several outstanding
// requests.
func (backupClient) Resume(uint64, uint64, []byte) {}

// Proven verifies a chain of epochs that begins at the cluster's first epoch, and returns the record of the chain's
// last epoch.
func (c *Cluster) Proven(links []epoch.Link, auth protocols.Auth) (*epoch.Record, error) {
	return epoch.Prove(c.Founding(), links, auth)
}

// restoredStateOpener returns a function that opens the restored state, or nil if the cluster was not restored.
func (c *Cluster) restoredStateOpener() func() (protocols.State, protocols.Digest, error) {
	if c == nil || c.Restored.Empty() {
		return nil
	}
	return func() (protocols.State, protocols.Digest, error) {
		s, err := OpenState(filepath.Join(c.Dir, c.Restored.File))
		if err != nil {
			return nil, protocols.Digest{}, err
		}
		return s, protocols.Digest(c.Restored.State), nil
	}
}

// Inheritance loads the restored state, for processes other than replicas.
func (c *Cluster) Inheritance() (*smr.Executor, error) {
	x, err := NewSystem(c, c.scenario)
	if err != nil {
		return nil, err
	}
	state, digest, err := c.restoredStateOpener()()
	if err != nil {
		return nil, err
	}
	defer state.Release()
	hasher := auth.New(auth.NewReal(uint64(c.ID), nil).Keys(protocols.FirstClient), "", nil) // used only for hashing
	return x.Revive(hasher, c.Founding(), state, digest)
}

// FirstChain returns the marketplace's initial chain id.
func (c *Cluster) FirstChain() int64 {
	if c.genesisFile != nil {
		return c.genesisFile.Chain
	}
	return scenarioChainID
}

// Anchor returns a hash that identifies the cluster across reconfigurations. It covers the cluster id, and the
// initial f, version and replica keys, which are the root of trust for all epochs. An operator uses it to check that a
// backup belongs to this cluster.
func (c *Cluster) Anchor() string {
	b := append([]byte("edgebft/anchor/v1"), c.Signatures...)
	b = binary.BigEndian.AppendUint64(b, uint64(c.ID))
	b = binary.BigEndian.AppendUint32(b, uint32(c.scenario.F))
	for i := range c.initialReplicas { // the initial keys, which rotation does not affect
		b = append(b, c.initialReplicas[i].Verify[:]...)
	}
	if c.InitialVersion > 1 {
		b = binary.BigEndian.AppendUint32(b, uint32(c.InitialVersion))
	}
	return fmt.Sprintf("%x", sha256.Sum256(b))
}
