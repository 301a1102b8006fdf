// SPDX-License-Identifier: Apache-2.0

// Package frameimage checks the JPEG and PNG images of camera services in bounded time and memory. Its limits are
// counts, not timeouts, so that all verifiers reach the same result for an image.
package frameimage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"image"
	"image/jpeg"
	"image/png"
	"io"

	"github.com/edgebft/edgebft/portal/internal/feed"
)

const (
	// maxSidePixels bounds the memory for decoding, and the time for one pass over the pixels.
	maxSidePixels = 4096
	// maxScans bounds the passes of a progressive JPEG. A scan of 40 bytes can make the decoder visit every pixel. The
	// default scripts of libjpeg have 10 scans, or 18 for CMYK.
	maxScans = 64
	// basePasses is the cost of decoding any image, as an equivalent number of scans.
	basePasses = 8
	// costPerByte is the cost of a byte that yields no pixel. A PNG of one pixel can be filled with empty blocks, for
	// each of which the decoder builds Huffman tables.
	costPerByte = 100
)

// These markers end an image.
const (
	jpegEnd = "\xff\xd9"
	pngEnd  = "\x00\x00\x00\x00IEND"
)

// Header describes an image that is within the limits. The image's pixel data may still be corrupt.
type Header struct {
	// Lines is the height of the largest 16:9 picture that fits into the image.
	Lines uint16

	cost   int // an estimate of the decoding time, in pixels times passes
	decode func(io.Reader) (image.Image, error)
}

// ReadHeader checks an image's format and limits, and that it is not truncated. Its time is linear in the number of
// bytes.
func ReadHeader(img []byte) (Header, error) {
	var h Header
	var size image.Config
	var scans int
	var complete bool
	var err error
	switch (&feed.Frame{Image: img}).Format() {
	case "jpeg":
		h.decode, scans = jpeg.Decode, countScans(img)
		complete = bytes.Contains(skipJPEGHeaders(img), []byte(jpegEnd))
		size, err = jpeg.DecodeConfig(bytes.NewReader(img))
	case "png":
		h.decode, complete = png.Decode, bytes.Contains(img, []byte(pngEnd))
		size, err = png.DecodeConfig(bytes.NewReader(img))
	default:
		err = errors.New("unknown format")
	}
	switch {
	case err != nil:
		return Header{}, invalidImageError(err)
	case max(size.Width, size.Height) > maxSidePixels:
		return Header{}, fmt.Errorf("a frame of %dx%d pixels exceeds the limit of %d per side",
			size.Width, size.Height, maxSidePixels)
	case scans > maxScans:
		return Header{}, fmt.Errorf("a JPEG frame with %d scans exceeds the limit of %d; encode it as a baseline JPEG",
			scans, maxScans)
	case !complete:
		return Header{}, invalidImageError(io.ErrUnexpectedEOF)
	}
	h.Lines = uint16(min(size.Height, (size.Width*9+15)/16))
	h.cost = size.Width*size.Height*(basePasses+scans) + costPerByte*len(img)
	return h, nil
}

func invalidImageError(cause error) error {
	return fmt.Errorf("the frame is not a valid JPEG or PNG image: %w", cause)
}

// countScans returns an upper bound of a JPEG's scans. It counts scan headers wherever they occur, including those of
// embedded thumbnails. A parser of segments could be made to skip bytes that the decoder reads.
func countScans(img []byte) (n int) {
	for components := byte(1); components <= 4; components++ {
		n += bytes.Count(img, []byte{0xff, 0xda, 0, 6 + 2*components, components})
	}
	return n
}

// skipJPEGHeaders skips the segments before a JPEG's first scan, which may hold thumbnails with their own end markers.
// It stops early at any other data, so it never skips the end marker of a valid image.
func skipJPEGHeaders(img []byte) []byte {
	rest := img[2:]
	for len(rest) >= 4 && rest[0] == 0xff {
		// 0xd0 to 0xd9 have no length, 0xda begins a scan, and 0xff is padding.
		if marker := rest[1]; marker < 0xc0 || marker >= 0xd0 && marker <= 0xda || marker == 0xff {
			break
		}
		rest = rest[min(len(rest), 2+int(binary.BigEndian.Uint16(rest[2:]))):]
	}
	return rest
}
