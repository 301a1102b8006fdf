// SPDX-License-Identifier: Apache-2.0

package test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/backup"
	"github.com/edgebft/edgebft/abstract/chain"
	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/test/cluster"
)

// Replicas must be able to order their BEGIN and END requests through every protocol that can run inside a Backup
// instance.
func TestAdaptiveBackupOverEveryProtocol(t *testing.T) {
	registry := catalog.Protocols()
	for _, name := range registry.Names() {
		inner, err := registry.Lookup(name)
		require.NoError(t, err)
		if backup.Fits(inner) != nil {
			continue
		}
		t.Run(name, func(t *testing.T) {
			var plan []cluster.Shift
			for i := range 40 {
				plan = append(plan, cluster.Shift{Begin: time.Duration(i+1) * time.Second / 2, Ops: 1})
			}
			e := abstract.Compose("composed", "", "", chain.Kind(0), backup.Over(*inner, backup.DefaultQuota))
			w := cluster.New(t, cluster.Setup{Entry: e, Plan: plan, Config: withCrash(time.Second, 10*time.Second, 0)})
			w.Run(t, 11*time.Second)
			require.Greater(t, len(w.Samples), 10)
			w.Finish(t, time.Minute)
			require.EqualValues(t, 3, w.Nodes[0][0].(*abstract.Replica).Number())
		})
	}
}
