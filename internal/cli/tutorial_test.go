// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// applyDiff edits the file that the first line of a diff names. Each hunk must match exactly once.
func applyDiff(t *testing.T, dir, diff string) {
	t.Helper()
	header, hunks, _ := strings.Cut(diff, "\n")
	file := filepath.Join(dir, strings.TrimPrefix(header, "--- "))
	data, err := os.ReadFile(file)
	require.NoError(t, err)
	text := string(data)
	for hunk := range strings.SplitSeq(hunks, "@@\n") {
		var before, after string
		for line := range strings.Lines(hunk) {
			if line[0] != '+' {
				before += line[1:]
			}
			if line[0] != '-' {
				after += line[1:]
			}
		}
		require.Equal(t, 1, strings.Count(text, before), "%s: %s", header, before)
		text = strings.Replace(text, before, after, 1)
	}
	require.NoError(t, os.WriteFile(file, []byte(text), 0o644))
}

func TestByzantineTutorial(t *testing.T) {
	followTutorial(t, "research/bft-tutorial.md", map[string]string{
		"./broken check": `agreement`,
		"member replace": `epoch [1-9]`,
		"./mine sweep":   `report\.html`,
		"go generate":    `ANNOUNCE`,
	})
}

func TestInstanceTutorial(t *testing.T) {
	testenv.Long(t)
	module := followTutorial(t, "research/instance-tutorial.md", map[string]string{
		"new instance":   `(?s)max +3\.\d+,.*mine 100\.0 %, backup 0\.0 %`,
		"kind: crash":    `(?s)mine -> backup.*backup -> mine`,
		"over: hotstuff": `quorum -> mine`,
		"./broken check": `(?s)commit order.*trace: \./broken trace`,
		"--clients 1 ":   `(?s)max +5\.\d+,.*mine 100\.0 %`,
		"./mine sweep":   `mine 100 %`,
	})
	// The template's codec is what the generator writes.
	generate := exec.Command("sh", "-ec", "cp messages_gen.go template; go generate .; diff template messages_gen.go")
	generate.Dir = module
	out, err := generate.CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// followTutorial runs the commands and applies the diffs of a tutorial page, in a module outside the repository. It
// returns the module's directory. If a code block contains a key of the map wanted, the block's output must match that
// key's pattern.
func followTutorial(t *testing.T, page string, wanted map[string]string) string {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("it builds programs")
	}
	path := filepath.Dir(binary(t)) + string(os.PathListSeparator) + os.Getenv("PATH")
	dir := t.TempDir()
	module := filepath.Join(dir, "mine")
	failure := regexp.MustCompile(`(?m)^(.*)# exits with code (\d+)$`)
	shell := func(script string) ([]byte, error) {
		cmd := exec.Command("sh", "-exc", failure.ReplaceAllString(script, `code=0; $1 || code=$$?; test $$code = $2`))
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "PATH="+path, "GOPROXY=off")
		return cmd.CombinedOutput()
	}
	t.Cleanup(func() { _, _ = shell("./mine cluster down edge --purge") }) // in case of a failure
	for _, block := range codeBlock.FindAllStringSubmatch(readPage(t, page), -1) {
		if block[1] == "diff" {
			applyDiff(t, dir, block[2])
			continue
		}
		out, err := shell(block[2])
		require.NoError(t, err, "%s", out)
		dir = module
		for command, want := range wanted {
			if strings.Contains(block[2], command) {
				require.Regexp(t, want, string(out))
				delete(wanted, command)
			}
		}
	}
	require.Empty(t, wanted, "steps that are missing from the page")
	report, err := os.ReadFile(filepath.Join(module, "results", "comparison", "report.html"))
	require.NoError(t, err)
	require.Contains(t, string(report), "<svg")
	return module
}
