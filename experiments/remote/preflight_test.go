// SPDX-License-Identifier: Apache-2.0

//go:build linux

package remote

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
)

func TestStaleDirectoryIsDetectedFromInstalledFiles(t *testing.T) {
	c := newMarketplace(t)
	old := string(mustReadFile(t, c.AuthorityFile()))
	certificates, err := c.Certificates(t.Context(), time.Now().Add(time.Hour), deploy.Lifetimes{})
	require.NoError(t, err)
	_, err = certificates.AddAuthority()
	require.NoError(t, err)
	both := string(mustReadFile(t, c.AuthorityFile()))
	next := strings.TrimPrefix(both, old)
	for _, tc := range []struct {
		name, own string
		found     Found
		want      string
	}{
		{"empty machine", old, Found{}, "^$"},
		{"adding a CA", both, Found{authoritiesPEM: old}, "^$"},
		{"retiring a CA", next, Found{authoritiesPEM: both}, "^$"},
		{"machine missed both steps", next, Found{authoritiesPEM: old}, "^$"},
		{"directory missed the new CA", old, Found{authoritiesPEM: both}, "CA has been replaced"},
		{"directory missed the retirement", both, Found{authoritiesPEM: next}, "CA has been replaced"},
		{"directory missed both steps", old, Found{authoritiesPEM: next}, "CA has been replaced"},
		{"directory missed an epoch", old, Found{epochsFileBytes: 900}, "later epoch"},
		{"directory missed a move", old, Found{addressesRevision: 1}, "members have moved"},
	} {
		require.NoError(t, os.WriteFile(c.AuthorityFile(), []byte(tc.own), 0o644))
		require.Regexp(t, tc.want, strings.Join(tc.found.staleDirectoryProblem(c.Cluster), ""), tc.name)
	}
}

func TestFoundWarnsOfRaspberryPiDefaults(t *testing.T) {
	warnings := func(lines, mac string) []string {
		f, err := parseInspection("os Linux\nroot yes\n"+lines, time.Time{}, time.Time{})
		require.NoError(t, err)
		return f.warnings(mac)
	}
	const pi4 = "features fp asimd evtstrm crc32 cpuid\ncontrollers cpuset cpu io pids\n"
	list := warnings(pi4, "aes-cmac")
	require.Len(t, list, 2)
	require.Contains(t, list[0], "cgroup_enable=memory")
	require.Contains(t, list[1], "hmac-sha256")
	require.Equal(t, list[:1], warnings(pi4, "hmac-sha256"))
	require.Empty(t, warnings("features fp aes\ncontrollers cpu memory\n", "aes-cmac"))
	require.Empty(t, warnings("features \ncontrollers \n", "aes-cmac"))
}
