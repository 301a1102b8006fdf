// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUpgradeEnablesTheForwarderThatANewClusterDerives(t *testing.T) {
	for set, want := range map[string]bool{
		"protocol=quorum n=16 topology=site-2.4ghz options.block=1": true,
		"protocol=quorum n=13 topology=site-2.4ghz options.block=1": false,
		"protocol=quorum n=16 topology=site-2.4ghz options.block=0": false,
		"protocol=quorum n=16 options.block=1":                      false,
		"protocol=rbft n=16 topology=site-2.4ghz options.block=1":   false,
	} {
		w, out := newCapturingIO()
		o := ClusterOptions{Dir: t.TempDir(), Set: strings.Fields(set), Fsync: "never", Log: "info", ClusterVersion: 6}
		require.NoError(t, ClusterInit(w, o), set)
		out.Reset()
		require.NoError(t, Upgrade(t.Context(), w, MemberOptions{Dir: o.Dir, DryRun: true}), set)
		require.Equal(t, want, strings.Contains(out.String(), "enable the forwarder"), "%s: %s", set, out)
	}
}
