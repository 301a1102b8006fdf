// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/contract/wrapper"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/market"
)

// Restored holds the data that a restored cluster inherits from the old cluster.
type Restored struct {
	node.Restored
	// Origin is the old cluster's creation time. Ledger time counts from it, and so continues across the restore.
	Origin int64

	// The old cluster's administrators, and the number of approvals that it required.
	administrators    []node.Key
	requiredApprovals int
	// replacedFounders lists the genesis validators that had left or rotated their keys. Their original private keys are gone.
	replacedFounders []int
	// workloadRules is node.Cluster.WorkloadRules of the old cluster.
	workloadRules int
	// stateBudget is the budget of the old cluster's store in its last epoch.
	stateBudget int64
	// clients holds the old cluster's client identities (the directories clients-N), which keep their client ids.
	clients []node.Grant
}

// Verify checks a backup against the certificate in it. The parameter anchor identifies the expected cluster (see
// node.Cluster.Anchor). If anchor is "", the keys in the file are trusted.
func Verify(path, anchor string, catalog *scenario.Catalog) (*Backup, error) {
	return RestoreOptions{Anchor: anchor}.Verify(path, catalog)
}

// Verify checks a backup as Restore would, and writes nothing.
func (o RestoreOptions) Verify(path string, catalog *scenario.Catalog) (*Backup, error) {
	b, _, err := loadBackup(path, &o, catalog, io.Discard, nil)
	return b, err
}

// loadBackup verifies a backup and copies its state to w. onLoaded, if set, is called with the backup's cluster and the
// epoch record of the members that signed the backup. That cluster's files are deleted afterwards.
func loadBackup(path string, o *RestoreOptions, catalog *scenario.Catalog, w io.Writer, onLoaded func(*Backup, *Cluster, *epoch.Record, *smr.Executor) error) (b *Backup, cert *smr.Certificate, err error) {
	dir, err := os.MkdirTemp("", "edgebft-backup-")
	if err != nil {
		return nil, nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	f, r, c, err := openBackup(path, dir, catalog)
	if err != nil {
		return nil, nil, err
	}
	defer func() {
		r.Close()
		err = errors.Join(err, f.Close())
	}()
	wrong := func(err error) (*Backup, *smr.Certificate, error) {
		return nil, nil, exit.Wrap(exit.Usage, fmt.Errorf("%s: %w", path, err))
	}
	if got := c.Anchor(); o.Anchor != "" && got != o.Anchor {
		return wrong(fmt.Errorf("the backup is from another cluster: its anchor is %s, not %s", got, o.Anchor))
	}
	links, err := decodeEpochChain(r.Links)
	if err != nil {
		return wrong(err)
	}
	signed, err := smr.DecodeCertificate(r.Certificate)
	if err != nil {
		return wrong(err)
	}
	v, err := c.newVerifier()
	if err != nil {
		return wrong(err)
	}
	v.acceptSingleSigner = o.TrustReplica
	x, err := v.verifyAndLoad(links, &signed, &sequentialState{Reader: io.TeeReader(r, w), size: r.Size})
	if err != nil {
		return wrong(err)
	}
	if _, err := r.Read(make([]byte, 1)); !errors.Is(err, io.EOF) { // reading to the end verifies the checksum
		return wrong(fmt.Errorf("reading the end of the state: %w", err))
	}
	info, err := f.Stat()
	if err != nil {
		return nil, nil, err
	}
	b = &Backup{
		File: path, Cluster: c.ID, Anchor: c.Anchor(), Height: signed.Applied, Epoch: uint64(len(links)), Taken: r.Taken, Bytes: r.Size, FileBytes: info.Size(), Signers: len(signed.Signers),
		Tentative: signed.Root.IsZero(), Portals: countPortalArchives(&r.Head), Peers: countActivePeers(x),
	}
	if onLoaded != nil {
		last := c.Founding()
		if n := len(links); n > 0 {
			last = &links[n-1].Record
		}
		err = onLoaded(b, c, last, x)
	}
	return b, &signed, err
}

// countActivePeers returns the number of ledgers with which a marketplace exchanges payments.
func countActivePeers(x *smr.Executor) (count int) {
	ledger, ok := wrapper.Innermost(x.Application()).(*market.State)
	if !ok {
		return 0
	}
	view := ledger.Federation()
	for _, pair := range view.Peers() {
		if pair.Local == view.Chain() && !view.Peer(pair).Frozen {
			count++
		}
	}
	return count
}

// RestoreOptions specify where the new cluster runs. Its other settings come from the old cluster.
type RestoreOptions struct {
	// Anchor is the old cluster's anchor, or "" to trust the keys in the backup.
	Anchor string
	// TrustReplica accepts an offline backup, which only one replica has signed.
	TrustReplica bool
	// The following fields have the same meaning as in InitOptions.
	Host  string
	Port  int
	Hosts []string
	Fsync string
	Log   string
	Now   time.Time
	Seeds [][32]byte
	// ClusterVersion is the version of the new cluster, or 0 for the newest.
	ClusterVersion int
}

// Restore creates a cluster whose ledger continues from a backup. dir must not already contain a cluster. The new
// cluster has its own id, keys and, for a marketplace, chain id, so that signatures made for the old cluster are
// invalid in the new cluster.
func Restore(path, dir string, catalog *scenario.Catalog, o RestoreOptions) (b *Backup, err error) {
	if err := checkNoCluster(dir); err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	if _, missing := os.Lstat(dir); errors.Is(missing, fs.ErrNotExist) {
		defer func() {
			if err != nil {
				err = errors.Join(err, os.RemoveAll(dir))
			}
		}()
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	state := filepath.Join(dir, node.StateFile)
	f, err := os.OpenFile(state, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	b, _, err = loadBackup(path, &o, catalog, f, func(b *Backup, c *Cluster, last *epoch.Record, x *smr.Executor) error {
		if err := f.Sync(); err != nil {
			return err
		}
		if err := c.initSuccessor(dir, catalog, last, x, o); err != nil {
			return err
		}
		return writeBackedUpRequestRecords(dir, b, cluster.GrantsAt(c.Cluster, last), x)
	})
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, errors.Join(err, os.Remove(state))
	}
	return b, nil
}

// reconfiguredOptions returns, as scenario overrides, the protocol options that were changed by reconfigurations in the
// given epoch or earlier.
func (c *Cluster) reconfiguredOptions(last *epoch.Record) (set []string) {
	for _, o := range c.Resolved().Entry().Options {
		if value, ok := last.Setting(o.Name); ok {
			set = append(set, "options."+o.Name+"="+o.Format(value))
		}
	}
	return set
}

// initSuccessor creates the cluster that continues from c, given c's state x and its last epoch record.
func (c *Cluster) initSuccessor(dir string, catalog *scenario.Catalog, last *epoch.Record, x *smr.Executor, o RestoreOptions) error {
	s, _, err := c.shapedScenario(catalog)
	if set := c.reconfiguredOptions(last); err == nil && len(set) > 0 {
		if s, err = s.Clone(set...); err == nil {
			err = s.Resolve(catalog)
		}
	}
	if err != nil {
		return err
	}
	digest, _ := x.Digest()
	chains, err := c.chainIDsAfterRestore()
	if err != nil {
		return err
	}
	r := &Restored{Restored: node.Restored{File: node.StateFile, Cluster: c.ID, Applied: int64(x.Executed()), State: node.Key(digest), Chains: chains}, Origin: c.Origin}
	r.clients = cluster.GrantsAt(c.Cluster, last)
	r.stateBudget = cluster.StoreBudget(c.Cluster, last)
	if err := r.inheritAdminsAndAccounts(c, last); err != nil {
		return err
	}
	if err := Init(dir, InitOptions{
		Scenario: s, Host: o.Host, Port: o.Port, Hosts: o.Hosts, Metrics: true, Fsync: o.Fsync, Log: o.Log, Now: o.Now,
		Genesis: c.Genesis(), Portals: len(c.Portals), Seeds: o.Seeds, Restored: r, ClusterVersion: o.ClusterVersion,
	}); err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	next, err := Open(dir, catalog)
	if err != nil {
		return err
	}
	return errors.Join(next.advanceAllClientTimestamps(x), c.unpackPortals(next), next.WriteTargets())
}

// chainIDsAfterRestore returns the chain ids of all earlier restores, followed by a new, unused id.
func (c *Cluster) chainIDsAfterRestore() ([]int64, error) {
	for {
		var b [4]byte
		if _, err := rand.Read(b[:]); err != nil {
			return nil, err
		}
		id := int64(binary.BigEndian.Uint32(b[:]))
		used := append([]int64{c.FirstChain()}, c.Restored.Chains...)
		if id != 0 && !slices.Contains(used, id) {
			return append(slices.Clone(c.Restored.Chains), id), nil
		}
	}
}

// checkNoCluster returns an error if a directory holds a cluster.
func checkNoCluster(dir string) error {
	if _, err := os.Lstat(filepath.Join(dir, node.ClusterFile)); err == nil {
		return fmt.Errorf("%s already contains a cluster; use it as it is, or give another directory", dir)
	}
	return nil
}
