// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"encoding/json"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/cli/scaffold"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// runInModule runs a command in a directory, and returns its standard output.
func runInModule(t *testing.T, dir, program string, args ...string) []byte {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Env, cmd.Stderr = dir, append(os.Environ(), "GOPROXY=off"), &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%s: %s%s", cmd, out, &stderr)
	return out
}

// goFilesIn returns the Go files below a directory, by relative path.
func goFilesIn(t *testing.T, dir string) map[string]string {
	files := map[string]string{}
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".go") {
			return err
		}
		text, err := os.ReadFile(filepath.Join(dir, name))
		files[name] = string(text)
		return err
	}))
	return files
}

// generateInstanceCopy returns the Go files of a new module with the instance "my"+from.
func generateInstanceCopy(t *testing.T, from string) map[string]string {
	dir := t.TempDir()
	runInModule(t, ".", binary(t), "new", "instance", "my"+from, dir, "--from", from, "--edgebft", "../..")
	return goFilesIn(t, dir)
}

// The test fails if an instance begins to import an internal package that the binary does not embed.
func TestCopiedInstancesAreSelfContained(t *testing.T) {
	for _, from := range scaffold.CopyableInstances {
		files := generateInstanceCopy(t, from)
		require.Contains(t, files, from+"/"+from+".go")
		for name, text := range files {
			require.NotRegexp(t, `edgebft/(\w+/)*internal/|-modfile`, text, name)
		}
	}
}

// addInstanceCopy generates a copy of a built-in instance and merges it into the module "mine", so that all copies need
// only one build.
func addInstanceCopy(t *testing.T, module, from string) {
	for name, text := range generateInstanceCopy(t, from) {
		file := filepath.Join(module, "my"+from, name)
		text = strings.ReplaceAll(text, "example.org/", "example.org/mine/")
		if !strings.Contains(name, "/") {
			file = filepath.Join(module, from+"_"+name)
			text = strings.NewReplacer(
				"kind()", from+"Kind()", "protocol()", from+"Protocol()", "var program", "var "+from+"Program",
				"func Test", "func Test_"+from,
				"func main() { program.Main() }", "func init() { p := "+from+"Program; "+
					"program.Protocols = append(program.Protocols, p.Protocols...); "+
					"program.Instances = append(program.Instances, p.Instances...) }",
			).Replace(text)
		}
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
		require.NoError(t, os.WriteFile(file, []byte(text), 0o644))
	}
}

func TestCopiedInstancesMatchTheirOriginals(t *testing.T) {
	testenv.Long(t)
	module := followTutorial(t, "research/modifying-chain.md", map[string]string{"./mine sweep": `report\.html`})
	for _, from := range scaffold.CopyableInstances {
		addInstanceCopy(t, module, from)
	}
	before := goFilesIn(t, module)
	runInModule(t, module, "go", "generate", "./mychain/...", "./myzlight/...")
	for name, text := range goFilesIn(t, module) {
		assert.Equal(t, before[name], text, "go generate changed %s", name)
	}
	runInModule(t, module, "go", "build", ".")

	simulate := func(name, settings string) (result map[string]any) {
		args := []string{"sim", "--json", "--duration", "6s"}
		for s := range strings.SplitSeq(strings.ReplaceAll(settings, "NAME", name), "; ") {
			args = append(args, "--set", s)
		}
		out := string(runInModule(t, module, "./mine", args...))
		require.NoError(t, json.Unmarshal([]byte(strings.ReplaceAll(out, name, strings.TrimPrefix(name, "my"))), &result))
		result["sim"] = result["sim"].(map[string]any)["trace_hash"]
		delete(result, "cell")
		delete(result, "config_hash")
		return result
	}
	const crash = "faults=[{kind: crash, nodes: [0], at: 2s, for: 1s}]"
	for from, composition := range map[string]string{"chain": "quorum, NAME", "quorum": "NAME, chain", "zlight": "NAME"} {
		for _, settings := range []string{
			"protocol=NAME; topology=lan-10ms; clients=1; " + crash,
			"protocol=NAME; topology=site-2.4ghz; clients=4; options.edge=true; wire=true",
			"protocol=NAME; topology=t3-edge-cloud; clients=4; n=16; workload.app=auctions",
			"protocol=NAME; topology=lan-10ms; clients=128; gateways.count=1; options.edge=true; " + crash,
			"compose=[" + composition + ", backup]; topology=lan-10ms; clients=1; " +
				"faults=[{kind: pause, nodes: [3], at: 1s, for: 300ms}]",
		} {
			assert.Equal(t, simulate(from, settings), simulate("my"+from, settings), "%s: %s", from, settings)
		}
		schedules := func(name string) string {
			out := runInModule(t, module, "./mine", "check", "--show", "--seeds", "50", "--protocol", name)
			return strings.ReplaceAll(string(out), name, from)
		}
		assert.Equal(t, schedules(from), schedules("my"+from))
	}
	runInModule(t, module, "go", "test", "-vet=off", "-short", ".")
}

// The tutorial's test also builds this module, but only in the long tier.
func TestGeneratedInstanceCompiles(t *testing.T) {
	testenv.Campaign(t)
	dir := t.TempDir()
	runInModule(t, ".", binary(t), "new", "instance", "mine", dir, "--edgebft", "../..")
	runInModule(t, dir, "go", "build", "-o", os.DevNull, ".")
}
