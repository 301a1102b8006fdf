// SPDX-License-Identifier: Apache-2.0

package run

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
)

// Booleans in any letter case, in keys, options and overrides, give the same cell and the same stored scenario.
func TestBooleansIgnoreCase(t *testing.T) {
	resolve := func(no, yes string) *scenario.Scenario {
		text := "{protocol: pbft, options: {log: " + no + "}, wire: " + yes + "}"
		s, err := scenario.Parse("s.yaml", []byte(text), "options.ask_all="+no)
		require.NoError(t, err)
		require.NoError(t, s.Resolve(Catalog()))
		return s
	}
	want := resolve("false", "true")
	for _, s := range []*scenario.Scenario{resolve("FALSE", "TRUE"), resolve("False", "True"), resolve(`"FALSE"`, `"True"`)} {
		require.Equal(t, want.ID(), s.ID())
		require.Equal(t, want.Text(), s.Text())
		require.True(t, s.Volatile())
	}
}
