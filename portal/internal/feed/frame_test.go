// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFrameAssembler(t *testing.T) {
	img := bytes.Repeat([]byte("abc"), framePartSize-1)
	parts := FrameParts(img, 7)
	for name, c := range map[string]struct {
		parts [][]byte
		want  Frame
	}{
		"complete":     {parts, Frame{img, 7, 2}},
		"frozen":       {slices.Concat(parts, FrameParts(img, 8)), Frame{img, 7, 2}},
		"after a loss": {slices.Concat(parts[:2], parts), Frame{img, 7, 4}},
		"incomplete":   {[][]byte{parts[0], parts[2], nil, []byte("21.5")}, Frame{}},
	} {
		var a Assembler
		for i, part := range c.parts {
			a.Add(part, uint64(i))
		}
		require.Equal(t, c.want, a.Latest, name)
	}
}

func FuzzAssembler(f *testing.F) {
	f.Add(FrameParts([]byte("image"), 7)[0], []byte("\x00\x00\x00\x00\x00\x00\x00\x07\x01\x02x"), uint8(2))
	f.Fuzz(func(t *testing.T, first, next []byte, repeats uint8) {
		var a Assembler
		a.Add(first, 0)
		next = slices.Clone(next)
		for range repeats {
			a.Add(next, 1)
			require.LessOrEqual(t, len(a.partialFrame.Image), int(a.nextPartIndex)*framePartSize)
			require.LessOrEqual(t, int(a.nextPartIndex), maxFrameParts)
			if len(next) > frameHeaderSize {
				next[8]++ // the index
			}
		}
	})
}
