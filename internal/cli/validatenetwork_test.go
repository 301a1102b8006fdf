// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func TestValidateNetwork(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, reference := range map[string]string{"close.csv": "50", "far.csv": "100", "bad.csv": "fast"} {
		text := "link,rtt_ms,rate_kbit,pattern,size,reference\nprivate,20,1000000,pair,100," + reference + "\n"
		require.NoError(t, os.WriteFile(name, []byte(text), 0o644))
	}
	for _, c := range []struct {
		flags          string
		code           int
		stdout, stderr string
	}{
		{"--network --reference close.csv -q", exit.OK, "The targets are met.", ""},
		{"--network --reference far.csv --json", exit.Liveness, `"error_permille":-500`, "misses its targets"},
		{"--network --reference bad.csv", exit.Usage, "", "bad.csv:2: reference"},
		{"--network --reference absent.csv", exit.Usage, "", "absent.csv"},
		{"--network --n 4 --floor", exit.Usage, "", "remove --floor, --n"},
		{"--reference close.csv", exit.Usage, "", "add --network"},
	} {
		var stdout, stderr bytes.Buffer
		require.Equal(t, c.code, execute(&command.Env{Out: &stdout, Err: &stderr}, strings.Fields("validate "+c.flags)), c.flags)
		require.Contains(t, stdout.String(), c.stdout)
		require.Contains(t, stderr.String(), c.stderr)
	}
}
