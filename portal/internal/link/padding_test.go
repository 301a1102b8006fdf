// SPDX-License-Identifier: Apache-2.0

package link

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/order"
)

func TestAnyPortalPadsBeforeItsTransactionsTimeOut(t *testing.T) {
	first := paddingDelay(0, 0)
	for _, tc := range []struct{ relays, portal int }{{0, 1}, {0, 7}, {1, 0}, {30, 7}} {
		delay := paddingDelay(tc.relays, tc.portal)
		require.Greater(t, delay, first, "%+v", tc)
		require.Less(t, 2*delay, order.DefaultPatience, "a state transfer needs two blocks: %+v", tc)
	}
}
