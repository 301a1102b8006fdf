// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// Given only the public keys, membership and seeds, the command accepts valid evidence and rejects every single-bit
// change to it.
func TestEvidence(t *testing.T) {
	const from = "../../experiments/evidence/testdata"
	cmd := testenv.Command(t, binary(t), "evidence", "--json", from)
	out, err := cmd.Output()
	require.NoError(t, err)
	type check struct {
		Proved  bool
		Offence string
	}
	var proved []check
	require.NoError(t, json.Unmarshal(out, &proved))
	require.Equal(t, []check{{true, "unbalanced"}, {true, "refusal"}, {true, "bad-serve"}, {true, "unresponsive"}}, proved)

	dir := t.TempDir()
	data, err := os.ReadFile(filepath.Join(from, "9-unresponsive-2.verdict"))
	require.NoError(t, err)
	for bit := range 8 * len(data) {
		data[bit/8] ^= 1 << (bit % 8)
		require.NoError(t, os.WriteFile(filepath.Join(dir, fmt.Sprintf("%d.verdict", bit)), data, 0o644))
		data[bit/8] ^= 1 << (bit % 8)
	}
	cmd = testenv.Command(t, binary(t), "evidence", "--json", "--group", filepath.Join(from, "group.yaml"), dir)
	out, err = cmd.Output()
	require.Error(t, err)
	require.Equal(t, exit.Usage, cmd.ProcessState.ExitCode())
	var changed []check
	require.NoError(t, json.Unmarshal(out, &changed))
	require.Len(t, changed, 8*len(data))
	for i := range changed {
		require.False(t, changed[i].Proved, "%d", i)
	}
}
