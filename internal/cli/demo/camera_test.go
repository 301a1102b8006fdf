// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"bytes"
	"image/png"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDemoDegradesOnlyTheFirstProviderAfterItsFirstEpoch(t *testing.T) {
	for service, want := range map[serviceState]int{
		{Active: 7}:                          resolution,
		{Active: 7, Epoch: 1}:                360,
		{Active: 8, Epoch: 1}:                resolution,
		{Active: 7, Epoch: 3, LastSwitch: 2}: resolution,
	} {
		var story cameraScenario
		story.latestService.Store(&service)
		frame, _, err := story.camera(7)(t.Context())
		require.NoError(t, err)
		size, err := png.DecodeConfig(bytes.NewReader(frame))
		require.NoError(t, err)
		require.Equal(t, want, size.Height, service)
	}
}
