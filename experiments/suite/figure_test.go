// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The documentation of figures mentions every kind and every key, and its example is valid.
func TestFigureDocumentationIsComplete(t *testing.T) {
	data, err := os.ReadFile("../../docs/research/figures.md")
	require.NoError(t, err)
	text := string(data)
	keys := JSONSchema()["properties"].(map[string]any)["figures"].(map[string]any)["items"].(map[string]any)["properties"].(map[string]any)
	for key := range keys {
		if key != "kind" { // the page lists the kinds in a separate table
			require.Contains(t, text, "`"+key+"`", "key %s", key)
		}
	}
	for _, kind := range keys["kind"].(map[string]any)["enum"].([]string) {
		require.Contains(t, text, "`"+kind+"`", "kind %s", kind)
	}
	for _, colour := range ColourNames() {
		require.Contains(t, text, "`"+colour+"`")
	}
	_, example, _ := strings.Cut(text, "```yaml\n")
	example, _, _ = strings.Cut(example, "```")
	s, err := Parse("figures.md", []byte("{suite: x, base: {protocol: pbft}}"), "")
	require.NoError(t, err)
	require.Empty(t, s.Figures)
	s, err = Parse("figures.md", []byte("suite: x\nbase: {protocol: pbft}\nruns: [{name: crash}]\n"+example), "")
	require.NoError(t, err)
	require.Len(t, s.Figures, 1)
}
