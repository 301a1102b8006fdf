// SPDX-License-Identifier: Apache-2.0

package test

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/internal/consensus/mutation"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// Each field of each message type of the main protocols gets changed, and the original never is.
func TestEveryFieldIsMutated(t *testing.T) {
	keys := auth.NewModelled(1, 1).Keys(0)
	accomplices := &mutation.Accomplices{
		Nodes: protocols.Group{0}, Auth: func(_ protocols.NodeID, path string) protocols.Auth { return auth.New(keys, path, nil) },
	}
	for _, name := range []string{"quorum", "chain", "rbft", "xpaxos", "pbft"} {
		e, err := catalog.Protocols().Lookup(name)
		require.NoError(t, err)
		table := e.Messages()
		mutator := mutation.New(table, protocols.Replicas(4), accomplices)
		for _, mt := range table.Types() {
			if mt.Record {
				continue
			}
			m := mt.New()
			fillRandomly(reflect.ValueOf(m).Elem(), rand.New(rand.NewPCG(1, uint64(mt.Tag))))
			m = mutation.Copy(mt, m)
			pristine := mutation.Copy(mt, m)
			fields := reflect.ValueOf(pristine).Elem()
			unchanged := make(map[string]bool)
			for f := range fields.Type().Fields() {
				if f.IsExported() && f.Tag.Get("msg") != "-" {
					unchanged[f.Name] = true
				}
			}
			for seed := uint64(0); seed < 500 && len(unchanged) > 0; seed++ {
				mutant := mutator.Mutate(mutation.Original{Message: m, To: protocols.Group{1}, Hasher: keys}, mutation.Any, seed)
				for field := range unchanged {
					if mutant != nil && !reflect.DeepEqual(reflect.ValueOf(mutant).Elem().FieldByName(field).Interface(), fields.FieldByName(field).Interface()) {
						delete(unchanged, field)
					}
				}
			}
			require.Empty(t, unchanged, "%s: %s", name, mt.Name)
			require.Equal(t, pristine, mutation.Copy(mt, m), "%s: %s", name, mt.Name)
		}
	}
}
