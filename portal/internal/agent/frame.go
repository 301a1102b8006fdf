// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"bytes"
	"errors"
	"fmt"
	"image"
	_ "image/jpeg" // frames are JPEG or PNG
	_ "image/png"
)

const (
	maxFrameSidePixels = 4096 // bounds the memory for decoding

	// defaultFrameIntervalMS is the time between frames if a service names no interval.
	defaultFrameIntervalMS = 2000
)

// frameResolution decodes a whole image and returns the height of the largest 16:9 picture that fits into it.
func frameResolution(img []byte) (uint16, error) {
	c, format, err := image.DecodeConfig(bytes.NewReader(img))
	if err == nil && format != "jpeg" && format != "png" { // other packages may register more decoders
		err = errors.New("its format is " + format)
	}
	if err == nil && max(c.Width, c.Height) > maxFrameSidePixels {
		return 0, fmt.Errorf("a frame of %dx%d pixels exceeds the limit of %d per side", c.Width, c.Height, maxFrameSidePixels)
	}
	if err == nil {
		_, _, err = image.Decode(bytes.NewReader(img))
	}
	if err != nil {
		return 0, fmt.Errorf("the frame is not a valid JPEG or PNG image: %w", err)
	}
	return uint16(min(c.Height, (c.Width*9+15)/16)), nil
}
