// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestAdversaryShortensAListByOneElementUnlessItIsEmpty(t *testing.T) {
	for name, build := range map[string]func(int) protocols.WireMessage{
		"drop request": func(n int) protocols.WireMessage { return &Prepare{Requests: make([]protocols.Request, n)} },
		"drop one":     func(n int) protocols.WireMessage { return &VCFinal{Set: make([]ViewChange, n)} },
		"drop last":    func(n int) protocols.WireMessage { return &NewView{Chosen: make([]Chosen, n)} },
		"one less": func(n int) protocols.WireMessage {
			return &LazyCheckpoint{Proof{Signers: make(nodes, n), Signatures: make([][]byte, n)}}
		},
	} {
		edits := fixtureTable.Lookup(build(0).Tag()).Mutations
		edit := edits[slices.IndexFunc(edits, func(m protocols.Mutation) bool { return m.Name == name })]
		require.Equal(t, build(2), edit.Apply(build(3), nil), name)
		require.Equal(t, build(0), edit.Apply(build(0), nil), name)
	}
}
