// SPDX-License-Identifier: Apache-2.0

package frameimage

import (
	"bytes"
	"context"
	"encoding/binary"
	"image"
	"image/gif"
	"image/jpeg"
	"image/png"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func segment(marker byte, data ...byte) []byte {
	return append(binary.BigEndian.AppendUint16([]byte{0xff, marker}, uint16(len(data)+2)), data...)
}

// progressiveJPEG returns a grey square whose scans visit all blocks and change none. The separator precedes each scan.
func progressiveJPEG(side, scans int, separator ...byte) []byte {
	huffmanTable := func(class, symbol byte) []byte {
		return segment(0xc4, slices.Concat([]byte{class, 1}, make([]byte, 15), []byte{symbol})...)
	}
	endOfBandRuns := make([]byte, 2*(1+side*side/64>>14))
	high, low := byte(side>>8), byte(side)
	return slices.Concat(
		[]byte{0xff, 0xd8}, segment(0xdb, make([]byte, 65)...), segment(0xc2, 8, high, low, high, low, 1, 1, 0x11, 0),
		huffmanTable(0, 0), huffmanTable(0x10, 0xe0),
		bytes.Repeat(slices.Concat(separator, segment(0xda, 1, 1, 0, 1, 63, 0x10), endOfBandRuns), scans),
		[]byte{0xff, 0xd9})
}

// ordinaryImages returns images of 64 by 36 pixels. The JPEG files are the output of cjpeg -progressive.
func ordinaryImages(t testing.TB) map[string][]byte {
	var baseline, plain bytes.Buffer
	picture := image.NewRGBA(image.Rect(0, 0, 64, 36))
	require.NoError(t, jpeg.Encode(&baseline, picture, nil))
	require.NoError(t, png.Encode(&plain, picture))
	images := map[string][]byte{"baseline": baseline.Bytes(), "plain": plain.Bytes()}
	for _, name := range []string{"progressive.jpg", "progressive_rgb.jpg", "interlaced.png"} {
		img, err := os.ReadFile(filepath.Join("testdata", name))
		require.NoError(t, err)
		images[name] = img
	}
	photo := images["progressive.jpg"]
	images["with a thumbnail"] = slices.Concat(photo[:2], segment(0xe1, photo...), photo[2:])
	return images
}

func TestDecoderAcceptsOrdinaryImagesUnlessTruncated(t *testing.T) {
	var d Decoder
	for name, img := range ordinaryImages(t) {
		lines, err := d.Resolution(t.Context(), img)
		require.NoError(t, err, name)
		require.EqualValues(t, 36, lines, name)
		_, err = d.Resolution(t.Context(), slices.Concat(img, make([]byte, 20)))
		require.NoError(t, err, "%s with padding", name)
		_, err = ReadHeader(img[:len(img)-20])
		require.ErrorContains(t, err, "not a valid JPEG or PNG", name)
	}
	_, err := d.Resolution(t.Context(), progressiveJPEG(64, maxScans))
	require.NoError(t, err)
}

func TestDecoderIgnoresDataAfterTheImage(t *testing.T) {
	var d Decoder
	for name, img := range ordinaryImages(t) {
		for _, trailer := range [][]byte{img, img[:len(img)-20], img[len(img)/2:]} {
			lines, err := d.Resolution(t.Context(), slices.Concat(img, trailer))
			require.NoError(t, err, name)
			require.EqualValues(t, 36, lines, name)
		}
	}
}

func TestReadHeaderRejectsExpensiveImages(t *testing.T) {
	var wide, animation bytes.Buffer
	require.NoError(t, png.Encode(&wide, image.NewGray(image.Rect(0, 0, maxSidePixels+1, 1))))
	require.NoError(t, gif.Encode(&animation, image.NewGray(image.Rect(0, 0, 1, 1)), nil))
	for want, img := range map[string][]byte{
		"5000 scans":     progressiveJPEG(maxSidePixels, 5000),
		"65 scans":       progressiveJPEG(64, maxScans+1),
		"66 scans":       progressiveJPEG(64, maxScans+2, 0xff, 0, 7, 0xff, 0xd0, 0xff, 0xff), // bytes that decoders skip
		"8192x8192":      progressiveJPEG(2*maxSidePixels, 1),
		"4097x1":         wide.Bytes(),
		"unknown format": animation.Bytes(),
	} {
		_, err := ReadHeader(img)
		require.ErrorContains(t, err, want)
	}
}

func TestCostIncludesBytesWithoutPixels(t *testing.T) {
	var dot, photo bytes.Buffer
	require.NoError(t, png.Encode(&dot, image.NewGray(image.Rect(0, 0, 1, 1))))
	require.NoError(t, png.Encode(&photo, image.NewGray(image.Rect(0, 0, 1280, 720))))
	filled, err := ReadHeader(append(dot.Bytes(), make([]byte, 900_000)...))
	require.NoError(t, err)
	ordinary, err := ReadHeader(photo.Bytes())
	require.NoError(t, err)
	require.Greater(t, filled.cost, ordinary.cost)
}

func TestDecoderSchedulesByWaitingTimePerCost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d Decoder
		require.True(t, d.acquire(t.Context(), 1))
		admitted := make(chan int, 10)
		arrive := func(ctx context.Context, cost int, after time.Duration) {
			go func() {
				if d.acquire(ctx, cost) {
					admitted <- cost
				}
			}()
			<-time.After(after)
		}
		cancelled, cancel := context.WithCancel(t.Context())
		arrive(cancelled, 2, 0)
		arrive(t.Context(), 1000, time.Hour)
		arrive(t.Context(), 500, time.Second)
		arrive(t.Context(), 1, time.Second)
		cancel()
		for _, want := range []int{1000, 1, 500} {
			synctest.Wait()
			require.Empty(t, admitted, "one image at a time")
			d.release()
			require.Equal(t, want, <-admitted)
		}
	})
}

func FuzzDecoder(f *testing.F) {
	for _, img := range ordinaryImages(f) {
		f.Add(img)
	}
	f.Add(progressiveJPEG(64, maxScans))
	f.Fuzz(func(t *testing.T, img []byte) {
		h, err := ReadHeader(img)
		if err != nil {
			return
		}
		require.LessOrEqual(t, h.cost, maxSidePixels*maxSidePixels*(basePasses+maxScans)+costPerByte*len(img))
		if h.cost > 1<<22 { // large images would only slow the fuzzer down
			return
		}
		if decoded, err := h.decode(bytes.NewReader(img)); err == nil {
			size := decoded.Bounds().Size()
			require.LessOrEqual(t, size.X*size.Y*basePasses, h.cost, "the limits apply to the size that is decoded")
			require.LessOrEqual(t, int(h.Lines), size.Y)
		}
	})
}
