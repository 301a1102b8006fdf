// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/internal/base/warn"
	"github.com/edgebft/edgebft/workloads/market"
)

// lineQueue passes each write to the test's goroutine.
type lineQueue chan string

func (q lineQueue) Write(line []byte) (int, error) {
	q <- string(line)
	return len(line), nil
}

func TestCheckCameraRejectsARepeatedImage(t *testing.T) {
	path := filepath.Join(t.TempDir(), "frame.png")
	require.NoError(t, os.WriteFile(path, testFrame(t, 240), 0o600))
	synctest.Test(t, func(t *testing.T) {
		p := Provider{Resolution: 240, Camera: FileCamera(path)}
		result, warnings := make(chan error), make(lineQueue, 1)
		go func() { result <- p.CheckCamera(warn.To(t.Context(), warnings)) }()
		require.Contains(t, <-warnings, "waiting for a new frame")
		require.NoError(t, os.Chtimes(path, time.Now(), time.Now()))
		require.ErrorContains(t, <-result, "differ from the previous one")
	})
}

// The camera is as slow as the interval allows. While the provider waits for a frame, it becomes active in a second
// service.
func TestProviderSendsEachFrameToAllDueServicesAndReportsAStoppedCamera(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logged, frames, published := make(lineQueue, 10), make(chan []byte), make(chan string, 10)
		w := newProvider(new(Provider), new(party))
		w.providedServices = map[market.ID]*providedService{{1}: {}}
		w.log = slog.New(slog.NewTextHandler(logged, nil))
		w.Camera = func(ctx context.Context) ([]byte, time.Time, error) {
			select {
			case img := <-frames:
				return img, time.Now(), nil
			case <-ctx.Done():
				return nil, time.Time{}, ctx.Err()
			}
		}
		go func() { _ = w.sendFrames(t.Context(), func(topic string, _ []byte) { published <- topic }) }()
		require.NoError(t, ctxtime.Sleep(t.Context(), time.Second))
		w.mu.Lock()
		w.providedServices[market.ID{2}] = new(providedService)
		w.mu.Unlock()
		for i := range 3 {
			frames <- []byte{byte(i)}
			require.NoError(t, ctxtime.Sleep(t.Context(), defaultFrameIntervalMS*time.Millisecond))
		}
		require.Len(t, published, 6)
		require.Empty(t, logged)
		require.Contains(t, <-logged, "counts as downtime")
	})
}

func TestWarningsOfAnEmptyDistrictAndAMissingPosition(t *testing.T) {
	s := newCameraFixture(t, hiringRulesVersion, market.Uptime)
	for district, empty := range map[market.BBox]bool{
		{}: false,
		{MinLat: 1, MaxLat: 9, MinLon: 1, MaxLon: 9}: false,
		{MinLat: 6, MaxLat: 9, MinLon: 1, MaxLon: 9}: true,
	} {
		var out strings.Builder
		x := Service{Portal: s.url, Key: seedOf(1), Price: 1, Epoch: time.Hour, Epochs: 1, Resolution: 240, District: district}
		_, err := x.Post(warn.To(t.Context(), &out))
		require.NoError(t, err)
		require.Equal(t, empty, strings.Contains(out.String(), "no device is registered"), district)
	}
	var out strings.Builder
	p, err := newParty(t.Context(), s.url, seedOf(3), s.cameras[3], "provider", slog.New(slog.NewTextHandler(&out, nil)))
	require.NoError(t, err)
	w := &provider{party: p}
	w.warnIfNoPosition(t.Context())
	require.Empty(t, out.String())
	_, err = p.account.Send(t.Context(), &market.DeviceDescribe{Device: p.device, TDHash: market.Hash{1}})
	require.NoError(t, err)
	w.warnIfNoPosition(t.Context())
	require.Contains(t, out.String(), "no position")
}
