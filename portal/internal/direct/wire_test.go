// SPDX-License-Identifier: Apache-2.0

package direct

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/workloads/market"
)

// FuzzHexFields checks that a promise and an ID have only one encoding, apart from the case of its digits.
func FuzzHexFields(f *testing.F) {
	f.Add(FormatPromise(market.Promise{Channel: market.ID{1}, Cum: 2}))
	f.Add(strings.Repeat("aB", len(ID{})))
	f.Fuzz(func(t *testing.T, text string) {
		if p, err := ParsePromise(text); err == nil {
			require.Equal(t, strings.ToLower(text), FormatPromise(p))
		}
		var id ID
		if id.UnmarshalText([]byte(text)) == nil {
			again, _ := id.MarshalText()
			require.Equal(t, strings.ToLower(text), string(again))
		}
	})
}
