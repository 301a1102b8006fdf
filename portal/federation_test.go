// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestScenarioClusterCannotFederate(t *testing.T) {
	p := &process{directory: directory{cluster: new(node.Cluster)}} // without a genesis file
	require.ErrorContains(t, p.canFederate(), "--genesis")
}

func TestIdentityRequiresTheCurrentBlockLengthToBeOne(t *testing.T) {
	testenv.Campaign(t)
	skipIfShort(t)
	w := newTestMarket(t, nil)
	g := w.startPortal(0)
	setOption := func(option string) {
		plan, _, err := w.Step(nil, nil, -1)
		require.NoError(t, err)
		plan.Settings, err = cluster.OptionSettings(w.Cluster.Cluster, []string{option})
		require.NoError(t, err)
		w.reconfigure(plan)
	}
	setOption("options.block=3")
	g.awaitResponse("/v1/federation/identity", http.StatusConflict, "the block length is 3")
	setOption("options.block=1")
	g.awaitResponse("/v1/federation/identity", http.StatusOK, "founding")
}
