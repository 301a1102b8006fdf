// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/test/cluster"
)

// A backup of the state can be taken under load, and a new cluster can start from it.
func TestNewClusterStartsFromBackupTakenUnderLoad(t *testing.T) {
	e := Protocol()
	w := cluster.New(t, cluster.Setup{Entry: e, Clients: 4, PerClient: 100, Keepers: protocols.Group{protocols.FirstAgent}})
	judge := auth.New(auth.NewModelled(cluster.ID, w.Seed+1).Keys(protocols.FirstClient), "", nil)
	options, err := protocols.ResolveOptions(e.Options, nil)
	require.NoError(t, err)
	copies := w.Copy(t, 30*time.Millisecond, 3, func(x *cluster.Copy) bool {
		_, err := smr.Revive(judge, &protocols.Config{NewApplication: w.App, Options: options}, e.Outstanding, x.State, x.Certificate.State)
		require.NoError(t, err)
		return true
	})
	w.Finish(t, time.Minute)
	w.Run(t, 10*time.Second)
	require.Len(t, *copies, 1)
	got := (*copies)[0]
	require.NoError(t, smr.VerifyCertificate(&got.Certificate, judge, smr.SignedAt(judge, ""), w.N, w.F))

	heir := cluster.New(t, cluster.Setup{Entry: e, Plan: append(make([]cluster.Shift, 4), cluster.Shift{Ops: 50}), Inherited: func() (protocols.State, protocols.Digest, error) {
		return got.State, got.Certificate.State, nil
	}})
	require.True(t, heir.Answered(t, time.Minute, 50))
}
