// SPDX-License-Identifier: Apache-2.0

package node

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/internal/service/followhost"
	"github.com/edgebft/edgebft/internal/system/disk"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

const (
	followerStateFile  = "state"
	followerStatusFile = "status.json"
	// A follower saves its state at most every saveInterval, and spends at most one part in saveShare of its time on it.
	saveInterval = 10 * time.Second
	saveShare    = 100
)

// followerFiles is a follower's data directory. Peers can supply all of its content again, so a file that cannot be
// read or written causes a warning and does not stop the follower.
type followerFiles struct {
	dir      string
	logger   *slog.Logger
	verifier protocols.Auth
	epochs   cluster.EpochStore
	failures atomic.Uint64

	saved    uint64 // the height in the state file
	nextSave time.Time
	status   []byte // the content of the status file
}

// openFollowerFiles creates the directory, and advances c to the last epoch that is stored there.
func openFollowerFiles(n *localNode, c *Cluster, logger *slog.Logger) (*followerFiles, error) {
	d := &followerFiles{dir: n.file(n.Data), logger: logger}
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
	d.epochs.Path = filepath.Join(d.dir, EpochsFile)
	d.ignore(EpochsFile, d.loadEpochs(c))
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

// loadState returns a machine with the saved state, or else with the initial state.
func (d *followerFiles) loadState(x *System) follow.Machine {
	founding := cluster.Of(x).Founding()
	verify := func(c *smr.Certificate) (protocols.Application, error) {
		trail := epoch.NewTrail(founding)
		_, err := trail.Learn(&epoch.Links{Links: cluster.Links(cluster.Of(x))}, d.verifier)
		if err = errors.Join(err, trail.Certified(c, d.verifier)); err != nil {
			return nil, err
		}
		record := cluster.RecordOf(cluster.Of(x), c.Epoch, cluster.Links(cluster.Of(x)))
		return cluster.ConfigAt(x, record).NewApplication(), nil
	}
	app, c, err := followhost.LoadState(filepath.Join(d.dir, followerStateFile), verify)
	if d.ignore(followerStateFile, err); err != nil {
		app, c = cluster.ConfigAt(x, founding).NewApplication(), smr.Certificate{}
	}
	d.saved = c.Applied
	prepare := func(app protocols.Application, r *epoch.Record) { cluster.Prepare(x, app, r) }
	return follow.NewMachine(app, c, prepare)
}

func (d *followerFiles) ignore(name string, err error) {
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		d.failures.Add(1)
		d.logger.Warn("a stored file is corrupt or belongs to another cluster; fetching its content from peers",
			"file", filepath.Join(d.dir, name), "error", err)
	}
}

// report counts a failed write, and logs the 1st, 2nd, 4th (and so on) failure.
func (d *followerFiles) report(name string, err error) {
	if err == nil || errors.Is(err, followhost.ErrStopped) {
		return
	}
	if n := d.failures.Add(1); n&(n-1) == 0 {
		d.logger.Warn("cannot write a file; check the disk", "file", filepath.Join(d.dir, name), "error", err)
	}
}

// saveState saves a machine that has reached at least this height.
func (d *followerFiles) saveState(m follow.Machine, height uint64, lane followhost.Lane) {
	if height == d.saved {
		return
	}
	began := time.Now()
	err := followhost.SaveState(filepath.Join(d.dir, followerStateFile), m, lane)
	if d.report(followerStateFile, err); err == nil {
		d.saved = height
	}
	d.nextSave = began.Add(max(saveInterval, saveShare*time.Since(began)))
}

// saveStatus omits the ages, so that an idle follower writes nothing.
func (d *followerFiles) saveStatus(s follow.Status) {
	s.AgeMS, s.ContactAgeMS = nil, nil
	text, _ := json.Marshal(s) // its types always encode
	if bytes.Equal(text, d.status) {
		return
	}
	err := replaceUnsynced(filepath.Join(d.dir, followerStatusFile), append(text, '\n'))
	if d.report(followerStatusFile, err); err == nil {
		d.status = text
	}
}

// replaceUnsynced atomically replaces a file that is written again at every start.
func replaceUnsynced(path string, content []byte) error {
	return disk.WriteAtomic(path, disk.AtomicOptions{NoSync: true}, disk.Bytes(content))
}
