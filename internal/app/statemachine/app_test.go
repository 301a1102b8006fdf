// SPDX-License-Identifier: Apache-2.0

package statemachine

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestGeneratorCopiesAndBoundsOperations(t *testing.T) {
	buffer := make([]byte, protocols.MaxOperation)
	g := generator{generate: func(*rand.Rand) []byte { return buffer }}
	_, op, _ := g.Next(0, 0)
	buffer[0] = 1
	require.Zero(t, op[0])

	buffer = append(buffer, 0)
	require.PanicsWithError(t, "the load generator returned an operation of 1048577 bytes; the limit is 1048576",
		func() { g.Next(0, 0) })
}
