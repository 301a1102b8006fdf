// SPDX-License-Identifier: Apache-2.0

package kit

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestFastSkipListsTheLastFSilentLeaders(t *testing.T) {
	s := FastSkip{maxSkipped: 2}
	for _, leader := range []protocols.NodeID{1, 2, 1, 3} {
		s.Missed(leader)
	}
	require.Equal(t, protocols.Group{1, 3}, s.silentLeaders)
	s.Heard(1)
	require.False(t, s.Skips(1))
	require.True(t, s.Skips(3))
}
