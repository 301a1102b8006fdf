// SPDX-License-Identifier: Apache-2.0

package resources

import (
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/consensus/pacing"
	appusage "github.com/edgebft/edgebft/internal/contract/usage"
	"github.com/edgebft/edgebft/internal/measure/lifetime"
)

// Storage holds what a run has measured of its replicas' disks and state in the window. A nil field was not measured.
type Storage struct {
	// MaxLogBytes is what the busiest replica has written.
	MaxLogBytes *uint64
	// GatewayRequests counts the requests of gateways or portals, and RequestBytes is the size of all ordered requests.
	GatewayRequests, RequestBytes uint64
	// TransactionBytes is the size of the operations that the clients or devices have submitted.
	TransactionBytes        uint64
	StateBefore, StateAfter *appusage.Report
}

// Report sets r.Storage. r.Committed must be set.
func (w *Storage) Report(r *result.Result, s *scenario.Scenario) {
	if r.Committed == 0 {
		return
	}
	window := s.Window.Measure.Std()
	var storage result.Storage
	if w.MaxLogBytes != nil {
		storage.LogBytesPerDay = new(lifetime.PerDay(*w.MaxLogBytes, window))
	}
	if bytes, ok := w.snapshotBytes(r, s); ok {
		storage.SnapshotBytesPerDay = new(lifetime.PerDay(bytes, window))
	}
	if from, to := w.StateBefore, w.StateAfter; from != nil && to != nil {
		storage.State = &result.StateGrowth{
			Bytes: int64(to.Used), HistoryBytes: int64(to.History),
			BytesPerReq:        result.FixedRatio(int64(to.Used)-int64(from.Used), r.Committed),
			HistoryBytesPerReq: result.FixedRatio(int64(to.History)-int64(from.History), r.Committed),
		}
	}
	if storage != (result.Storage{}) {
		r.Storage = &storage
	}
}

// snapshotBytes returns the snapshots that the window's load causes in a marketplace with a large state.
func (w *Storage) snapshotBytes(r *result.Result, s *scenario.Scenario) (bytes uint64, ok bool) {
	options := s.Options.Resolved
	app, err := s.Application()
	if err != nil || !app.Ledger || !options.Has("snapshot_every") || options.Has("log") && !options.Bool("log") {
		return 0, false
	}
	load := lifetime.Load{Requests: uint64(r.Committed), RequestBytes: w.RequestBytes}
	if s.Gateways != nil {
		load.Requests = w.GatewayRequests
	}
	if s.Gateways.Options().Portals {
		load.Transactions, load.TransactionBytes = uint64(r.Committed), w.TransactionBytes
	}
	return load.SnapshotBytes(pacing.SnapshotEvery(options)), true
}
