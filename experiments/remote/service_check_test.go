// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSplitFlags(t *testing.T) {
	for env, want := range map[string][]string{
		"# FLAGS=--a\nFLAGS=\n":         nil,
		"FLAGS=--a\nFLAGS=--b \\\n c\n": {"--b", "c"},
		`FLAGS="--a 'b c'"`:             {"--a", "b c"},
		`FLAGS=--mqtt "" --name="a b"`:  {"--mqtt", "", "--name=a b"},
	} {
		require.Equal(t, want, splitFlags(env), env)
	}
}
