// SPDX-License-Identifier: Apache-2.0

package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestWitnessOmitsReplayedSwitches(t *testing.T) {
	w := newExecutionRecorder(protocols.Speculative)
	for instance := uint64(1); instance <= 2; instance++ {
		w.isReplaying = func() bool { return instance == 1 }
		w.observe(&protocols.Event{Kind: protocols.EventProtocol, Numbers: protocols.InstanceEnded{Instance: instance}})
	}
	list := w.latestSwitches()
	require.Len(t, list, 1)
	require.EqualValues(t, 2, list[0].Instance)
}
