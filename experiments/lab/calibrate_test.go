// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/base/disk"
)

func TestCalibrateAvoidsRAMDisks(t *testing.T) {
	const ram = "/dev/shm"
	if !disk.InMemory(ram) {
		t.Skip(ram + " is not a RAM disk")
	}
	w, _ := newCapturingIO()
	err := Calibrate(w, CalibrateOptions{Dir: ram})
	require.ErrorContains(t, err, "RAM disk")
	require.Equal(t, exit.Usage, exit.Code(err))

	dir, err := (&CalibrateOptions{Dir: ram, Force: true}).chooseSyncDir(w)
	require.NoError(t, err)
	require.Equal(t, ram, dir)

	t.Setenv("TMPDIR", ram)
	dir, err = new(CalibrateOptions).chooseSyncDir(w)
	require.False(t, disk.InMemory(dir))
	if !disk.InMemory("/var/tmp") && canCreateIn("/var/tmp") {
		require.NoError(t, err)
	}
}

func TestCalibrateCreatesOutputDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	w, _ := newCapturingIO()
	// The missing directory ends the calibration before it measures.
	err := Calibrate(w, CalibrateOptions{Dir: "missing", Out: filepath.Join("profiles", "pi4.yaml")})
	require.ErrorContains(t, err, "missing")
	require.DirExists(t, "profiles")
}
