// SPDX-License-Identifier: Apache-2.0

package result

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSharesPreferTheMeasuredWindow(t *testing.T) {
	share := func(f Fixed) *Fixed { return &f }
	for name, c := range map[string]struct {
		result Result
		want   []InstanceShare
		backup Fixed
	}{
		"not a composition": {Result{Committed: 5}, nil, None},
		"nothing answered":  {Result{Instances: []Instance{{Kind: "quorum", Committed: 3}, {Kind: "backup"}}}, nil, None},
		"older result": {
			Result{Committed: 2, Instances: []Instance{{Kind: "quorum", Committed: 1}, {Kind: "backup", Committed: 3}}},
			[]InstanceShare{{"quorum", 250_000}, {"backup", 750_000}},
			750_000,
		},
		"backup served only the warm-up": {
			Result{Committed: 2, Instances: []Instance{{Kind: "chain", Committed: 2, Share: share(1e6)}, {Kind: "backup", Committed: 9}}},
			[]InstanceShare{{"chain", 1e6}, {"backup", 0}},
			0,
		},
	} {
		require.Equal(t, c.want, c.result.Shares(), name)
		require.Equal(t, c.backup, c.result.Share(BackupKind), name)
	}
}
