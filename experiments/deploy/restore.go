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
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Restored is what a new cluster has from an old one.
type Restored struct {
	node.Restored
	// Origin of the old cluster: its ledger time goes on.
	Origin int64

	// Who could change its members.
	administrators []node.Key
	approvals      int
	// renewed are the validators of the genesis who had left, or had other keys: their secrets are gone.
	renewed []int
	// workloadRules is node.Cluster.WorkloadRules of the old cluster.
	workloadRules int
	// clients are the old cluster's identities clients-N, which keep their client ids.
	clients []node.Grant
}

// Verify checks a backup by the certificate in it. anchor says which cluster it must be of; "" believes the keys in the file.
func Verify(path, anchor string, catalog *scenario.Catalog) (*Backup, error) {
	return RestoreOptions{Anchor: anchor}.Verify(path, catalog)
}

// Verify checks a backup as Restore would, and writes nothing.
func (o RestoreOptions) Verify(path string, catalog *scenario.Catalog) (*Backup, error) {
	b, _, err := reviveBackup(path, &o, catalog, io.Discard, nil)
	return b, err
}

// reviveBackup checks a backup, and copies its state to w. then, if not nil, gets its cluster, whose files are gone afterwards, and the
// members who signed.
func reviveBackup(path string, o *RestoreOptions, catalog *scenario.Catalog, w io.Writer, then func(*Backup, *Cluster, *epoch.Record, *smr.Executor) error) (b *Backup, cert *smr.Certificate, err error) {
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
	links, err := linksOf(r.Links)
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
	v.trustSigner = o.TrustReplica
	x, err := v.revive(links, &signed, &stream{Reader: io.TeeReader(r, w), size: r.Size})
	if err != nil {
		return wrong(err)
	}
	if _, err := r.Read(make([]byte, 1)); !errors.Is(err, io.EOF) { // it says whether the sum is right
		return wrong(fmt.Errorf("reading the end of the state: %w", err))
	}
	info, err := f.Stat()
	if err != nil {
		return nil, nil, err
	}
	b = &Backup{
		File: path, Cluster: c.ID, Anchor: c.Anchor(), Height: signed.Applied, Epoch: uint64(len(links)), Taken: r.Taken, Bytes: r.Size, FileBytes: info.Size(), Signers: len(signed.Signers),
		Tentative: signed.Root.IsZero(), Portals: portalsIn(&r.Head),
	}
	if then != nil {
		last := c.Founding()
		if n := len(links); n > 0 {
			last = &links[n-1].Record
		}
		err = then(b, c, last, x)
	}
	return b, &signed, err
}

// RestoreOptions say where the new cluster runs; the rest is as in the old one.
type RestoreOptions struct {
	// Anchor of the old cluster, "" to believe the keys in the backup.
	Anchor string
	// TrustReplica accepts an offline backup, which only one replica has signed.
	TrustReplica bool
	// The fields of InitOptions with these names.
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

// Restore makes the files of a new cluster whose ledger goes on from a backup, in a directory that must not hold one. It has an id, keys
// and, for a marketplace, a chain id of its own, so that nothing that was signed for the old one counts there.
func Restore(path, dir string, catalog *scenario.Catalog, o RestoreOptions) (b *Backup, err error) {
	if err := unused(dir); err != nil {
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
	b, _, err = reviveBackup(path, &o, catalog, f, func(b *Backup, c *Cluster, last *epoch.Record, x *smr.Executor) error {
		if err := f.Sync(); err != nil {
			return err
		}
		if err := c.succeed(dir, catalog, last, x, o); err != nil {
			return err
		}
		return writePredecessors(dir, b, cluster.GrantsAt(c.Cluster, last), x)
	})
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, errors.Join(err, os.Remove(state))
	}
	return b, nil
}

// upgradedOptions returns the protocol options that reconfigurations have set up to a record, as scenario overrides.
func (c *Cluster) upgradedOptions(last *epoch.Record) (set []string) {
	for _, o := range c.Resolved().Entry().Options {
		if value, ok := last.Setting(o.Name); ok {
			set = append(set, "options."+o.Name+"="+o.Format(value))
		}
	}
	return set
}

// succeed makes the cluster that follows on c, whose state is x in the epoch of a record.
func (c *Cluster) succeed(dir string, catalog *scenario.Catalog, last *epoch.Record, x *smr.Executor, o RestoreOptions) error {
	s, _, err := c.shaped(catalog)
	if set := c.upgradedOptions(last); err == nil && len(set) > 0 {
		if s, err = s.Clone(set...); err == nil {
			err = s.Resolve(catalog)
		}
	}
	if err != nil {
		return err
	}
	digest, _ := x.Digest()
	chains, err := c.nextChains()
	if err != nil {
		return err
	}
	r := &Restored{Restored: node.Restored{File: node.StateFile, Cluster: c.ID, Applied: int64(x.Executed()), State: node.Key(digest), Chains: chains}, Origin: c.Origin}
	r.clients = cluster.GrantsAt(c.Cluster, last)
	if err := r.inherit(c, last); err != nil {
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
	return errors.Join(next.continueAllTimestamps(x), c.unpackPortals(next), next.WriteTargets())
}

// nextChains returns the chain ids of all restorations, and one more that none had.
func (c *Cluster) nextChains() ([]int64, error) {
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

// unused returns an error if a directory holds a cluster.
func unused(dir string) error {
	if _, err := os.Lstat(filepath.Join(dir, node.ClusterFile)); err == nil {
		return fmt.Errorf("%s already contains a cluster; use it as it is, or give another directory", dir)
	}
	return nil
}
