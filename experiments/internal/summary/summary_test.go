// SPDX-License-Identifier: Apache-2.0

package summary

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRepeatedCaveatIsStatedOnce(t *testing.T) {
	const radios = "The channel model is not validated above 128 radios"
	for name, c := range map[string]struct{ findings, want [][]string }{
		"one occurrence": {[][]string{{"A leads. " + radios + "."}}, [][]string{{"A leads. " + radios + "."}}},
		"several cards": {
			[][]string{
				{"A leads. " + radios + ". It differs."}, {"B has 1.5 ms.", "C leads. " + radios + " (C). It differs."},
			},
			[][]string{
				{"A leads. Note 1: " + radios + ". It differs."}, {"B has 1.5 ms.", "C leads. See note 1 (C). It differs."},
			},
		},
		"equal findings": {[][]string{{radios + "."}, {radios + "."}}, [][]string{{radios + "."}, {radios + "."}}},
	} {
		numberRepeatedCaveats(c.findings...)
		require.Equal(t, c.want, c.findings, name)
	}
}
