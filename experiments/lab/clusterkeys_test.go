// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
)

func TestRealProcessesRefuseBLSAtOnce(t *testing.T) {
	const cause = "real processes have no keys for BLS signatures"
	w, _ := capture()
	set, dir, file := []string{"protocol=kauri", "options.votes=bls"}, filepath.Join(t.TempDir(), "cluster"), filepath.Join(t.TempDir(), "simulated.yaml")
	require.NoError(t, os.WriteFile(file, []byte("{mode: sim, protocol: hotstuff, options: {votes: bls}}"), 0o644))
	for _, o := range []ClusterOptions{{Dir: dir, Set: set}, {Dir: dir, File: file}} {
		for _, err := range []error{ClusterInit(w, o), ClusterUp(t.Context(), w, o)} {
			require.ErrorContains(t, err, cause)
			require.Equal(t, exit.Usage, exit.Code(err))
			require.NoDirExists(t, dir)
		}
	}
	_, err := loadScenario(w.catalog(), file, nil)
	require.NoError(t, err)
	for _, mode := range []string{"mode=local", "mode=cluster"} {
		_, err = loadScenario(w.catalog(), file, []string{mode})
		require.ErrorContains(t, err, cause)
	}
}
