// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/harness/hostilehttp"
)

func TestReplicaCannotBlockTheStatusWithAProtocolSwitch(t *testing.T) {
	_, err := fetchAt(t.Context(), new(node.Node), hostilehttp.SwitchingServer(t).Host, "/", 1)
	require.ErrorContains(t, err, "101")
}
