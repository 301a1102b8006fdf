// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/measure/hostprobe"
	"github.com/edgebft/edgebft/internal/measure/survey"
)

func TestCalibrateMachinesRejectsBadOptions(t *testing.T) {
	used := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(used, topologyFile), nil, 0o600))
	for want, o := range map[string]CalibrateOptions{
		"will not be overwritten": {Out: used},
		"--dir applies only":      {Dir: used},
		"at least 3 rounds":       {Rounds: 1},
		"cannot be called":        {Name: "My Boards"},
		"needs 2 to 63 machines":  {},
	} {
		err := CalibrateMachines(t.Context(), IO{}, o, MachineOptions{})
		require.ErrorContains(t, err, want)
		require.Equal(t, exit.Usage, exit.Code(err))
	}
}

func TestCalibrateMachinesRefusesARAMDisk(t *testing.T) {
	var machines []survey.Machine
	for _, name := range []string{"pi1", "pi2"} {
		do := func(context.Context, hostprobe.Request) (hostprobe.Reply, error) {
			return hostprobe.Reply{RAMDisk: name == "pi2"}, nil
		}
		machines = append(machines, survey.Machine{Name: name, Dir: "/var/tmp/run", Do: do})
	}
	o := CalibrateOptions{Out: filepath.Join(t.TempDir(), "boards")}
	_, err := o.measureMachines(t.Context(), IO{}, machines)
	require.ErrorContains(t, err, "/var/tmp on pi2 is a RAM disk")
	require.NoDirExists(t, o.Out)

	o.Force = true
	warned, err := o.checkDisks(t.Context(), machines)
	require.NoError(t, err)
	require.Len(t, warned, 1)
}
