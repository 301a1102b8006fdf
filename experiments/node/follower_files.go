// SPDX-License-Identifier: Apache-2.0

package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/internal/server/followhost"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

const (
	followerStateFile  = "state"
	followerStatusFile = "status.json"
)

// followerFiles is a follower's data directory. Peers can supply all of its content again, so a file that cannot be
// read or written causes a warning and does not stop the follower.
type followerFiles struct {
	dir            string
	logger         *slog.Logger
	verifier       protocols.Auth
	epochs         cluster.EpochStore
	failureCount   atomic.Uint64
	failuresByFile sync.Map // failed writes, as *atomic.Uint64

	store           *followhost.Store
	scratch         *followhost.Scratch
	lane            followhost.Lane // for snapshots
	recoveredHeight uint64          // the height at startup
	statusLimiter   statusFileLimiter
}

// statusFileLimiter limits how often followerStatusFile is written.
type statusFileLimiter struct {
	pacer                         followhost.Pacer
	latestContent, writtenContent []byte
	writtenSummary                statusSummary // the summary when the file was last written
}

// statusSummary holds the fields of a follower's status that stay constant in normal operation.
type statusSummary struct {
	gossipStatus                             string
	epoch, stateTransferCount, rejectedCount uint64
	empty, isolated                          bool
}

// openFollowerFiles creates the directory, and updates the cluster c to the last epoch that is stored there.
func openFollowerFiles(n *localNode, c *Cluster, logger *slog.Logger) (*followerFiles, error) {
	d := &followerFiles{dir: n.resolvePath(n.Data), logger: logger}
	if err := os.MkdirAll(d.dir, 0o700); err != nil {
		return nil, n.doc.Errorf("data", "%w", err)
	}
	directory, err := c.Directory()
	if err != nil {
		return nil, err
	}
	if d.verifier, err = (&System{Directory: directory}).Verifier(); err != nil {
		return nil, err
	}
	d.statusLimiter.pacer.Period = followhost.SavePeriod
	d.scratch = followhost.NewScratch(
		func() protocols.State { return NewState(d.dir) }, func(err error) { d.reportWriteError("state-*", err) })
	d.epochs.Path = filepath.Join(d.dir, EpochsFile)
	d.warnOfUnreadableFile(EpochsFile, d.loadEpochs(c))
	return d, nil
}

func (d *followerFiles) loadEpochs(c *Cluster) error {
	data, err := os.ReadFile(d.epochs.Path)
	if err != nil {
		return err
	}
	links, err := epoch.Saved(data)
	if err != nil || len(links) <= len(cluster.Links(c)) {
		return err
	}
	if _, err = c.Proven(links, d.verifier); err == nil {
		cluster.AdoptEpochs(c, links)
	}
	return err
}

// loadState returns a state machine with the saved state, or with the initial state if no saved state can be loaded.
// Later changes of the state are saved in d.store.
func (d *followerFiles) loadState(x *System, lane followhost.Lane) follow.Machine {
	founding, path := cluster.Of(x).Founding(), filepath.Join(d.dir, followerStateFile)
	trail := epoch.NewTrail(founding)
	_, invalid := trail.Learn(&epoch.Links{Links: cluster.Links(cluster.Of(x))}, d.verifier)
	verify := func(c *smr.Certificate) (protocols.Application, error) {
		if err := errors.Join(invalid, trail.Certified(c, d.verifier)); err != nil {
			return nil, err
		}
		record := cluster.RecordOf(cluster.Of(x), c.Epoch, cluster.Links(cluster.Of(x)))
		return cluster.ConfigAt(x, record).NewApplication(), nil
	}
	app, c, err := followhost.LoadState(path, verify)
	if d.warnOfUnreadableFile(followerStateFile, err); err != nil {
		app, c = cluster.ConfigAt(x, founding).NewApplication(), smr.Certificate{}
	}
	prepare := func(app protocols.Application, r *epoch.Record) { cluster.Prepare(x, app, r) }
	m := follow.NewMachine(app, c, prepare)
	d.store = followhost.NewStore(path, followhost.SavePeriod, func() error {
		return followhost.SaveState(path, m, d.lane)
	})
	stored, err := d.store.Recover(m, trail, d.verifier)
	d.warnOfUnreadableFile(followerStateFile+followhost.LogSuffix, err)
	d.lane, d.recoveredHeight = lane, m.Certificate().Applied
	return stored
}

func (d *followerFiles) warnOfUnreadableFile(name string, err error) {
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		d.failureCount.Add(1)
		d.logger.Warn("a stored file is corrupt or belongs to another cluster; fetching its content from peers",
			"file", filepath.Join(d.dir, name), "error", err)
	}
}

// reportWriteError counts a failed write. It logs the 1st, 2nd, 4th (and so on) failure of each file.
func (d *followerFiles) reportWriteError(name string, err error) {
	if err == nil || errors.Is(err, followhost.ErrStopped) {
		return
	}
	d.failureCount.Add(1)
	count, _ := d.failuresByFile.LoadOrStore(name, new(atomic.Uint64))
	if n := count.(*atomic.Uint64).Add(1); n&(n-1) == 0 {
		d.logger.Warn("cannot write a file; check the disk", "file", filepath.Join(d.dir, name), "error", err)
	}
}

// close saves the state and the status of a follower that has stopped.
func (d *followerFiles) close() {
	d.lane = func(call func()) bool { call(); return true }
	d.reportWriteError(followerStateFile, d.store.Close())
	if !bytes.Equal(d.statusLimiter.latestContent, d.statusLimiter.writtenContent) {
		d.writeStatus()
	}
}

// saveStatus writes the status file if the status has changed and the rate limit allows a write. It omits the age
// fields, so that an idle follower writes nothing. Debug logging disables the rate limit, since the log then gets a
// line per block anyway.
func (d *followerFiles) saveStatus(ctx context.Context, now time.Time, s follow.Status) {
	s.AgeMS, s.ContactAgeMS, s.ProvedAgeMS = nil, nil, nil
	text, _ := json.Marshal(s) // its types always encode
	file := &d.statusLimiter
	if text = append(text, '\n'); !bytes.Equal(text, file.latestContent) {
		file.latestContent = text
		file.pacer.Changed(now)
	}
	if bytes.Equal(text, file.writtenContent) {
		return
	}
	current := statusSummary{s.Standing, s.Epoch, s.Transfers, s.Rejected, s.Applied == 0, s.Upstream == protocols.Nobody}
	if d.logger.Enabled(ctx, slog.LevelDebug) || file.pacer.Due(now, current != file.writtenSummary) {
		file.writtenSummary = current
		d.writeStatus()
	}
}

func (d *followerFiles) writeStatus() {
	err := replaceUnsynced(filepath.Join(d.dir, followerStatusFile), d.statusLimiter.latestContent)
	if d.reportWriteError(followerStatusFile, err); err == nil {
		d.statusLimiter.writtenContent = d.statusLimiter.latestContent
	}
}

// replaceUnsynced atomically replaces a file without calling fsync. Use it only for files that are rewritten at every
// start.
func replaceUnsynced(path string, content []byte) error {
	return disk.WriteAtomic(path, disk.AtomicOptions{NoSync: true}, disk.Bytes(content))
}
