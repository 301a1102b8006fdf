// SPDX-License-Identifier: Apache-2.0

package protocols

import "io"

// State is a large snapshot that the host stores on disk, so that it is never fully in memory. It is written
// sequentially and is then read-only. It belongs to one lane.
type State interface {
	io.Writer
	// ReaderAt returns the written data, or an error if the disk cannot return it intact.
	io.ReaderAt
	// Size is the number of bytes written.
	Size() int64
	// Release frees the state. If a log record refers to the state, the state stays on disk for as long as that record
	// exists.
	Release()
}

// BackgroundState is a State that the host can write or read while the lane continues.
type BackgroundState interface {
	State
	// WriteInBackground appends the output of encode, about size bytes, and returns immediately. The host calls encode
	// exactly once, on any goroutine. Until that has finished, Size is an estimate and Release cancels the work; every
	// other use of the state blocks, including logging it.
	WriteInBackground(size int64, encode func(io.Writer) error)
	// ReadInBackground syncs the complete state and passes it to decode. The rules of WriteInBackground apply.
	ReadInBackground(decode func(io.ReaderAt))
	// Busy reports whether the host is still writing or reading.
	Busy() bool
}

// StateEnv is implemented by the Envs of hosts that can store states on disk.
type StateEnv interface {
	// NewState creates an empty state, or returns nil if the host has no storage.
	NewState() State
}

// NewState creates an empty State on the host's disk. It returns nil if the host has no storage; the node must then
// keep its snapshot in memory. An Env that wraps another Env must forward this call.
func NewState(env Env) State {
	if e, ok := env.(StateEnv); ok {
		return e.NewState()
	}
	return nil
}

// StateHolder is implemented by log records that may refer to a State. The host makes the state durable before the
// record, and returns both at the next start.
//
// A state belongs to one record, and is removed with that record. When Env.Compact replaces the record, the new record
// may take the state over.
type StateHolder interface {
	WireMessage
	// Held returns the record's state, or nil if there is none. Hold attaches the state to a record that was read from
	// the log.
	Held() State
	Hold(s State)
}
