// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

var updateDiagrams = flag.Bool("update-diagrams", false, "rewrite the message diagrams of the documents")

// diagramFile returns the SVG file that a command line of edgebft trace writes, or "" if it writes none.
func diagramFile(call string) string {
	for _, word := range splitShellWords(call) {
		if strings.HasPrefix(call, "edgebft trace ") && strings.HasSuffix(word, ".svg") {
			return word
		}
	}
	return ""
}

// Every committed message diagram is shown on a page, and equals the output of a command on that page.
func TestDiagramsMatchTheirCommands(t *testing.T) {
	const folder = "../../docs/figures/messages"
	edgebft := binary(t)
	pages, err := filepath.Glob("../../docs/*/*.md")
	require.NoError(t, err)
	var documented []string
	for _, page := range pages {
		text, err := os.ReadFile(page)
		require.NoError(t, err)
		for _, call := range commandLine.FindAllString(strings.ReplaceAll(string(text), "\\\n", " "), -1) {
			name := diagramFile(call)
			if name == "" || !bytes.Contains(text, []byte("figures/messages/"+name+")")) {
				continue
			}
			file := filepath.Join(folder, name)
			documented = append(documented, file)
			t.Run(name, func(t *testing.T) {
				drawn := drawDiagram(t, edgebft, call)
				if *updateDiagrams {
					require.NoError(t, os.WriteFile(file, drawn, 0o644))
				}
				committed, err := os.ReadFile(file)
				require.NoError(t, err, "run: make diagrams")
				require.True(t, bytes.Equal(committed, drawn),
					"%s is out of date; run make diagrams, and check its description in %s", name, page)
			})
		}
	}
	files, err := filepath.Glob(folder + "/*")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	require.ElementsMatch(t, files, documented, "each diagram needs exactly one documented command")
}

// drawDiagram runs a command line of edgebft trace in an empty directory and returns the SVG that it writes.
func drawDiagram(t *testing.T, edgebft, call string) []byte {
	t.Helper()
	cmd := testenv.Command(t, edgebft, splitShellWords(call)[1:]...)
	cmd.Dir = t.TempDir()
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s: %s", call, out)
	svg, err := os.ReadFile(filepath.Join(cmd.Dir, diagramFile(call)))
	require.NoError(t, err)
	return svg
}

func TestRefusedDiagramChangesNoFile(t *testing.T) {
	edgebft, dir := binary(t), t.TempDir()
	existing := filepath.Join(dir, "old.svg")
	require.NoError(t, os.WriteFile(existing, []byte("old"), 0o644))
	for flags, want := range map[string]string{
		"--out new.svg":                          "too much to draw",
		"--out new.svg --to 6ms --hide PREPARED": `did you mean "PREPARE"?`,
		"--out new.svg --to 6ms --nodes 0,4":     "no replica 4",
		"--out new.svg,new.html":                 "must be the only file",
		"--out new.html --nodes 0":               "require an SVG output file",
		"--out new.png":                          "must end in one of .svg",
		"--out old.svg --to 6ms":                 "exists",
	} {
		call := "trace --protocol pbft --clients 1 --topology lan-1ms --duration 200ms " + flags
		cmd := testenv.Command(t, edgebft, splitShellWords(call)...)
		cmd.Dir = dir
		out, _ := cmd.CombinedOutput()
		require.Equal(t, exit.Usage, cmd.ProcessState.ExitCode(), "%s: %s", flags, out)
		require.Contains(t, string(out), want)
	}
	files, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, files, 1)
	content, err := os.ReadFile(existing)
	require.NoError(t, err)
	require.Equal(t, "old", string(content))
}
