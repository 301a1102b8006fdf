// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func readPage(t *testing.T, page string) string {
	t.Helper()
	text, err := os.ReadFile("../../docs/" + page)
	require.NoError(t, err)
	return string(text)
}

// In a block that begins with "$ edgebft sim", every further line is a line of that command's output.
func TestDocumentedOutputIsCurrent(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector")
	}
	squeeze := func(s string) string { return " " + strings.Join(strings.Fields(s), " ") + " " }
	for _, page := range []string{"start.md", "research/faults.md", "research/attacks.md"} {
		checked := 0
		for _, block := range codeBlock.FindAllStringSubmatch(readPage(t, page), -1) {
			call, shown, _ := strings.Cut(strings.ReplaceAll(block[2], "\\\n", " "), "\n")
			if !strings.HasPrefix(call, "$ edgebft sim") {
				continue
			}
			out, err := testenv.Command(t, binary(t), splitShellWords(call)[2:]...).Output()
			require.NoError(t, err, call)
			for line := range strings.Lines(shown) {
				if line = squeeze(line); line != " ... " {
					require.Contains(t, squeeze(string(out)), line, "%s: %s", page, call)
					checked++
				}
			}
		}
		require.Positive(t, checked, page)
	}
}

func TestDocumentedFaultsAndAttacksRun(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector")
	}
	example := regexp.MustCompile("(?m)^\\|.*\\| `(\\{.*\\})` \\|$")
	for page, key := range map[string]string{"research/faults.md": "faults", "research/attacks.md": "adversaries"} {
		rows := example.FindAllStringSubmatch(readPage(t, page), -1)
		require.NotEmpty(t, rows, page)
		for _, row := range rows {
			out, err := testenv.Command(t, binary(t), "sim", "--protocol", "pbft", "--topology", "lan-10ms", "--clients", "2",
				"--duration", "8s", "--set", "transport=tcp", "--set", key+"=["+row[1]+"]").CombinedOutput()
			require.NoError(t, err, "%s: %s", row[1], out)
		}
	}
}
