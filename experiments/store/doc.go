// SPDX-License-Identifier: Apache-2.0

// Package store keeps results as plain files: one directory per cell, written to a temporary location, sealed by
// SHA256SUMS and renamed into place, so that a crash leaves no partial cell.
//
//	results/<suite>/
//	  suite.resolved.yaml
//	  suite.inputs.json             its profile, the files that its scenarios name, and the ids of its cells
//	  cells/<cell-id>/manifest.json summary.json latency.hlog load.csv.zst timeline.csv.zst messages.csv.zst inputs/ ... SHA256SUMS
//	  cells/.tmp-<pid>-...-<host>/  cells that a process is writing
//	  superseded/<cell-id>-<utc>/   earlier versions of re-run cells
//	  index.csv index.bench         rebuilt from the cells
//	  model-<n>/ index.model-<n>.csv  the suite, figures and index of cells of another model version
//	results/latest -> <suite>
//
// Nothing is overwritten: a re-run moves the old cell to superseded first. Failed, invalid and undecided cells are
// results and are kept like the others. index.csv holds neither wall-clock times nor host data, and its rows are sorted
// by their values, so that a sweep in the simulator gives the same bytes even if it was interrupted, resumed, sharded
// or merged.
//
// Every read checks SHA256SUMS. A truncated or changed file is an error that
// names the file and the fix; it is never skipped.
//
// Package sweep decides which cells run; packages result and stats interpret a run.
package store
