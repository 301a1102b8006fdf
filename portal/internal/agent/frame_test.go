// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"bytes"
	"context"
	"image"
	"image/jpeg"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/frameimage"
	"github.com/edgebft/edgebft/workloads/market"
)

func testFrame(t *testing.T, lines uint16) []byte {
	img, _, err := SimulatedCamera(lines)(t.Context())
	require.NoError(t, err)
	return img
}

// inspectFrame decodes and classifies a frame, as a verifier does.
func inspectFrame(f *feed.Frame, minLines, maxDelay uint16) Findings {
	j := newDecodeJob(nil)
	if f != nil {
		j.image = f.Image
		j.run(context.Background(), new(frameimage.Decoder))
	}
	return classifyFrame(f, j.facts, minLines, maxDelay)
}

func TestInspectFrame(t *testing.T) {
	good := testFrame(t, 240)
	var narrow bytes.Buffer
	require.NoError(t, jpeg.Encode(&narrow, image.NewGray(image.Rect(0, 0, 16, 240)), nil))
	for name, c := range map[string]struct {
		frame *feed.Frame
		want  Findings
	}{
		"at the limits": {&feed.Frame{Image: good, Captured: 1000, Arrived: 1100}, Findings{Good: 1, DelayMS: 100}},
		"late":          {&feed.Frame{Image: good, Captured: 1000, Arrived: 1101}, Findings{Late: 1}},
		"postdated":     {&feed.Frame{Image: good, Captured: 2000, Arrived: 1000}, Findings{Late: 1}},
		"small":         {&feed.Frame{Image: testFrame(t, 239)}, Findings{LowResolution: 1}},
		"narrow":        {&feed.Frame{Image: narrow.Bytes()}, Findings{LowResolution: 1}},
		"truncated":     {&feed.Frame{Image: good[:len(good)/2]}, Findings{Missing: 1, Invalid: 1}},
		"absent":        {nil, Findings{Missing: 1}},
	} {
		require.Equal(t, c.want, inspectFrame(c.frame, 240, 100), name)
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
		require.NoError(t, os.WriteFile(path+".new", testFrame(t, 240), 0o600))
		require.NoError(t, os.Rename(path+".new", path))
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
