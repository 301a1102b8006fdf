// SPDX-License-Identifier: Apache-2.0

package survey

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/measure/hostprobe"
	"github.com/edgebft/edgebft/netsim/profile"
)

func TestProfileCombinesTheSlowestParts(t *testing.T) {
	const fastDisk, slowDisk = int64(1e9), int64(9e9)
	machine := func(name string, fsync int64) Machine {
		p, err := profile.Load(name)
		require.NoError(t, err)
		p.Fsync = fsync
		return Machine{Name: name, Kernel: name, Do: func(context.Context, hostprobe.Request) (hostprobe.Reply, error) {
			return hostprobe.Reply{Profile: p.Encode()}, nil
		}}
	}
	container := Machine{Name: "container", Kernel: "pi5"} // it has no probe, and must not be asked
	machines := []Machine{machine("pi5", slowDisk), machine("pi4", fastDisk), container}
	boards, err := MeasureCosts(t.Context(), machines, 3)
	require.NoError(t, err)
	p, warnings := Slowest(boards, "boards")
	require.Equal(t, boards[1].Profile.Ops, p.Ops)
	require.Equal(t, slowDisk, p.Fsync)
	require.Regexp(t, "CPU of pi4.*disk of pi5.*share a kernel", strings.Join(warnings, " "))
	_, warnings = Slowest(boards[:1], "boards")
	require.Empty(t, warnings)
}
