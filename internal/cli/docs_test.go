// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/internal/cli/demo"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// The command reference lists exactly the exit codes of package exit.
func TestCommandReferenceListsExitCodes(t *testing.T) {
	text, err := os.ReadFile("../../docs/reference/commands.md")
	require.NoError(t, err)
	var rows []string
	for _, m := range exit.Meanings() {
		rows = append(rows, fmt.Sprintf("| %d | %s | %s |\n", m.Code, m.Text, m.Retry))
	}
	require.Contains(t, string(text), "|---|---|---|\n"+strings.Join(rows, "")+"\n")
}

// The README's commands run in a clone, and these directories hold private keys.
func TestGitIgnoresDefaultDirectories(t *testing.T) {
	text, err := os.ReadFile("../../.gitignore")
	require.NoError(t, err)
	require.Subset(t, strings.Fields(string(text)), []string{"/" + command.DefaultClusterDir + "/", "/" + demo.DefaultDir + "/"})
}

// The suites page lists every built-in suite with its question.
func TestSuitesPageIsComplete(t *testing.T) {
	text, err := os.ReadFile("../../docs/research/suites.md")
	require.NoError(t, err)
	for _, name := range suite.Names() {
		s, err := suite.Load(name, "")
		require.NoError(t, err)
		require.NotEmpty(t, s.Question, name)
		require.Contains(t, string(text), fmt.Sprintf("| `%s` | %s |", name, s.Question))
	}

	// The page's example suite is valid with the topology that the page starts from.
	_, own, found := strings.Cut(string(text), "```yaml\n")
	require.True(t, found)
	own, _, _ = strings.Cut(own, "```")
	dir := t.TempDir()
	sites, err := testenv.Command(t, binary(t), "list", "topologies", "t2-metro").Output()
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "sites.yaml"), sites, 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "sites-suite.yaml"), []byte(own), 0o644))
	cmd := testenv.Command(t, binary(t), "sweep", "sites-suite.yaml", "--dry-run")
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "54 missing")
}

// The Compose file runs the daemon with valid flags, and gives each replica its own configuration file.
func TestComposeRunsEveryReplica(t *testing.T) {
	text, err := os.ReadFile("../../deploy/container/compose.yaml")
	require.NoError(t, err)
	var file struct {
		Services map[string]struct {
			Command     []string
			Restart     string
			Healthcheck struct{ Test []string }
		}
	}
	require.NoError(t, yaml.Unmarshal(text, &file))
	for i := range 4 {
		s, config := file.Services[fmt.Sprintf("replica-%d", i)], fmt.Sprintf("/edge/replica-%d/node.yaml", i)
		require.Equal(t, []string{"--config", config}, s.Command)
		require.Equal(t, "unless-stopped", s.Restart, "the replica restarts with the container engine")
		require.Equal(t, []string{"CMD", "/edgebftd", "--check", "--config", config}, s.Healthcheck.Test)
	}
	require.Len(t, file.Services, 5, "four replicas and the load")
}

var (
	documentedCommand = regexp.MustCompile("(?m)(?:^|`)(?:go run ./cmd/)?(edgebft [^`#\n]+)")
	commandLine       = regexp.MustCompile(`(?m)^edgebft .+`)
	codeBlock         = regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)^```$")
)

// documentedExamples returns the edgebft command lines in the documentation and the help texts. For most pages, it
// reads only the code blocks, because the commands in their prose contain placeholders.
func documentedExamples(t *testing.T) []string {
	t.Helper()
	var calls []string
	whole := []string{"README.md", "CONTRIBUTING.md", "docs/reference/commands.md", "docs/operations/deployment.md"}
	for _, name := range whole {
		text, err := os.ReadFile("../../" + name)
		require.NoError(t, err)
		for _, m := range documentedCommand.FindAllStringSubmatch(strings.ReplaceAll(string(text), "\\\n", " "), -1) {
			calls = append(calls, m[1])
		}
	}
	pages, err := filepath.Glob("../../docs/*/*.md")
	require.NoError(t, err)
	pages = append([]string{"../../docs/start.md"}, pages...)
	for _, page := range pages {
		if slices.Contains(whole, strings.TrimPrefix(page, "../../")) {
			continue
		}
		text, err := os.ReadFile(page)
		require.NoError(t, err)
		for _, b := range codeBlock.FindAllStringSubmatch(string(text), -1) {
			calls = append(calls, commandLine.FindAllString(strings.ReplaceAll(b[2], "\\\n", " "), -1)...)
		}
	}
	var visit func(c *cobra.Command)
	visit = func(c *cobra.Command) {
		for _, line := range strings.Split(c.Example, "\n") {
			if line = strings.TrimSpace(line); line != "" {
				calls = append(calls, line)
			}
		}
		for _, sub := range c.Commands() {
			visit(sub)
		}
	}
	visit(rootCommand(command.NewEnv(nil)))
	return calls
}

// splitShellWords splits a command line as a shell does, up to a comment, a redirection or another command.
func splitShellWords(line string) []string {
	var list []string
	word, quoted, sawQuote := "", false, false
	for _, r := range line + " " {
		switch {
		case r == '\'':
			quoted, sawQuote = !quoted, true
		case r == ' ' && !quoted:
			if !sawQuote && (word == "#" || word == ">" || word == "&&" || word == "|") {
				return list
			}
			if sawQuote || word != "" {
				list = append(list, word)
			}
			word, sawQuote = "", false
		default:
			word += string(r)
		}
	}
	return list
}

// Every example in the documentation works. To save time, the test reduces durations and seed counts, and only lists
// the cells of suites.
func TestExamplesInTheDocumentationWork(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	calls := documentedExamples(t)
	require.Greater(t, len(calls), 12, "%v", calls)
	verbs := tryExamples(t, calls)
	for _, c := range rootCommand(command.NewEnv(nil)).Commands() {
		if name := c.Name(); name != "schema" && name != "report" {
			require.True(t, verbs[name], "no example shows edgebft %s", name)
		}
	}
}

func TestReadmeShowsTheOutputOfItsFirstSimulation(t *testing.T) {
	code := codeBlock.FindAllStringSubmatch(readPage(t, "../README.md"), 2)
	require.Len(t, code, 2)
	out, err := testenv.Command(t, binary(t), splitShellWords(commandLine.FindString(code[0][2]))[1:]...).Output()
	require.NoError(t, err)
	unaligned := func(s string) string { return strings.Join(strings.Fields(s), " ") }
	shown := unaligned(strings.TrimSuffix(code[1][2], "...\n"))
	require.Contains(t, shown, "goodput")
	require.Contains(t, unaligned(string(out)), shown)
}

func TestExamplesInTheDocumentationParse(t *testing.T) {
	calls := documentedExamples(t)
	require.NotEmpty(t, calls)
	for _, call := range calls {
		if args := splitShellWords(call); !slices.Contains(args, "--help") && !slices.Contains(args, "--version") {
			parseLine(t, call)
		}
	}
}

// tryExamples runs the example commands that need no running cluster, with reduced run times. It returns the set of
// subcommand names that the examples use.
func tryExamples(t *testing.T, calls []string) map[string]bool {
	edgebft, dir := binary(t), t.TempDir()
	// Dry runs check their machines over SSH. This fake ssh program prevents connections to the hosts in the examples.
	const ssh = "#!/bin/sh\n[ \"$1\" = -G ] && echo hostname \"$3\"\n"
	bin := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(bin, "ssh"), []byte(ssh), 0o755))
	run := func(call string, args []string) string {
		cmd := testenv.Command(t, edgebft, args...)
		cmd.Env = append(os.Environ(), "PATH="+bin+string(os.PathListSeparator)+os.Getenv("PATH"))
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		assert.NoError(t, err, "%s (%v): %s", call, args, out)
		return string(out)
	}
	text := `suite: %s
base: {protocol: pbft, clients: 4, workload: {app: micro, kind: closed}, window: {warmup: 10ms, measure: 30ms, cooldown: 10ms}}
profiles: {laptop: {base.seed: 2}}
figures: [{kind: tput-latency}]
`
	require.NoError(t, os.Mkdir(filepath.Join(dir, "experiments"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "experiments", "peak.yaml"), fmt.Appendf(nil, text, "peak"), 0o644))
	cells := map[string]string{}
	for _, name := range []string{"quickstart", "scalability", "patched"} {
		file := filepath.Join(dir, name+".yaml")
		require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, text, name), 0o644))
		run("", []string{"sweep", file, "-q"})
		found, err := os.ReadDir(filepath.Join(dir, "results", name, "cells"))
		require.NoError(t, err)
		cells[name] = found[0].Name()
	}
	for _, at := range []string{"gossip", "results/pag/cells/3f9c0a12b4de/gossip"} {
		require.NoError(t, os.CopyFS(filepath.Join(dir, at), os.DirFS("../../experiments/evidence/testdata")))
	}
	// Create the files that the examples expect from earlier pages.
	write := func(name, text string) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	write("pings.csv", "from,to,rtt_ms\na,b,10\nb,a,10\na,a,0.1\nb,b,0.1\n")
	write("board.yaml", run("", []string{"list", "profiles", "pi4"}))
	write("sites-suite.yaml", fmt.Sprintf(text, "sites"))
	run("", []string{"sweep", "sites-suite.yaml", "-q"})
	run("", []string{"portal", "genesis", "new", "trial"})
	require.NoError(t, os.Rename(filepath.Join(dir, "trial", "genesis.yaml"), filepath.Join(dir, "genesis.yaml")))
	run("", []string{"cluster", "init", "edge", "--protocol", "pbft", "--f", "1"})
	cell := regexp.MustCompile(`^results/([a-z]+)/cells/[^/]+$`)
	root, err := filepath.Abs("../..")
	require.NoError(t, err)
	verbs, tried := map[string]bool{}, map[string]bool{}
	for _, call := range calls {
		// Run diagram commands at full length, because a diagram shows a specific time range of the run.
		if diagramFile(call) != "" {
			drawDiagram(t, edgebft, strings.ReplaceAll(call, "--protocol yours", "--protocol pbft"))
			continue
		}
		args := splitShellWords(call)[1:]
		for i, a := range args {
			if m := cell.FindStringSubmatch(a); m != nil {
				args[i] = "results/" + m[1] + "/cells/" + cells[m[1]]
			}
			if strings.HasPrefix(a, "docs/results/suites/") {
				args[i] = filepath.Join(root, a)
			}
			if i == 0 {
				continue
			}
			switch args[i-1] {
			case "--duration":
				if strings.Contains(call, "--topology site-") && !strings.Contains(call, "--set") {
					args[i] = "500ms" // on a shared channel, 20 ms can pass without a reply
				} else if !strings.Contains(call, "faults=") && !strings.Contains(call, "after:") {
					args[i] = "20ms"
				}
			case "--seeds":
				args[i] = "20"
			case "--from", "--to":
				if args[0] != "new" { // its --from names an instance
					args[i] = "5ms"
				}
			case "--protocol":
				if a == "yours" {
					args[i] = "pbft"
				}
			}
		}
		switch verb := args[0]; verb {
		case "check":
			if i := slices.Index(args, "--zoo"); i > 0 {
				args = append(args[:i+1], "pbft-hasty") // a bug that the search finds immediately
			}
		case "sim":
			if long := []string{"gossip", "gateways", "faults=", "--mode local", "--machines", "--n 128 ", "--n 1000 ", "--topology lte-m ", "worst-attack"}; slices.ContainsFunc(long, func(s string) bool { return strings.Contains(call, s) }) {
				args = append(args, "--dry-run")
			}
		case "plot", "report", "compare", "replay", "trace", "nines", "list", "schema", "evidence", "version", "--version":
		case "sweep":
			if !slices.Contains([]string{"status", "expand", "index", "merge"}, args[1]) {
				args = append(args, "--dry-run", "-q") // -q skips the pilot runs that estimate the time
			}
		case "reproduce":
			if !slices.Contains(args, "--check") && !slices.Contains(args, "--list") {
				args = append(args, "--list") // only list the experiments
			}
		case "bench":
			args = append(args, "--list") // only list the benchmarks; a test in package bench measures
		case "capacity", "choose", "tune":
			args = append(args, "--dry-run")
		case "new":
			args = append(args, filepath.Join(t.TempDir(), "mine"), "--edgebft", root)
		case "portal":
			if tried[call] {
				continue // a repeated command would refuse to overwrite its files
			}
			if tried[call] = true; slices.Contains(args, "collect") {
				args = append(args, "--help") // "collect" would need the entries of ten parties
			}
			if len(args) > 1 && args[1] != "key" && args[1] != "genesis" || slices.Contains(args, "replace") {
				// These commands run until interrupted, or need a portal. Package portal, TestDemo and TestMarketsManual cover
				// them.
				args = append(args, "--help")
			}
		case "calibrate", "cluster", "gateway", "load", "validate":
			if len(args) > 1 && args[1] == "cert" {
				break // "cluster cert" needs no running replicas
			}
			// Only parse the flags: measurements are slow, and other tests cover real processes.
			args = append(args, "--help")
		default:
			t.Errorf("the test has no shortened form of %q", call)
		}
		verbs[args[0]] = true
		// Several pages show the same command. Run it only once if it does not depend on earlier commands.
		if args[0] == "sim" || args[0] == "check" || slices.Contains(args, "--help") {
			key := strings.Join(args, "\x00")
			if tried[key] {
				continue
			}
			tried[key] = true
		}
		run(call, args)
	}
	return verbs
}
