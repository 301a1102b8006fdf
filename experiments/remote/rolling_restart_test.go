// SPDX-License-Identifier: Apache-2.0

//go:build linux

package remote

import (
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/run"
)

// mockRollout returns four replicas that tolerate one fault. All scripts fail on the machine named "failing".
func mockRollout(t *testing.T) *rollout {
	mockSSH(t, `[ "$2" != failing ]`)
	var hosts []*testMachine
	for i := range 4 {
		hosts = append(hosts, &testMachine{name: fmt.Sprint("m", i), address: fmt.Sprint("127.0.0.", i+2)})
	}
	dir, o, _ := newRemoteCluster(t, hosts, "", "f=1")
	c, err := deploy.Open(dir, run.Catalog())
	require.NoError(t, err)
	all, err := replicaMachines(c.Cluster, &o)
	require.NoError(t, err)
	for _, m := range all {
		m.Found = new(Found)
	}
	return &rollout{c.Cluster, all, &o}
}

func TestRestartNeedsASpareReplicaWhileAQuorumServes(t *testing.T) {
	r, ctx := mockRollout(t), t.Context()
	r.machines[0].ready, r.machines[1].ready = true, true
	require.False(t, r.mayBeServing(ctx))
	without := &rollout{r.c, r.machines[:3], r.o}
	require.True(t, without.mayBeServing(ctx), "the excluded member may complete the quorum")
	require.ErrorIs(t, without.awaitQuorumWithout(ctx, r.machines[0]), errNoSpareReplica)

	r.machines[2].Found.Active = true
	require.True(t, r.mayBeServing(ctx), "the third replica becomes ready")
	require.NoError(t, r.awaitQuorumWithout(ctx, r.machines[0]))
	r.machines[3].destination = "failing"
	require.ErrorContains(t, r.awaitQuorumWithout(ctx, r.machines[0]), "replica 3 has not caught up")
	require.NoError(t, r.awaitQuorumWithout(ctx, r.machines[3]))
}

func TestBlankMemberNeverStartsAsFresh(t *testing.T) {
	r := mockRollout(t)
	require.NoError(t, dropStaleFirstStartMarkers(r.c, r.machines))
	require.True(t, hasFirstStartMarker(r.c, 2))
	r.machines[0].hasRun = true
	require.NoError(t, dropStaleFirstStartMarkers(r.c, r.machines))
	require.False(t, hasFirstStartMarker(r.c, 2))

	require.NoError(t, os.Remove(r.c.Path("replica-2/"+node.SeedFile)))
	files, err := r.machines[2].replicaFiles(r.c)
	require.NoError(t, err)
	require.Regexp(t, `is blank.*member replace \S+ 2 --machines m2`, r.machines[2].checkCredentials(r.c, files, nil, r.o))
}
