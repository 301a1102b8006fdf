// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPriceFlag(t *testing.T) {
	f := priceFlag{new(uint64), new(time.Duration)}
	for text, want := range map[string]string{
		"10": "10", "10/20s": "10/20s", "600 / h": "600/1h0m0s", "5/day": "5/24h0m0s", "9/2 days": "9/48h0m0s",
	} {
		require.NoError(t, f.Set(text))
		require.Equal(t, want, f.String())
	}
	for _, text := range []string{"", "-1", "1.5/h", "10/", "10/20", "10/0s", "10/-1s", "10/epoch", "/h"} {
		require.Error(t, f.Set(text), text)
	}
}
