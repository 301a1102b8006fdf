// SPDX-License-Identifier: Apache-2.0

package testenv

import (
	"testing"

	"github.com/stretchr/testify/require"
)

type skipRecorder struct {
	testing.TB
	skipped bool
}

func (r *skipRecorder) Skipf(string, ...any) { r.skipped = true }

func TestTiersSelectTests(t *testing.T) {
	for _, c := range []struct {
		name, all, long                  string
		runsSlow, runsCampaign, runsLong bool
	}{
		{"quick", "", "", raceEnabled(), false, false},
		{"switched off", "0", "0", raceEnabled(), false, false},
		{"all", "1", "", true, true, false},
		{"long", "", "1", true, true, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Setenv(allTestsEnvVar, c.all)
			t.Setenv(longTestsEnvVar, c.long)
			runs := func(guard func(testing.TB)) bool {
				r := &skipRecorder{TB: t}
				guard(r)
				return !r.skipped
			}
			require.Equal(t, c.runsSlow, runs(Slow))
			require.Equal(t, c.runsCampaign, runs(Campaign))
			require.Equal(t, c.runsLong, runs(Long))
		})
	}
}
