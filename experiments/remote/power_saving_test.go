// SPDX-License-Identifier: Apache-2.0

//go:build linux

package remote

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/measure/survey"
)

func TestMachineCheckWarnsOfPowerSaving(t *testing.T) {
	dir := t.TempDir()
	for name, state := range map[string]string{"wlan0": "up", "wlan1": "up", "wlan2": "down"} {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, name, "phy80211"), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name, "operstate"), []byte(state+"\n"), 0o644))
	}
	for name, script := range map[string]string{
		"iw": `[ "$2" = wlan1 ] && echo "Power save: off" || echo "Power save: on"`,
		"id": "echo 1000", "sudo": "exit 1", "systemctl": "exit 1",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script), 0o755))
	}
	mockSSH(t, `exec sh -c "$(printf %s "$3" | sed 's#/sys/class/net#`+dir+`#g')"`)
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	all, err := machinesByDestination(&Options{Machines: []string{"pi1"}})
	require.NoError(t, err)
	all[0].Found, err = all[0].inspectServices(t.Context())
	require.NoError(t, err)
	require.Contains(t, all[0].Found.warnings(""), survey.PowerSavingWarning([]string{"wlan0"}))
	require.Regexp(t, "raspi-config", all[0].Found.rootProblem())
	require.Equal(t, []string{survey.PowerSavingWarning([]string{"pi1 (wlan0)"})}, (&Bench{machines: all}).Warnings())
}

func TestKeepalivesLeaveTimeForIdlePings(t *testing.T) {
	require.Greater(t, (benchKeepaliveSeconds-1)*time.Second, survey.MaxIdle) // ssh counts whole seconds
}
