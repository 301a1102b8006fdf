// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"io"

	"github.com/edgebft/edgebft/internal/contract/view"
	"github.com/edgebft/edgebft/protocols"
)

// This file decodes a large fetched state in the background. A lane that did so itself would miss the requests that
// are ordered meanwhile, and would then need another state.

// backgroundDecoding is the last phase of a transfer.
type backgroundDecoding struct {
	exec    *Executor // nil disables this phase
	onState func(from protocols.NodeID, m *StateChunk)
	// lastChunk completed the download. It is nil unless the state is being decoded.
	lastChunk *StateChunk
}

// DecodeFor makes the transfer prepare large states for x in the background, if the host and the application allow
// that. onState is the caller's handler of STATE. OnTimeout calls it with the last chunk until OnState returns the state.
func (t *Transfer) DecodeFor(x *Executor, onState func(from protocols.NodeID, m *StateChunk)) {
	t.decoding = backgroundDecoding{exec: x, onState: onState}
}

// finishDownload returns the complete state, or nil while it is being decoded.
func (t *Transfer) finishDownload(last *StateChunk) (slot uint64, digest protocols.Digest, snapshot *State) {
	d := &t.decoding
	if d.lastChunk == nil && d.exec != nil && t.batches.slots.to == 0 {
		d.exec.decodeInBackground(t.download.state)
	}
	if t.download.state.Busy() {
		t.env.CancelTimer(t.period.timer)
		d.lastChunk, t.period.timer = last, t.env.SetTimer(min(t.timeout, busyPollInterval)/4, timerTransfer, 0)
		return 0, protocols.Digest{}, nil
	}
	snapshot, t.download.state, d.lastChunk = t.download.state, nil, nil
	return t.download.slot, t.download.digest, snapshot
}

// decodedState is the result of decoding a snapshot.
type decodedState struct {
	exec *Executor
	err  error
}

// decodeInBackground starts to decode a state for restoreVerified, if that is possible.
func (x *Executor) decodeInBackground(s *State) {
	host, ok := s.stored.(protocols.BackgroundState)
	if !ok {
		return
	}
	if _, ok := view.Probe(x.app.Snapshot); !ok { // only such applications allow a concurrent restore
		return
	}
	result, fresh, size := new(decodedState), x.withoutState(), s.Size()
	s.decoded = result
	host.ReadInBackground(func(r io.ReaderAt) {
		if result.err = fresh.decode(&storedReader{state: r, size: size, bytesLeft: size}); result.err == nil {
			fresh.app.Root() // builds the Merkle tree
			result.exec = fresh
		}
	})
}
