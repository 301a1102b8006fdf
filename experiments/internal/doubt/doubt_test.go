// SPDX-License-Identifier: Apache-2.0

package doubt

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim/profile"
)

func TestForcedMeasurementStaysMarked(t *testing.T) {
	board, err := profile.Load("pi4")
	require.NoError(t, err)
	noisy := func(profile.Options) (*profile.Profile, error) { return board, new(profile.SpreadError) }
	_, err = Measure(noisy, profile.Options{})
	require.Error(t, err)
	p, err := Measure(noisy, profile.Options{Force: true})
	require.NoError(t, err)
	file := &scenario.File{Data: Mark(p.Encode(), `"b"`)}
	want := []string{`doubtful calibration: CPU times varied by more than 25 %; "b"` + recalibrationHint}
	require.Equal(t, want, Warnings(&scenario.Scenario{TopologyFile: file}))
	require.Equal(t, want, Warnings(&scenario.Scenario{TopologyFile: file, CostsFile: file}))
	require.Equal(t, board.Encode(), Mark(board.Encode()))
}
