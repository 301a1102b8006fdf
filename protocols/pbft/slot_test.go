// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A slot that is decided without a proposal must not report the latency of the slot whose memory it reuses.
func TestResetSlotKeepsNoTiming(t *testing.T) {
	s := slot{seq: 1, acceptedAt: 5, latencyValid: true, fetchRounds: 2}
	s.reset(9)
	require.Equal(t, slot{seq: 9}, s)
}
