// SPDX-License-Identifier: Apache-2.0

package golden

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// flagLine matches a flag in the help of either program, with the name of its value. defaultPattern matches the default
// at the end of the flag's description.
var (
	flagLine       = regexp.MustCompile(`(?m)^ +(?:-\w, )?(--?[a-z][a-z-]*)(?: (\w+))?(?:$|  +(.*))`)
	defaultPattern = regexp.MustCompile(`.*\(default(:?) (.*)\)$`)
	aliasPattern   = regexp.MustCompile(`\(alias: (--[a-z-]+)\)`)
	exitCodeLine   = regexp.MustCompile(`(?m)^ +(\d+)  (.+)$`)
)

// rewordedExitCodes maps released exit code descriptions to their current wording, which has the same meaning.
var rewordedExitCodes = map[string]string{
	"a safety invariant was violated; the line that reproduces it is printed":                "a safety invariant was violated; the command that reproduces the violation is printed",
	"the measurement is not valid: generator overloaded, replay diverged, merge in conflict": "invalid measurement: the load generator was overloaded, a replay diverged, or merged results conflict",
	"interrupted; the same command goes on where it stopped":                                 "interrupted; rerun the command to resume",
}

type flagInfo struct {
	Value, Default, Alias string
	// Computed is set if Default describes how the command chooses the value.
	Computed bool
}

// parseFlags returns the flags in a help text. An alias has the type and default of the flag that lists it.
func parseFlags(help string) map[string]flagInfo {
	out := map[string]flagInfo{}
	help = strings.ReplaceAll(help, "\n    \t", "  ") // edgebftd describes a flag on the next line
	for _, m := range flagLine.FindAllStringSubmatch(help, -1) {
		p := flagInfo{Value: m[2]}
		if d := defaultPattern.FindStringSubmatch(m[3]); d != nil && d[2] != "[]" {
			p.Default, p.Computed = d[2], d[1] != ""
		}
		for _, alias := range aliasPattern.FindAllStringSubmatch(m[3], -1) {
			out[alias[1]] = p
			p.Alias = alias[1]
		}
		out[m[1]] = p
	}
	return out
}

// TestCommands compares the help of every released command with its current help. All flags must still exist with the
// same value types, and exit codes must keep their meaning. TestDefaults compares the defaults.
func TestCommands(t *testing.T) {
	forEachGoldenFile(t, "interface/help.txt", func(t *testing.T, path string) {
		t.Parallel()
		data, err := os.ReadFile(path)
		require.NoError(t, err)
		sections := strings.Split("\n"+string(data), "\n$ ")[1:]
		known := 0
		for _, old := range testenv.Sample(sections, 16) {
			line, old, _ := strings.Cut(old, "\n")
			words := strings.Fields(line)
			// Ignore the exit code: edgebftd used to exit with code 2 after printing its help.
			text, _ := exec.Command(testenv.Program(t, words[0]), words[1:]...).CombinedOutput()
			now := string(text)
			if _, usage, ok := strings.Cut(old, "\nUsage:\n"); ok {
				usage, _, _ = strings.Cut(usage, "\n")
				command := strings.TrimSuffix(line, " --help")
				require.Contains(t, usage, command)
				require.Contains(t, now, "\nUsage:\n  "+command, "the command is gone")
			}
			current := parseFlags(now)
			for name, was := range parseFlags(old) {
				is, ok := current[name]
				require.True(t, ok, "%s: %s is gone", line, name)
				require.Equal(t, was.Value, is.Value, "%s: %s", line, name)
				// the old flag is now an alias; check that the command still accepts it
				if strings.Contains(now, "(alias: "+name+")") {
					args := append(slices.Clone(words[1:]), name+"=0")
					out, err := exec.Command(testenv.Program(t, words[0]), args...).CombinedOutput()
					require.NoError(t, err, "%s: %s: %s", line, name, out)
				}
				known++
			}
			for _, code := range exitCodeLine.FindAllStringSubmatch(old, -1) {
				require.Regexp(t, `(?m)^ +`+code[1]+`  `+regexp.QuoteMeta(cmp.Or(rewordedExitCodes[code[2]], code[2])), now, "an exit code has another meaning")
				known++
			}
		}
		require.Greater(t, known, testenv.Size(0, 200), "too few flags and exit codes were parsed")
	})
}

// TestKeys compares the schemas of the file formats with those of earlier releases. Every key must still exist, and
// accept all values that it accepted before.
func TestKeys(t *testing.T) {
	forEachGoldenFile(t, "interface/*.schema.json", func(t *testing.T, path string) {
		format, _, _ := strings.Cut(filepath.Base(path), ".")
		var was, is map[string]any
		data, err := os.ReadFile(path)
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(data, &was))
		require.NoError(t, json.Unmarshal(queryEdgebft(t, "schema", format), &is))
		require.NotEmpty(t, was["properties"])
		require.Empty(t, schemaRegressions(format, was, is, format == "result"))
	})
}

// schemaRegressions lists the incompatible changes from an old schema to the current one. In an output format, required
// keys must stay required. In an input format, optional keys must stay optional.
func schemaRegressions(at string, was, is map[string]any, output bool) (out []string) {
	if is == nil {
		return []string{at + " is gone"}
	}
	if either, _ := is["anyOf"].([]any); output && was["type"] == "number" && len(either) == 2 {
		// Allow a number to become "number or null". Earlier releases wrote a wrong number where the value is now null.
		is = either[0].(map[string]any)
	}
	for key, old := range was {
		now := is[key]
		switch key {
		case "properties":
			current, _ := now.(map[string]any)
			for name, p := range old.(map[string]any) {
				q, _ := current[name].(map[string]any)
				out = append(out, schemaRegressions(at+"."+name, p.(map[string]any), q, output)...)
			}
		case "items", "additionalProperties":
			if p, ok := old.(map[string]any); ok {
				q, _ := now.(map[string]any)
				out = append(out, schemaRegressions(at+"[]", p, q, output)...)
			}
		case "enum":
			current, _ := now.([]any)
			for _, v := range old.([]any) {
				if now != nil && !slices.Contains(current, v) {
					out = append(out, fmt.Sprintf("%s may not be %v any more", at, v))
				}
			}
		case "minimum", "minItems", "minProperties":
			if now != nil && now.(float64) > old.(float64) {
				out = append(out, fmt.Sprintf("%s: %s is %v, was %v", at, key, now, old))
			}
		case "maximum", "maxItems":
			if now != nil && now.(float64) < old.(float64) {
				out = append(out, fmt.Sprintf("%s: %s is %v, was %v", at, key, now, old))
			}
		case "required":
			for _, name := range old.([]any) {
				if current, _ := now.([]any); output && !slices.Contains(current, name) {
					out = append(out, fmt.Sprintf("%s.%v may be missing", at, name))
				}
			}
		case "anyOf":
			if !output && now == nil { // the current schema accepts any value
				continue
			}
			current, _ := now.([]any)
			for i, p := range old.([]any) {
				var q map[string]any
				if i < len(current) {
					q = current[i].(map[string]any)
				}
				out = append(out, schemaRegressions(fmt.Sprintf("%s anyOf[%d]", at, i), p.(map[string]any), q, output)...)
			}
		case "type", "pattern":
			if !output && now == nil { // the current schema accepts any value
				continue
			}
			if !output && key == "pattern" && strings.HasPrefix(fmt.Sprint(now), fmt.Sprint(old)+"|") {
				continue // an alternative added to the pattern cannot reject previously valid input
			}
			out = append(out, missingOrChanged(at+" "+key, old, now)...)
		}
	}
	if current, _ := is["required"].([]any); !output {
		before, _ := was["required"].([]any)
		for _, name := range current {
			if !slices.Contains(before, name) {
				out = append(out, fmt.Sprintf("%s.%v is now required", at, name))
			}
		}
	}
	return out
}

// TestNames checks that all protocols, workloads, faults and other names that earlier releases listed still exist, with
// the same options and defaults.
func TestNames(t *testing.T) {
	type entry struct {
		Name    string
		Options []struct{ Name, Default string }
	}
	read := func(t *testing.T, text []byte) map[string]string {
		var list []entry
		require.NoError(t, json.Unmarshal(text, &list))
		out := map[string]string{}
		for _, e := range list {
			out[e.Name] = ""
			for _, o := range e.Options {
				out[e.Name+", option "+o.Name] = o.Default
			}
		}
		return out
	}
	forEachGoldenFile(t, "interface/*s.json", func(t *testing.T, path string) {
		what := strings.TrimSuffix(filepath.Base(path), ".json")
		data, err := os.ReadFile(path)
		require.NoError(t, err)
		was, is := read(t, data), read(t, queryEdgebft(t, "list", what, "--json"))
		require.NotEmpty(t, was)
		for name, value := range was {
			current, exists := is[name]
			require.True(t, exists, "%s is gone", name)
			require.Equal(t, value, current, "the default of %s", name)
		}
	})
}
