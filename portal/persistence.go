// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"bufio"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/cluster/frontend"
	"github.com/edgebft/edgebft/internal/server/followhost"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/journal"
)

// ledgerFile is the file in a portal's directory that stores its copy of the ledger.
const ledgerFile = "ledger"

// loadLedger returns the saved copy of the ledger, or else the initial state. An unusable file does not prevent
// startup, because the portal can fetch the state again.
func (p *process) loadLedger() (*ledger.Ledger, error) {
	w := &workloads.Workload{Genesis: p.cluster.Ledger()}
	if w.Genesis == nil {
		x, err := node.NewSystem(p.cluster, p.cluster.Resolved())
		if err != nil {
			return nil, err
		}
		w = x.Load
	}
	f, err := os.Open(filepath.Join(p.Dir, ledgerFile))
	if errors.Is(err, fs.ErrNotExist) {
		return p.initialLedger(w)
	}
	if err != nil {
		return nil, err
	}
	l, err := ledger.Load(f, w.Genesis, accountScheme())
	if err != nil {
		p.Logger.Warn("the saved copy of the ledger is unusable; rebuilding it", "file", f.Name(), "error", err)
		l, err = p.initialLedger(w)
	}
	return l, errors.Join(err, f.Close())
}

// initialLedger returns the genesis state or, for a restored cluster, the state from its backup.
func (p *process) initialLedger(w *workloads.Workload) (*ledger.Ledger, error) {
	l, err := ledger.New(w.Genesis, accountScheme())
	if err == nil && w.NewApplication != nil { // a workload may apply setup operations after its genesis
		err = l.Adopt(new(smr.Certificate), w.NewApplication().(*market.State))
	}
	if err != nil || p.cluster.Restored.Empty() {
		return l, err
	}
	x, err := p.cluster.Inheritance()
	if err != nil {
		p.Logger.Warn("cannot read the restored state; requesting state transfer from the validators", "error", err)
		return l, nil
	}
	state, plain := x.Application().(*market.State)
	if !plain {
		state = x.Application().(*journal.Ledger).State
	}
	return l, l.Adopt(&smr.Certificate{Applied: state.Version(), Root: state.Root()}, state)
}

// openBlockStore enables the on-disk log of blocks if the cluster certifies its blocks. Without certificates, the
// portal saves only snapshots.
func (p *process) openBlockStore() {
	if p.cluster.CertifiesBlocks(p.cluster.Record()) {
		p.store = followhost.NewStore(filepath.Join(p.Dir, ledgerFile), p.SaveEvery, p.saveLedger)
	}
}

// saveAtShutdown writes a current snapshot. The connection to the cluster (p.clusterLink) must have stopped.
func (p *process) saveAtShutdown() error {
	if p.store == nil {
		return p.saveLedger()
	}
	return p.store.Close()
}

// savePeriodically saves the ledger at intervals until ctx is done.
func (p *process) savePeriodically(ctx context.Context) {
	period, save := p.SaveEvery, p.saveLedger
	if p.store != nil {
		period, save = min(period, time.Second), func() error { return p.store.Save(time.Now()) }
	}
	tick := time.NewTicker(period)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			err := save()
			if err != nil {
				p.Logger.Error("cannot save the copy of the ledger", "error", err)
				// The metrics detect a full or read-only disk themselves, and so notice its repair before the next attempt.
				p.saveFailed.Store(frontend.IsWritable(p.Dir))
			} else if p.store == nil || !p.store.IsRetrying() {
				p.saveFailed.Store(false)
			}
		}
	}
}

// saveLedger atomically replaces the stored copy of the ledger.
func (p *process) saveLedger() error {
	return disk.WriteAtomic(filepath.Join(p.Dir, ledgerFile), disk.AtomicOptions{Perm: 0o666}, func(f io.Writer) error {
		w := bufio.NewWriterSize(f, 1<<20)
		if err := p.ledger.Save(w); err != nil {
			return err
		}
		return w.Flush()
	})
}
