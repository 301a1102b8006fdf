// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"bytes"
	"context"
	"image"
	"image/color"
	"image/png"
	"os"
	"time"
)

// Camera waits for the next frame, and returns it as JPEG or PNG with its capture time.
type Camera func(context.Context) (frame []byte, captured time.Time, err error)

// SimulatedCamera draws 16:9 frames of a height. They show the capture time as a bar code, so consecutive ones differ.
func SimulatedCamera(lines uint16) Camera {
	return func(context.Context) ([]byte, time.Time, error) {
		now, width := time.Now(), int(lines)*16/9
		img := image.NewPaletted(image.Rect(0, 0, width, int(lines)), color.Palette{color.Black, color.White})
		for x := range width {
			img.Pix[x] = byte(now.UnixNano() >> (x * 64 / width) & 1)
		}
		for y := 1; y < int(lines); y++ {
			copy(img.Pix[y*img.Stride:], img.Pix[:width])
		}
		var b bytes.Buffer
		err := (&png.Encoder{CompressionLevel: png.BestSpeed}).Encode(&b, img)
		return b.Bytes(), now, err
	}
}

// FileCamera reads a file that another program replaces atomically with each frame. The capture time is the file's
// modification time.
func FileCamera(path string) Camera {
	return func(ctx context.Context) ([]byte, time.Time, error) {
		old, err := os.Stat(path)
		for err == nil {
			var current os.FileInfo
			if current, err = os.Stat(path); err != nil {
				break
			}
			if !current.ModTime().Equal(old.ModTime()) {
				img, err := os.ReadFile(path)
				return img, current.ModTime(), err
			}
			err = rest(ctx, 20*time.Millisecond)
		}
		return nil, time.Time{}, err
	}
}
