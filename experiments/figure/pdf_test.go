// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"bytes"
	"compress/zlib"
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// contentStreams returns the decompressed drawing commands of a PDF's pages.
func contentStreams(t *testing.T, file []byte) string {
	t.Helper()
	var out strings.Builder
	for _, m := range regexp.MustCompile(`(?s)/FlateDecode[^>]*>>\nstream\n(.*?)\nendstream`).FindAllSubmatch(file, -1) {
		r, err := zlib.NewReader(bytes.NewReader(m[1]))
		if err != nil {
			continue
		}
		if b, err := io.ReadAll(r); err == nil && bytes.Contains(b, []byte(" Tf ")) {
			out.Write(b)
		}
	}
	require.NotEmpty(t, out.String())
	return out.String()
}

// Text in a PDF is rendered correctly, even with characters outside the fonts' encoding.
func TestTextInPDF(t *testing.T) {
	style, err := FindStyle("")
	require.NoError(t, err)
	with := func(label string) string {
		r, err := Render(&Figure{Name: "x", Panels: []Panel{{X: Axis{Label: label}, Y: Axis{Label: "y"}}}}, style, nil, "pdf")
		require.NoError(t, err)
		return contentStreams(t, r.Files["pdf"])
	}
	require.Contains(t, with("O(n²) für µs"), "O\\(n\xb2\\) f\xfcr \xb5s")
	require.Contains(t, with("plain"), "(plain)Tj")
	other := with("p99 ≤ λ")
	require.NotContains(t, other, "p99")
	require.Greater(t, strings.Count(other, " v\n"), strings.Count(with("plain"), " v\n")+20, "drawn as curves")
}
