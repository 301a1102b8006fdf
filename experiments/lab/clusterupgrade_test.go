// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"os"
	"path/filepath"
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

func TestUpgradeDerivesTheForwarderFromTheModelOfRealHosts(t *testing.T) {
	file := filepath.Join(t.TempDir(), "site.yaml")
	require.NoError(t, os.WriteFile(file, []byte("{protocol: quorum, n: 16, topology: site-5ghz, options: {block: 1}}"), 0o644))
	o := ClusterOptions{Dir: t.TempDir(), File: file, Fsync: "never", Log: "info", ClusterVersion: 6}
	for i := range 16 {
		o.Hosts = append(o.Hosts, fmt.Sprint("127.0.0.", i+1))
	}
	w, out := newCapturingIO()
	require.NoError(t, ClusterInit(w, o))
	require.NoError(t, Upgrade(t.Context(), w, MemberOptions{Dir: o.Dir, DryRun: true}))
	require.Contains(t, out.String(), "enable the forwarder")
}

func TestClusterInitWarnsOfAForwarderThatItsVersionLacks(t *testing.T) {
	for set, want := range map[string]bool{
		"protocol=quorum options.forwarder_from=2":                  true,
		"protocol=quorum n=16 topology=site-2.4ghz options.block=1": false,
	} {
		w, _ := newCapturingIO()
		var warnings strings.Builder
		w.Err = &warnings
		o := ClusterOptions{Dir: t.TempDir(), Set: strings.Fields(set), Fsync: "never", Log: "info", ClusterVersion: 6}
		require.NoError(t, ClusterInit(w, o))
		require.Equal(t, want, strings.Contains(warnings.String(), "options.forwarder_from is ignored"), set)
	}
}

func TestClusterInitOmitsABundleIntervalThatItsVersionLacks(t *testing.T) {
	for version, isKept := range map[int]bool{6: false, 7: true} {
		w, _ := newCapturingIO()
		var warnings strings.Builder
		w.Err = &warnings
		set := []string{"protocol=chain", "options.bundle_interval=350ms"}
		o := ClusterOptions{Dir: t.TempDir(), Set: set, Fsync: "never", Log: "info", ClusterVersion: version}
		require.NoError(t, ClusterInit(w, o))
		stored, err := os.ReadFile(filepath.Join(o.Dir, "scenario.yaml"))
		require.NoError(t, err)
		require.Equal(t, isKept, strings.Contains(string(stored), "bundle_interval"))
		require.Equal(t, !isKept, strings.Contains(warnings.String(), "options.bundle_interval is ignored"))
	}
}
