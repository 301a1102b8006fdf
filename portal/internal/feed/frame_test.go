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
