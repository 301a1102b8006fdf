// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCompositionMeetsRequirementsOfItsInnerProtocol(t *testing.T) {
	for _, c := range []struct{ innerReplicas, innerQuorum, replicas, quorum int }{{3, 2, 4, 3}, {6, 5, 6, 5}} {
		kinds := stubKinds(nil)
		kinds[2].Inner.Replicas = func(int) int { return c.innerReplicas }
		kinds[2].Inner.Quorum = func(int, int) int { return c.innerQuorum }
		e := Compose("stubs", "", "", kinds...)
		require.Equal(t, c.replicas, e.Replicas(1))
		require.Equal(t, c.quorum, e.QuorumSize(c.replicas, 1))
	}
}

func TestCheckRequiresBackupForSeveralKinds(t *testing.T) {
	kinds := stubKinds(nil)
	require.NoError(t, Check(kinds[:1]))
	require.ErrorContains(t, Check(kinds[:2]), "add a backup")
	require.NoError(t, Check(kinds))
}
