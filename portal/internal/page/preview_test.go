// SPDX-License-Identifier: Apache-2.0

package page

import (
	"fmt"
	"math"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestDevicePageShowsFreeMeans(t *testing.T) {
	f := newFixture(t)
	f.populate()
	for want, values := range map[string][]float64{
		"No mean has arrived":        nil,
		"<b>1,998 ":                  {1997.6},
		`points="0,16 120,16"`:       {2, 2},
		`points="0,30 60,16 120,2"`:  {-math.MaxFloat64, 0, math.MaxFloat64},
		`data-series="0,1.5 60,-2 "`: {1.5, -2},
	} {
		f.Handler.(*server).options.Means = func(market.ID) (means []feed.Mean) {
			for i, v := range values {
				means = append(means, feed.Mean{Time: int64(60 * i), Value: v})
			}
			return means
		}
		page := f.get(http.StatusOK, fmt.Sprintf("/devices/%x", f.devices[0]))
		require.Contains(t, page, want)
		require.Contains(t, page, feed.Topic(f.devices[0], feed.Minute))
	}
}
