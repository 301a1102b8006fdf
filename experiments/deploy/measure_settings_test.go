// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/protocols"
)

// Results of crash-fault baselines list all settings, including defaults. Other protocols list none.
func TestSettingsOfBaselines(t *testing.T) {
	for name, want := range map[string][]string{
		"raft":      {"crash faults only", "window=77 batch_max=16 max_append_entries=1024 batch_apply=true commit_timeout=50ms"},
		"etcd-raft": {"crash faults only", "batch_max=64 batch_bytes=1048576B pipeline=8"},
		"pbft":      nil,
	} {
		e, err := catalog.Protocols().Lookup(name)
		require.NoError(t, err)
		set := map[string]int64{}
		if name == "raft" {
			set["window"] = 77
		}
		o, err := protocols.ResolveOptions(e.Options, set)
		require.NoError(t, err)
		got := describeBaselineSettings(e, o)
		require.Equal(t, want == nil, got == "")
		for _, part := range want {
			require.Contains(t, got, part)
		}
	}
}
