// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOutboxFillsABundleExactly(t *testing.T) {
	for excess, want := range []int{1, 2} {
		var o outbox
		o.add([][]byte{{1}, make([]byte, maxBundleBytes-2*lengthPrefixBytes-1+excess)}, 1)
		require.Len(t, o.take(), want)
	}
}
