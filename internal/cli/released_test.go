// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// releasedPage holds the commands of one document of a release, as test/golden/make.sh extracted them.
type releasedPage struct {
	name string
	// lines are the commands from code blocks and the commands that match proseStepPattern, in page order.
	lines []string
	// proseCommands are the remaining commands that the page mentions outside code blocks. Many are incomplete.
	proseCommands []string
}

var (
	// proseStepPattern matches the commands that belong to a page's sequence but appear in prose instead of a code block.
	proseStepPattern = regexp.MustCompile(`^edgebft (portal demo \w|portal param \w|cluster upgrade --rules)`)
	// runnableLinePattern matches the lines that TestReleasedSequences runs. It excludes programs such as make, ssh,
	// docker and sudo, which would change this machine or need other machines.
	runnableLinePattern = regexp.MustCompile(
		`^(edgebft (cluster|portal|load|gateway|new) |edgebft gateway$|edgebftd |\./|cd |go build \.|go run |curl |\(umask )`)
	// completeProseCommand matches a command in a sentence that names a built-in suite, benchmark or list.
	completeProseCommand = regexp.MustCompile(`^edgebft (sweep|bench|reproduce|list|schema) [^A-Z/]+$`)
)

// pagesWithOwnTest maps documentation pages of past releases to their current versions. These pages need source edits
// or a prepared ledger, so a dedicated test runs each current version. The current version must still contain every
// command of the released page.
var pagesWithOwnTest = map[string]string{
	"bft-tutorial.md":      "research/bft-tutorial.md",
	"instance-tutorial.md": "research/instance-tutorial.md",
	"modifying-chain.md":   "research/modifying-chain.md",
	"application-bugs.md":  "operations/application-bugs.md",
	"portal-api.md":        "reference/http-api.md",
	"http-api.md":          "reference/http-api.md",
}

func releasedPages(t *testing.T) (pages []releasedPage) {
	for _, revision := range testenv.Releases(t) {
		data, err := os.ReadFile("../../test/golden/testdata/" + revision + "/interface/documents.txt")
		require.NoError(t, err, "run test/golden/make.sh for this release")
		text := strings.ReplaceAll("\n"+string(data), "go run ./cmd/edgebft ", "edgebft ")
		for _, section := range strings.Split(text, "\n# ")[1:] {
			lines := strings.Split(strings.TrimSpace(section), "\n")
			p := releasedPage{name: revision + "/" + strings.TrimPrefix(lines[0], "docs/")}
			for _, line := range lines[1:] {
				if bare := strings.Trim(line, "`"); bare != line && !proseStepPattern.MatchString(bare) {
					p.proseCommands = append(p.proseCommands, bare)
				} else {
					p.lines = append(p.lines, strings.Split(bare, " && ")...)
				}
			}
			pages = append(pages, p)
		}
	}
	require.NotEmpty(t, pages)
	return pages
}

// commandTreeMu guards the global state that building the commands changes.
var commandTreeMu sync.Mutex

// parseLine checks the command, flags and number of arguments of a line without running it.
func parseLine(t *testing.T, line string) *cobra.Command {
	commandTreeMu.Lock()
	defer commandTreeMu.Unlock()
	cmd, rest, err := rootCommand(command.NewEnv(nil)).Find(splitShellWords(strings.ReplaceAll(line, "$(date +%F)",
		"today"))[1:])
	require.NoError(t, err, line)
	require.False(t, cmd.HasSubCommands() && !cmd.Runnable(), "%s: unknown command", line)
	require.NoError(t, cmd.ParseFlags(rest), line)
	require.NoError(t, cmd.ValidateArgs(cmd.Flags().Args()), line)
	return cmd
}

func TestReleasedCommandsParse(t *testing.T) {
	for _, p := range releasedPages(t) {
		for _, line := range p.lines {
			if strings.HasPrefix(line, "edgebft ") {
				parseLine(t, line)
			}
			if current := pagesWithOwnTest[filepath.Base(p.name)]; current != "" {
				text := regexp.MustCompile(` *\\\n *`).ReplaceAllString(readPage(t, current), " ")
				require.True(t, strings.Contains(text, line), "%s lacks this line of %s: %s", current, p.name, line)
			}
		}
	}
}

// TestReleasedExperiments runs the commands from the documentation of past releases that need no cluster. It skips
// commands that also appear in the current documentation.
func TestReleasedExperiments(t *testing.T) {
	testenv.Long(t)
	releasedCampaign(t)
	seen := map[string]bool{}
	for _, call := range documentedExamples(t) {
		seen[strings.Join(splitShellWords(call), " ")] = true
	}
	var calls []string
	for _, p := range releasedPages(t) {
		mentions := slices.DeleteFunc(p.proseCommands, func(s string) bool {
			return !completeProseCommand.MatchString(s) || strings.Contains(s, "sweep status") // needs earlier results
		})
		for _, line := range append(p.lines, mentions...) {
			key := strings.Join(splitShellWords(line), " ")
			if strings.HasPrefix(line, "edgebft ") && !runnableLinePattern.MatchString(line) && !seen[key] {
				seen[key], calls = true, append(calls, line)
			}
		}
	}
	require.NotEmpty(t, calls)
	tryExamples(t, calls)
}

// TestReleasedSequences runs the commands of each released page on new clusters and ledgers. With -v, it logs every
// line as it ran. Releases before the latest are tested only in the long tier.
func TestReleasedSequences(t *testing.T) {
	releasedCampaign(t)
	var pages sync.WaitGroup
	defer pages.Wait()
	slots := make(chan struct{}, 3)
	seen := map[string]bool{"": true}
	last := testenv.LastRelease(t)
	for _, p := range releasedPages(t) {
		if !testenv.IsLong() && !strings.HasPrefix(p.name, last) {
			continue
		}
		lines := slices.DeleteFunc(p.lines, func(s string) bool { return !runnableLinePattern.MatchString(s) })
		text := strings.Join(lines, "\n")
		if seen[text] || pagesWithOwnTest[filepath.Base(p.name)] != "" {
			continue
		}
		seen[text] = true
		pages.Go(func() {
			// Pages with auctions or services mostly wait for deadlines, so they are exempt from the concurrency limit.
			if !strings.Contains(text, "buy auction") && !strings.Contains(text, "service post") {
				slots <- struct{}{}
				defer func() { <-slots }()
			}
			t.Run(p.name, func(t *testing.T) { newPageRunner(t).runLines(lines) })
		})
	}
}

func releasedCampaign(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("runs other processes, which the race detector does not see; run without -short")
	}
	t.Parallel()
}
