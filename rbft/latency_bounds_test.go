// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCompareNeedsThreeQuartersOfTheMastersRequests(t *testing.T) {
	for count, want := range map[int64]bool{29: false, 30: true} {
		instances := []latency{{sum: 400, count: 40}, {sum: 100, count: count}}
		_, _, ok := compare(20, func(i int) latency { return instances[i] }, len(instances))
		require.Equal(t, want, ok, "%d requests", count)
	}
}
