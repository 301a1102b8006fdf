// SPDX-License-Identifier: Apache-2.0

package result

// Storage extrapolates the window to a replica's disk and memory in the long run.
type Storage struct {
	LogBytesPerDay      *int64 `json:"log_bytes_per_day,omitempty" doc:"bytes that the busiest replica writes, in whole pages; for real processes, with any snapshot in the window"`
	SnapshotBytesPerDay *int64 `json:"snapshot_bytes_per_day,omitempty" doc:"bytes of snapshots that a replica adds once a marketplace's state has 16 MiB; calculated from the load"`
	// State is nil unless the application counts its state.
	State *StateGrowth `json:"state,omitempty" doc:"the state in the bytes that count against its budget, which estimate its memory"`
}

// StateGrowth describes the size of the state, and its change in the window.
type StateGrowth struct {
	Bytes              int64 `json:"bytes" doc:"at the end of the window"`
	HistoryBytes       int64 `json:"history_bytes" doc:"the part that consists of closed objects, which can be pruned"`
	BytesPerReq        Fixed `json:"growth_bytes_per_req" doc:"growth of the whole state per committed request"`
	HistoryBytesPerReq Fixed `json:"history_growth_bytes_per_req" doc:"growth of the history per committed request"`
}
