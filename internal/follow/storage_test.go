// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// unflushedState simulates a full disk behind a write buffer: writes succeed, but reads fail with ENOSPC.
type unflushedState struct {
	memoryState
	failures *int
}

func (s *unflushedState) ReadAt([]byte, int64) (int, error) {
	*s.failures++
	return 0, syscall.ENOSPC
}

func TestFullDiskPausesTransfersAndBlamesNoPeer(t *testing.T) {
	for _, full := range []int{0, 1} { // the node whose disk is full: the relay, then the leaf
		w, failures := newWorld(t), 0
		relay := w.add(Config{Retain: 1}, "")
		w.publish(4, 100, relay)
		leaf := w.addLeaf(relay)
		cfg := &w.nodes[full].cfg
		cfg.NewState = func() protocols.State { return &unflushedState{failures: &failures} }
		cfg.CanStore = func() bool { return failures == 0 }
		w.run(time.Minute)
		require.Equal(t, 1, failures)
		require.Empty(t, leaf.Status().Suspects)

		cfg.NewState, failures = nil, 0
		w.run(10 * time.Second)
		w.requireCaughtUp(leaf)
	}
}
