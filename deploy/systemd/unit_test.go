// SPDX-License-Identifier: Apache-2.0

package systemd

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMemoryLimitsFollowTheMachine(t *testing.T) {
	for _, unit := range [][]byte{Unit, FollowerUnit, PortalUnit, GatewayUnit} {
		require.Contains(t, string(unit), "\nMemoryMax=90%\n", "docs/operations/memory.md states this value")
	}
}
