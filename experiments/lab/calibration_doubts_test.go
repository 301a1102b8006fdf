// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/netsim/profile"
)

func TestDoubtfulCalibrationMarksAllOutputOfASweep(t *testing.T) {
	t.Chdir(t.TempDir())
	board, err := profile.Load("pi4")
	require.NoError(t, err)
	for name, text := range map[string]string{
		profileFile: string(board.Encode()), topologyFile: "",
		"s.yaml": "{suite: s, base: {protocol: chain, costs: profile.yaml, window: {measure: 300ms}}, " +
			"matrix: {clients: [2]}, figures: [{kind: tput-latency}]}",
	} {
		require.NoError(t, os.WriteFile(name, []byte(text), 0o644))
	}
	require.NoError(t, markThrottled(IO{Err: io.Discard}, ".", []result.Machine{{Throttled: new(true)}}))
	const warning = "(?i)doubtful calibration: a machine was throttled"
	for _, resumed := range []bool{false, true} {
		var stdout, stderr strings.Builder
		o := SweepOptions{Suite: "s.yaml", Results: "results", NoFigures: !resumed}
		require.NoError(t, Sweep(t.Context(), IO{Out: &stdout, Err: &stderr}, o))
		require.Regexp(t, warning, stdout.String())
		require.Regexp(t, warning, stderr.String())
	}
	for _, pattern := range []string{"cells/*/summary.json", "report.html", "*/tput-latency*.txt"} {
		paths, _ := filepath.Glob(filepath.Join("results", "s", pattern))
		require.NotEmpty(t, paths, pattern)
		text, err := os.ReadFile(paths[0])
		require.NoError(t, err)
		require.Regexp(t, warning, string(text), pattern)
	}
}
