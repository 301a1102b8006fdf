// SPDX-License-Identifier: Apache-2.0

package hostile

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/forge"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// compareFields records in changed, for the path of each exported field of a, whether b has ever differed in it.
func compareFields(changed map[string]bool, path string, a, b reflect.Value) {
	switch a.Kind() {
	case reflect.Pointer:
		compareFields(changed, path, a.Elem(), b.Elem())
	case reflect.Struct:
		for i := range a.NumField() {
			if field := a.Type().Field(i); field.IsExported() {
				compareFields(changed, path+"."+field.Name, a.Field(i), b.Field(i))
			}
		}
	case reflect.Slice:
		changed[path+" length"] = changed[path+" length"] || a.Len() != b.Len()
		if a.Len() > 0 && a.Len() == b.Len() {
			compareFields(changed, path+"[last]", a.Index(a.Len()-1), b.Index(a.Len()-1))
		}
	default:
		changed[path] = changed[path] || !a.Equal(b)
	}
}

func TestMutationReachesEveryFieldAndKeepsTheOriginal(t *testing.T) {
	keys := forge.Keys(auth.NewFederated(1, 1).Keys)
	record := forge.PublicKeys(func(id protocols.NodeID) protocols.Digest { return protocols.Digest{byte(id)} }).Record(1, 1, 0)
	record.Settings, record.Administrators = []epoch.Setting{{Name: "name"}}, []protocols.Digest{{1}}
	header, link := federation.Header{Validators: federation.Validators{Record: record}}, keys.Link(record.Members, record)
	d := forge.Delivery(header, new(federation.Peer), 0, federation.Packet{Amount: 1}, federation.Packet{Amount: 2})
	d.SenderProof.Siblings, d.LastProof.Siblings = []federation.Hash{{1}}, []federation.Hash{{2}}
	keys.Sign(d)
	for _, o := range []federation.Operation{d, &federation.Update{Header: header, Links: []epoch.Link{link, link, link}}} {
		m, changed := mutator{rand: rand.New(rand.NewPCG(1, 2))}, make(map[string]bool)
		original, encoded := reflect.ValueOf(o).Elem(), o.Encode()
		m.observe(original)
		for range 40_000 {
			mutant := reflect.New(original.Type()).Elem()
			mutant.Set(original)
			m.mutate(mutant)
			compareFields(changed, "", original, mutant)
		}
		require.Equal(t, encoded, o.Encode())
		for path, reached := range changed {
			require.True(t, reached, "%T%s", o, path)
		}
	}
}
