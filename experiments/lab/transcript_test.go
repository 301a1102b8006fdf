// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

func TestTraceShowsAFindingInTimeOrder(t *testing.T) {
	for _, strategy := range []string{"pctcp", "forgery", "rounds"} {
		var shown, text strings.Builder
		o := CheckOptions{Protocol: "pbft-hasty", Strategies: []string{strategy}, First: 1, Seeds: 50, Jobs: 1}
		finding := Check(t.Context(), IO{Out: io.Discard, Err: io.Discard}, o)
		require.ErrorContains(t, finding, "trace: edgebft trace --check --around violation")
		_, err := fmt.Sscanf(finding.Error(), "seed %d", &o.First)
		require.NoError(t, err)
		o.Show, o.Seeds = true, 1
		require.NoError(t, Check(t.Context(), IO{Out: &shown}, o))

		err = Trace(t.Context(), IO{Out: &text}, TraceOptions{Cells: []string{shown.String()}, Check: true, Around: "violation", Limit: 40})
		require.ErrorContains(t, finding, err.Error(), "the same violation at the same time")
		require.Contains(t, text.String(), "^^^ violation at ")
		var times []float64
		for line := range strings.Lines(text.String()) {
			if at, err := strconv.ParseFloat(strings.Fields(line)[0], 64); err == nil {
				times = append(times, at)
			}
		}
		require.Greater(t, len(times), 10)
		require.IsNonDecreasing(t, times)
	}
}

func TestTranscriptKeepsTheEarliestLines(t *testing.T) {
	text := transcript{maxLines: 2}
	for at := protocols.Time(5000); at > 0; at-- {
		text.Record(&netsim.Record{Kind: netsim.RecordSend, At: at, Step: uint64(at)})
		text.Record(&netsim.Record{Kind: netsim.RecordTimer, At: at, Step: uint64(at)})
	}
	require.Less(t, len(text.lines), 3000)
	var out strings.Builder
	text.print(&out, "")
	require.Regexp(t, `^ +0.000001 ms +0 +timer\n +0.000001 ms +0 +send\n... truncated`, out.String())
}
