// SPDX-License-Identifier: Apache-2.0

package node

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStallIsReportedOncePerHeightOnAnIdleLedger(t *testing.T) {
	var s stall
	for _, phase := range []struct {
		name                  string
		applied, head, growth uint64
		want                  int
	}{
		{"caught up", 9, 9, 0, 0},
		{"the ledger grows", 9, 10, 1, 0},
		{"idle", 9, 200, 0, 1},
		{"the no-ops did not help", 9, 216, 0, 0},
		{"another height", 208, 216, 0, 1},
	} {
		reports := 0
		for i := range uint64(3 * stalledTicks) {
			if s.tick(phase.applied, phase.head+i*phase.growth) {
				reports++
			}
		}
		require.Equal(t, phase.want, reports, phase.name)
	}
}
