// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/probe"
)

func TestRoundTripCountsOnlyAnswersToCurrentProbe(t *testing.T) {
	l, answer := latencies{probeAnsweredBy: make([]bool, 4)}, &probe.Busy{Timestamp: 7, Round: 2}
	l.recordProbe(0, 7, 2)
	l.recordProbeReply(10, 0, answer, 2)
	l.recordProbeReply(20, 1, &probe.Busy{Timestamp: 6, Round: 2}, 2)
	l.recordProbeReply(30, 1, &probe.Busy{Timestamp: 7, Round: 1}, 2)
	require.Zero(t, l.roundTrip)
	l.recordProbeReply(40, 1, answer, 2)
	require.EqualValues(t, 40, l.roundTrip)
	l.recordProbeReply(1000, 2, &probe.Busy{Round: 2}, 2)
	require.EqualValues(t, 40, l.roundTrip, "one replica cannot lengthen a finished measurement")
}
