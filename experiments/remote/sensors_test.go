// SPDX-License-Identifier: Apache-2.0

//go:build linux

package remote

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
)

func TestObserveMarksThrottledRuns(t *testing.T) {
	mockSSH(t, `exec sh -c "$(printf %s "$3" | sed 's/set --/& "$BOARD"/')"`)
	const (
		firmware = "sys/devices/platform/soc/soc:firmware/get_throttled"
		events   = "sys/devices/system/cpu/cpu0/thermal_throttle/core_throttle_count"
		cooling  = "sys/class/thermal/cooling_device0/"
		voltage  = "sys/class/hwmon/hwmon1/"
		dip      = "[   12.500000] hwmon hwmon1: Undervoltage detected!"
		zone     = "sys/class/thermal/thermal_zone0/temp"
	)
	bin := t.TempDir()
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	require.NoError(t, os.WriteFile(filepath.Join(bin, "dmesg"), []byte("#!/bin/sh\ncat \"$BOARD/log\" || :\n"), 0o755))
	b := &Bench{machines: []*machine{{
		sshClient: sshClient{destination: "pi@board"},
		Machine:   Machine{Found: new(Found)},
	}}}
	for _, tc := range []struct {
		file, before, after string
		throttled           bool
	}{
		{firmware, "e0000", "e0000", false},
		{firmware, "0", "e0000", true},
		{firmware, "50005", "50000", true},
		{voltage + "in0_lcrit_alarm", "0", "1", true},
		{"log", "", dip, true},
		{"log", dip, dip, false},
		{"log", dip, "[   80.100000] Under-voltage detected! (0x00050005)", true},
		{events, "7", "7", false},
		{events, "7", "8", true},
		{cooling + "cur_state", "0", "1", true},
	} {
		root := t.TempDir()
		t.Setenv("BOARD", root)
		write := func(name, text string) {
			require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(root, name)), 0o755))
			require.NoError(t, os.WriteFile(filepath.Join(root, name), []byte(text+"\n"), 0o644))
		}
		write("proc/device-tree/model", "Pi 4\x00")
		write(cooling+"type", "cpufreq-cpu0")
		write(voltage+"name", "rpi_volt")
		write(zone, "50000")
		write(tc.file, tc.before)
		out, err := b.Observe(t.Context(), 1, func() (*result.Outcome, error) {
			write(zone, "81000")
			write(tc.file, tc.after)
			return &result.Outcome{Result: new(result.Result)}, nil
		})
		require.NoError(t, err)
		hottest := int64(81000)
		want := result.Machine{Host: "board", Model: "Pi 4", MaxMillicelsius: &hottest, Throttled: &tc.throttled}
		require.Equal(t, []result.Machine{want}, out.Machines, tc)
		require.Equal(t, tc.throttled, len(out.Result.Warnings) > 0, tc)
	}

	mockSSH(t, "exit 255")
	out, err := b.Observe(t.Context(), 1, func() (*result.Outcome, error) { return nil, io.EOF })
	require.ErrorIs(t, err, io.EOF)
	require.Equal(t, []result.Machine{{Host: "board"}}, out.Machines)
}
