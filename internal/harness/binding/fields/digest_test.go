// SPDX-License-Identifier: Apache-2.0

package fields

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUnboundNamesOmittedAndTruncatedFields(t *testing.T) {
	type vote struct {
		View, Slot uint64
		Names      []string
		Final      bool
		Signature  []byte
	}
	digest := func(v *vote) string { return fmt.Sprint(uint32(v.View), v.Slot, v.Names[0], len(v.Names)) }
	require.Equal(t, []string{
		"0.Final (low bit)", "0.Names (high bit)", "0.Names (length)", "0.Names (low bit)",
		"0.Slot (needless exception)", "0.View (high bit)",
	}, Unbound(digest, "0.Signature", "0.Slot"))
}
