// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"bytes"
	"image"
	"image/jpeg"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/workloads/market"
)

func testFrame(t *testing.T, lines uint16) []byte {
	img, _, err := SimulatedCamera(lines)(t.Context())
	require.NoError(t, err)
	return img
}

func TestInspectFrame(t *testing.T) {
	good := testFrame(t, 240)
	var narrow bytes.Buffer
	require.NoError(t, jpeg.Encode(&narrow, image.NewGray(image.Rect(0, 0, 16, 240)), nil))
	for name, c := range map[string]struct {
		frame *receivedFrame
		want  Findings
	}{
		"at the limits": {&receivedFrame{good, 1000, 1100}, Findings{Good: 1, DelayMS: 100}},
		"late":          {&receivedFrame{good, 1000, 1101}, Findings{Late: 1}},
		"postdated":     {&receivedFrame{good, 2000, 1000}, Findings{Late: 1}},
		"small":         {&receivedFrame{image: testFrame(t, 239)}, Findings{LowResolution: 1}},
		"narrow":        {&receivedFrame{image: narrow.Bytes()}, Findings{LowResolution: 1}},
		"truncated":     {&receivedFrame{image: good[:len(good)/2]}, Findings{Missing: 1}},
		"absent":        {nil, Findings{Missing: 1}},
	} {
		require.Equal(t, c.want, inspectFrame(c.frame, 240, 100), name)
	}
}

func TestFrameAssembler(t *testing.T) {
	img := bytes.Repeat([]byte("abc"), framePartSize-1)
	parts := frameParts(img, 7)
	for name, c := range map[string]struct {
		parts [][]byte
		want  receivedFrame
	}{
		"complete":     {parts, receivedFrame{img, 7, 2}},
		"frozen":       {slices.Concat(parts, frameParts(img, 8)), receivedFrame{img, 7, 2}},
		"after a loss": {slices.Concat(parts[:2], parts), receivedFrame{img, 7, 4}},
		"incomplete":   {[][]byte{parts[0], parts[2], nil, []byte("21.5")}, receivedFrame{}},
	} {
		var a frameAssembler
		for i, part := range c.parts {
			a.add(part, uint64(i))
		}
		require.Equal(t, c.want, a.latest, name)
	}
}

func TestCheckCameraMeasuresANewFrameOfTheFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "frame.png")
	p := Provider{Resolution: 360, Camera: FileCamera(path)}
	require.ErrorIs(t, p.CheckCamera(t.Context()), os.ErrNotExist)
	require.NoError(t, os.WriteFile(path, testFrame(t, 240), 0o600))
	result := make(chan error, 1)
	go func() { result <- p.CheckCamera(t.Context()) }()
	testenv.Eventually(t, "the camera returns a frame", func() bool {
		require.NoError(t, os.Chtimes(path, time.Now(), time.Now()))
		return len(result) > 0
	})
	require.ErrorContains(t, <-result, "240p, not 360p")
}

func TestServiceRejectsUnverifiableRequirements(t *testing.T) {
	for want, s := range map[string]Service{
		"add --resolution": {Delay: time.Second},
		"valid resolution": {Resolution: 721, Epoch: time.Hour},
		"invalid delay":    {Resolution: 720, Delay: time.Hour},
		"invalid interval": {Resolution: 720, Interval: time.Millisecond},
		"too short":        {Resolution: 720, Epoch: time.Minute, Interval: time.Minute},
		"omit --auditor":   {Resolution: 720, Epoch: time.Hour, Mechanism: market.Voting, Auditor: 2},
	} {
		require.ErrorContains(t, s.Check(), want)
	}
}
