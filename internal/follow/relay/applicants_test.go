// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUnresponsiveMemberIsEligibleOnceItsPenaltyExpires(t *testing.T) {
	w := newWorld(t, setup{})
	w.runTo(2, 1)
	var eligible []bool
	w.actions[agentID(0)] = func() {
		for _, until := range []uint64{4, 3} {
			w.source[0].applicants[0].unresponsiveUntilTerm = until
			eligible = append(eligible, w.source[0].isEligible(0, 3))
		}
	}
	w.runTo(2, 2)
	require.Equal(t, []bool{false, true}, eligible)
}
