// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
)

func TestAClusterWithBLSTakesNoNewKeys(t *testing.T) {
	w, _ := newCapturingIO()
	dir := filepath.Join(t.TempDir(), "cluster")
	require.NoError(t, ClusterInit(w, ClusterOptions{Dir: dir, Set: []string{"protocol=kauri", "options.votes=bls"}}))
	for _, err := range []error{
		KeyRotate(t.Context(), w, MemberOptions{Dir: dir}),
		MemberChange(t.Context(), w, MemberOptions{Dir: dir, Count: 1, F: -1}),
	} {
		require.ErrorContains(t, err, "keeps its initial keys")
		require.Equal(t, exit.Usage, exit.Code(err))
	}
	require.NoDirExists(t, filepath.Join(dir, "replica-4"))
}
