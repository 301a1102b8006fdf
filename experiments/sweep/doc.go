// SPDX-License-Identifier: Apache-2.0

// Package sweep runs the cells of a suite in parallel. A sweep is resumable, and never loses or overwrites a result.
//
// The caller supplies the function that runs a cell ([Run]). This package finds the missing cells, schedules them
// within the available cores and memory, stores each outcome and reports each failure immediately, searches for the
// saturation point (the knee) where a load is set to "auto", and rebuilds the index at the end.
//
// Interrupting is safe at any time, even with kill -9: a cell is recorded either completely or not at all, and the next
// sweep runs the missing cells. In the simulator, an interruption does not change a byte of the final index.
//
// Protocols and simulated code must not use this package: it starts goroutines, and reads the clock for the progress
// line and the manifests.
package sweep
