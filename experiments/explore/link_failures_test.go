// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
)

// A stall is excused if the connected replicas do not form a quorum. With Byzantine faults, a quorum is more than a
// majority.
func TestExcuseForLinksThatFail(t *testing.T) {
	for _, c := range []struct {
		protocol  string
		n, f, cut int // the last cut replicas are disconnected from the others
		want      string
	}{
		{"cft", 5, 2, 2, ""},
		{"cft", 5, 2, 3, ""}, // the disconnected replicas form a majority themselves
		{"cft", 4, 1, 2, ExcuseCut},
		{"bft", 7, 2, 2, ""},
		{"bft", 7, 2, 3, ExcuseCut},
		{"bft", 6, 1, 2, ""},
		{"fast-bft", 6, 1, 1, ""},
		{"fast-bft", 6, 1, 2, ExcuseCut},
		{"xft", 3, 1, 1, ""},
	} {
		s := &scenario.Scenario{N: c.n, F: c.f}
		var left, cut []int
		for i := range c.n {
			if i < c.n-c.cut {
				left = append(left, i)
			} else {
				cut = append(cut, i)
			}
		}
		for _, way := range [][2][]int{{left, cut}, {cut, left}} {
			s.Faults = append(s.Faults, scenario.Fault{Kind: "corrupt", From: replicaNodes(way[0]), To: replicaNodes(way[1]), Corrupt: allMessagesPPM})
		}
		require.Equal(t, c.want, newSpace(t, c.protocol).excuseForStall(s), "%+v", c)
	}
}
