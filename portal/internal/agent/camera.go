// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"bytes"
	"context"
	"image/png"
	"os"
	"time"

	"github.com/edgebft/edgebft/internal/base/bounded"
	"github.com/edgebft/edgebft/internal/base/ctxtime"
)

// Camera waits for the next frame, and returns it as JPEG or PNG with its capture time.
type Camera func(context.Context) (frame []byte, captured time.Time, err error)

// SimulatedCamera draws 16:9 frames of the given height. They show a street, and consecutive frames differ.
func SimulatedCamera(lines uint16) Camera {
	return func(context.Context) ([]byte, time.Time, error) {
		var b bytes.Buffer
		err := (&png.Encoder{CompressionLevel: png.BestSpeed}).Encode(&b, drawStreetScene(int(lines), time.Now()))
		return b.Bytes(), time.Now(), err
	}
}

// freeRunningKey is the context key of a *bool. A Camera sets it if the camera produces frames whether or not they are
// requested. Watching such a camera costs almost nothing, so a provider measures it continuously.
type freeRunningKey struct{}

// FileCamera reads a file that another program replaces atomically with each frame. The capture time is the file's
// modification time. An image that equals the previous image is skipped, because verifiers ignore it.
func FileCamera(path string) Camera {
	return func(ctx context.Context) ([]byte, time.Time, error) {
		if freeRunning, ok := ctx.Value(freeRunningKey{}).(*bool); ok {
			*freeRunning = true
		}
		old, err := os.Stat(path)
		if err != nil {
			return nil, time.Time{}, err
		}
		previous, err := bounded.ReadFile(path, bounded.Large)
		for err == nil {
			var current os.FileInfo
			if current, err = os.Stat(path); err != nil {
				break
			}
			if !current.ModTime().Equal(old.ModTime()) {
				if img, err := bounded.ReadFile(path, bounded.Large); err != nil || !bytes.Equal(img, previous) {
					return img, current.ModTime(), err
				}
				old = current
			}
			err = ctxtime.Sleep(ctx, 20*time.Millisecond)
		}
		return nil, time.Time{}, err
	}
}
