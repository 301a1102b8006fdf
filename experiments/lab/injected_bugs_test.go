// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"encoding/json"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/explore"
)

// The search prints each injected bug with a replay command, and fails if a bug is not found.
func TestCheckFindsInjectedBugs(t *testing.T) {
	w, out := newCapturingIO()
	o := CheckOptions{Zoo: true, Mistakes: []string{"pbft-hasty", "etcd-raft-hasty"}, First: 1, Seeds: 500, Shrink: 20}
	require.NoError(t, Check(context.Background(), w, o))
	require.Regexp(t, `pbft-hasty +agreement +\d+ .* found by`, out.String())
	require.Regexp(t, `(?m)^median: \d+ schedules`, out.String())

	out.Reset()
	w.JSON = true
	require.NoError(t, Check(context.Background(), w, o))
	var caught []struct {
		explore.Catch
		Scenario json.RawMessage `json:"scenario"` // only scenario.Parse reads it
	}
	require.NoError(t, json.Unmarshal(out.Bytes(), &caught))
	require.Len(t, caught, 2)
	for _, c := range caught {
		require.Regexp(t, `^edgebft check --protocol `+regexp.QuoteMeta(c.Mistake)+` --first-seed \d+ --seeds 1$`, c.Replay)
		err := Check(context.Background(), w, CheckOptions{Protocol: c.Mistake, First: c.Seed, Seeds: 1})
		require.Contains(t, []int{exit.Safety, exit.Liveness}, exit.Code(err))
		require.ErrorContains(t, err, c.Detail)
		require.Error(t, Check(context.Background(), w, CheckOptions{Scenario: string(c.Scenario)}))
	}

	o.Seeds, o.Strategies = 1, []string{"delays"}
	require.Equal(t, exit.Liveness, exit.Code(Check(context.Background(), w, o)))
	o.Mistakes = []string{"pbft-hastly"}
	err := Check(context.Background(), w, o)
	require.Equal(t, exit.Usage, exit.Code(err))
	require.ErrorContains(t, err, "pbft-hasty")
}
