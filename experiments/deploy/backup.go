// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/backup"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/version"
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Backup describes a backup whose state has the digest that the replicas certified.
type Backup struct {
	File string `json:"file"`
	// Cluster is the cluster's id. Anchor lets a verifier identify the cluster without having the cluster's files; see
	// node.Cluster.Anchor.
	Cluster int64  `json:"cluster"`
	Anchor  string `json:"anchor"`
	// Height is the number of executed requests.
	Height uint64 `json:"height"`
	// Epoch is the epoch whose members certified the state.
	Epoch uint64 `json:"epoch"`
	// Taken is the time of the backup, by the clock of the machine that took it.
	Taken time.Time `json:"taken"`
	// Bytes is the size of the state, and FileBytes the size of the file.
	Bytes     int64 `json:"state_bytes"`
	FileBytes int64 `json:"file_bytes"`
	Signers   int   `json:"signers"`
	// Tentative is true if the state may include requests that were executed but never committed.
	Tentative bool `json:"tentative"`
	// Portals is the number of portals whose files (device descriptions and broker key) the backup includes.
	Portals int `json:"portals"`
	// Peers is the number of federated ledgers that a restore of the backup freezes.
	Peers int `json:"peers,omitempty"`
}

// BackupOptions are the settings of a backup.
type BackupOptions struct {
	// Logger receives connection events.
	Logger *slog.Logger
	// Progress, if set, is called with the number of state bytes received so far.
	Progress func(bytes int64)
	// Offline, if set, is the directory of a stopped replica. The state is read from that replica's log, and no other
	// replica signs the backup.
	Offline string
	// NoPortals leaves out the files of portals.
	NoPortals bool
	// Prepare, if set, is called once the state has been copied, before the portals' files are read.
	Prepare func()
}

// While a backup makes no progress, it checks every backupPollInterval that enough replicas are connected. It fails
// after backupStallTimeout.
const (
	backupPollInterval = 10 * time.Second
	backupStallTimeout = 5 * time.Minute
)

// Backup copies the state of the running cluster to a file, which must not exist. The replicas keep running. One
// replica, preferably not the primary, writes its state to its own disk and then sends that copy.
func (c *Cluster) Backup(ctx context.Context, path string, o BackupOptions) (*Backup, error) {
	if err := c.CheckBackup(path); err != nil {
		return nil, err
	}
	v, err := c.newVerifier()
	if err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	h := backup.Head{About: backup.About{Taken: time.Now().UTC().Truncate(time.Second), Program: version.Read().Version}}
	for _, name := range c.Files() {
		if name == c.Restored.File && name != "" { // an earlier restore's state file, superseded by the current state
			continue
		}
		data, err := os.ReadFile(c.Path(name))
		if err != nil {
			return nil, exit.Wrap(exit.Usage, err)
		}
		h.Files = append(h.Files, backup.File{Name: name, Data: data})
	}
	copyState := c.copyState
	if o.Offline != "" {
		copyState = c.readOfflineState
	}
	x, err := copyState(ctx, v, filepath.Dir(path), o)
	if err != nil {
		return nil, err
	}
	defer x.state.Release()
	if err := c.packPortals(&h, &o); err != nil {
		return nil, err
	}
	if h.Certificate, err = x.cert.MarshalMsg(nil); err != nil {
		return nil, err
	}
	if len(x.epochChain) > 0 {
		links, err := epoch.Save(x.epochChain)
		if err != nil {
			return nil, err
		}
		h.Links = [][]byte{links}
	}
	temp := filepath.Base(path) + ".part-" + rand.Text()[:10] // unique, because two backups to one path may run at once
	if err := disk.WriteAtomic(path, disk.AtomicOptions{TempName: temp}, func(f io.Writer) error {
		return backup.Write(f, &h, io.NewSectionReader(x.state, 0, x.state.Size()), x.state.Size())
	}); err != nil {
		return nil, err
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	return &Backup{
		File: path, Cluster: c.ID, Anchor: c.Anchor(), Height: x.cert.Applied, Epoch: uint64(len(x.epochChain)),
		Taken: h.Taken, Bytes: x.state.Size(), FileBytes: info.Size(), Signers: len(x.cert.Signers),
		Tentative: x.cert.Root.IsZero(), Portals: countPortalArchives(&h),
	}, nil
}

// copiedState is a state obtained from a replica, with its certificate.
type copiedState struct {
	epochChain []epoch.Link // the epoch chain up to the members that signed cert
	cert       *smr.Certificate
	state      protocols.State
}

// decodeEpochChain decodes the epoch chain of a backup, which is either absent or stored in a single part.
func decodeEpochChain(parts [][]byte) ([]epoch.Link, error) {
	switch len(parts) {
	case 0:
		return nil, nil
	case 1:
		return epoch.Saved(parts[0])
	}
	return nil, errors.New("the backup contains more than one membership history")
}

// copyState downloads the current state to a file in dir, and verifies it against the certified digest.
func (c *Cluster) copyState(ctx context.Context, v *verifier, dir string, o BackupOptions) (x *copiedState, err error) {
	holder, err := c.chooseBackupSource(ctx)
	if err != nil {
		return nil, err
	}
	first, keeper, ok := c.Keeper()
	name := BackupName(0)
	if len(c.Backups) == 0 {
		name = ClientsName(0)
	}
	if !ok {
		return nil, exit.Errorf(exit.Usage, "%s grants no client id for backups: the cluster was created by an earlier release", c.Path(node.ClusterFile))
	}
	if err := c.CheckIdentity(int64(first)); err != nil {
		return nil, err
	}
	n, err := node.LoadNode(filepath.Join(c.Path(name), node.NodeFile))
	if err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	identity, err := n.Identity()
	if err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	if identity.First != first {
		return nil, exit.Errorf(exit.Usage, "%s is for client %d, but backups are taken by client %d", c.Path(name), identity.First, first)
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	copies, progress := make(chan *copiedState, 1), make(chan int64, 1)
	// Only the backup client's event loop accesses these two variables.
	var copier *smr.Copier
	var links []epoch.Link
	system, err := node.NewKeeper(c.Cluster, func(cfg *protocols.Config) protocols.Client {
		copier = &smr.Copier{
			Config: cfg, Holder: min(holder, protocols.NodeID(cfg.N-1)),
			NewState: func() protocols.State { return &errorReportingState{node.NewState(dir), dir, fail} },
			Done:     func(cert *smr.Certificate, state protocols.State) { copies <- &copiedState{links, cert, state} },
			Tell: func(bytes int64) {
				select {
				case progress <- bytes:
				default:
				}
			},
		}
		copier.OnConflict = func(position uint64) { fail(divergedError(position)) }
		return copier
	})
	if err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	system.Follow(func(_ *epoch.Record, to []epoch.Link) { links = to[:len(to):len(to)] })
	cfg := nettcp.Config{Directory: system.Directory, Identity: identity, Table: system.Table, Logger: o.Logger}
	_, f := c.Size()
	cfg.Observer = failIfOversized(f, fail)
	c.Judge(&cfg, n)
	host, err := nettcp.New(cfg)
	if err != nil {
		return nil, err
	}
	if err := host.AddClients(nettcp.ClientsSpec{First: keeper, Count: 1, New: func(id protocols.NodeID) protocols.Client {
		return system.Entry.NewClient(system.Config(id, c.Resolved()))
	}}); err != nil {
		return nil, err
	}
	if err := host.Start(); err != nil {
		return nil, err
	}
	defer func() {
		end, cancel := context.WithTimeout(context.Background(), node.Stopping)
		defer cancel()
		err = errors.Join(err, host.Stop(end))
	}()
	var verifyErr error
	for last := time.Now(); ; {
		select {
		case x := <-copies:
			if _, verifyErr = v.verifyAndLoad(x.epochChain, x.cert, x.state); verifyErr == nil {
				return x, nil
			}
			x.state.Release()
			host.Do(keeper, func(protocols.LoadEnv) { copier.Again() })
		case bytes := <-progress:
			last = time.Now()
			if o.Progress != nil {
				o.Progress(bytes)
			}
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-time.After(backupPollInterval):
			if err := c.checkDivergence(ctx); err != nil { // diverged replicas cannot end their epoch, so they never sign
				return nil, err
			}
			need := f + 1
			switch up := host.Connected(); {
			case up < need:
				return nil, exit.Errorf(exit.Infrastructure, "%d replicas are reachable, but %d must sign the state; see edgebft cluster status, or read a stopped replica with --offline", up, need)
			case time.Since(last) < backupStallTimeout:
			case verifyErr != nil:
				return nil, exit.Errorf(exit.Infrastructure, "no replica returned a state with the certified digest: %w", verifyErr)
			default:
				return nil, exit.Errorf(exit.Infrastructure, "%d replicas are connected but returned no certified state within %v; %d replicas on a release that supports backups must have the same state; otherwise use --offline", up, backupStallTimeout, need)
			}
		}
	}
}

// failIfOversized returns an observer of the backup client. The observer calls fail once more than f replicas have
// offered a state that is too large, because at least one of those replicas is correct.
func failIfOversized(f int, fail func(error)) func(protocols.Time, protocols.NodeID, *protocols.Event) {
	offered := make(map[protocols.NodeID]bool)
	return func(_ protocols.Time, _ protocols.NodeID, ev *protocols.Event) {
		if ev.Note != budget.NoteStateTooLarge {
			return
		}
		if offered[ev.Peer] = true; len(offered) > f {
			fail(exit.Wrap(exit.Infrastructure, cluster.StateTooLarge(ev.Index)))
		}
	}
}

// checkDivergence returns an error if more than f replicas report that they have diverged.
func (c *Cluster) checkDivergence(ctx context.Context) error {
	list, _ := c.Status(ctx) // this check is only a diagnosis, so an error must not stop the backup
	list = slices.DeleteFunc(list, func(st Status) bool { return st.Said.DivergedAt == 0 })
	if _, f := c.Size(); len(list) > f {
		return divergedError(list[0].Said.DivergedAt)
	}
	return nil
}

func divergedError(position uint64) error {
	return exit.Errorf(exit.Infrastructure, "the replicas have diverged: their states after request %d differ, so they "+
		"cannot certify a backup. Make the application deterministic and restart all replicas together, or stop one and "+
		"back up its state with --offline; see docs/operations/application-bugs.md", position)
}

// chooseBackupSource selects the replica that should send the state, and returns that replica's index in the list of
// current members. It reads the replicas' status reports, and prefers a replica that has caught up and is not the
// primary. The cluster can do without such a replica for a while.
func (c *Cluster) chooseBackupSource(ctx context.Context) (protocols.NodeID, error) {
	list, err := c.Status(ctx)
	if err != nil {
		return 0, err
	}
	members := c.Record().Group()
	best, up, height := len(members)-1, 0, uint64(0)
	for _, st := range list {
		if st.State != "up" {
			continue
		}
		if st.Said.Release == "" && c.Resolved().Entry().Finality == protocols.Speculative {
			return 0, exit.Errorf(exit.Usage, "replica %d runs a release in which %s does not sign its state; first run edgebft cluster upgrade %s", st.Replica, c.Resolved().Protocol, c.Dir)
		}
		up, height = up+1, max(height, st.Said.Height)
		if at := members.Index(protocols.NodeID(st.Replica)); at >= 0 && st.Said.Behind == "" && st.Said.Primary != int64(st.Replica) {
			best = at
		}
	}
	if up == len(list) && height == 0 {
		return 0, exit.Errorf(exit.Usage, "nothing to back up: the cluster has not executed any request yet")
	}
	return protocols.NodeID(best), nil
}

// openBackup checks the integrity of a backup, extracts its cluster files into dir and opens that cluster. The caller
// removes dir.
func openBackup(path, dir string, catalog *scenario.Catalog) (f *os.File, r *backup.Reader, c *Cluster, err error) {
	if f, err = os.Open(path); err != nil {
		return nil, nil, nil, exit.Wrap(exit.Usage, err)
	}
	defer func() {
		if err != nil {
			if r != nil {
				r.Close()
			}
			err = errors.Join(exit.Wrap(exit.Usage, fmt.Errorf("%s: %w", path, err)), f.Close())
		}
	}()
	if r, err = backup.Open(f); err != nil {
		return f, nil, nil, err
	}
	for _, x := range r.Files {
		if err = os.WriteFile(filepath.Join(dir, x.Name), x.Data, 0o600); err != nil {
			return f, r, nil, err
		}
	}
	c, err = Open(dir, catalog)
	return f, r, c, err
}
