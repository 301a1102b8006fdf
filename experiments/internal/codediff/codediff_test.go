// SPDX-License-Identifier: Apache-2.0

package codediff

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

// stubRepository is a repository with minimal stubs of the relevant packages of this module.
var stubRepository = map[string]string{
	"go.mod":                                "module " + modulePath + "\n",
	"README.md":                             "a",
	"edgebft.go":                            "package edgebft\n",
	"experiments/catalog/catalog.go":        "import \"" + modulePath + "/internal/cluster/registry\"\n",
	"internal/cluster/registry/registry.go": `import (` + "\n\t\"" + modulePath + "/protocols/pbft\"\n\tx \"" + modulePath + "/xpaxos\"\n\t\"" + modulePath + "/rbft\"\n\t\"" + modulePath + "/abstract\"\n)",
	"experiments/internal/runner/runner.go": "import \"" + modulePath + "/experiments/run\"\nimport \"" + modulePath + "/experiments/deploy\"\n",
	"experiments/sweep/sweep.go":            "package sweep\n",
	"experiments/run/run.go":                "import \"" + modulePath + "/netsim\"\nimport \"" + modulePath + "/experiments/catalog\"\n",
	"experiments/run/run_test.go":           "import \"" + modulePath + "/rbft\"\n",
	"experiments/deploy/deploy.go":          "import \"" + modulePath + "/nettcp\"\nimport \"" + modulePath + "/internal/cluster/registry\"\n",
	"experiments/figure/figure.go":          "package figure\n",
	"netsim/sim.go":                         "const path = \"" + modulePath + "/rbft\"\n",
	"netsim/data/lan.yaml":                  "a",
	"netsim/testdata/trace":                 "a",
	"nettcp/host.go":                        "package nettcp\n",
	"protocols/pbft/pbft.go":                "package pbft\n",
	"xpaxos/xpaxos.go":                      "package xpaxos\n",
	"rbft/rbft.go":                          "import \"" + modulePath + "/protocols/pbft\"\n",
	"abstract/abstract.go":                  "package abstract\n",
}

// A change invalidates exactly the results that depend on the changed file.
func TestSame(t *testing.T) {
	testenv.Needs(t, "git")
	dir := t.TempDir()
	git := func(args ...string) (string, error) {
		c := exec.Command("git", append([]string{"-c", "user.name=t", "-c", "user.email=t@localhost", "-c", "commit.gpgsign=false"}, args...)...)
		c.Dir, c.Env = dir, append(os.Environ(), "GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_NOSYSTEM=1")
		out, err := c.Output()
		return string(out), err
	}
	write := func(name, text string) {
		path := filepath.Join(dir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
	}
	commit := func() string {
		for _, args := range [][]string{{"add", "-A"}, {"commit", "-q", "-m", "c"}} {
			_, err := git(args...)
			require.NoError(t, err)
		}
		id, err := git("rev-parse", "HEAD")
		require.NoError(t, err)
		return strings.TrimSpace(id)
	}
	_, err := git("init", "-q")
	require.NoError(t, err)
	for name, text := range stubRepository {
		write(name, text)
	}
	known := &scenario.Catalog{Registry: catalog.Protocols()}
	results := []struct{ name, mode, scenario string }{
		{"pbft", scenario.Sim, `{"protocol": "pbft"}`},
		{"rbft", scenario.Sim, `{"protocol": "rbft"}`},
		{"xpaxos", scenario.Sim, `{"protocol": "xpaxos"}`},
		{"aliph", scenario.Sim, `{"protocol": "aliph"}`},
		{"composed", scenario.Sim, `{"compose": ["quorum", "backup"]}`},
		{"real", scenario.Local, `{"protocol": "xpaxos"}`},
	}
	before := commit()
	for _, x := range []struct{ file, stale string }{
		{"README.md", ""},
		{"experiments/figure/figure.go", ""},
		{"experiments/run/run_test.go", ""},
		{"netsim/testdata/trace", ""},
		{"rbft/rbft.go", "rbft aliph composed"},
		{"protocols/pbft/pbft.go", "pbft rbft aliph composed"},
		{"xpaxos/xpaxos.go", "xpaxos aliph composed real"},
		{"nettcp/host.go", "real"},
		{"netsim/sim.go", "pbft rbft xpaxos aliph composed"},
		{"netsim/data/lan.yaml", "pbft rbft xpaxos aliph composed"},
		{"experiments/catalog/catalog.go", "pbft rbft xpaxos aliph composed real"},
		{"internal/cluster/registry/registry.go", "pbft rbft xpaxos aliph composed real"},
		{"go.mod", "pbft rbft xpaxos aliph composed real"},
	} {
		write(x.file, stubRepository[x.file]+"// changed\n")
		after := commit()
		c := New(store.Revision{Commit: after}, known)
		c.git = git
		var stale []string
		for _, r := range results {
			if !c.Same(&store.Manifest{Mode: r.mode, Revision: store.Revision{Commit: before}, Scenario: []byte(r.scenario)}) {
				stale = append(stale, r.name)
			}
		}
		require.Equal(t, x.stale, strings.Join(stale, " "), x.file)
		before = after
	}

	// Uncertain cases count as a change.
	m := func(r store.Revision, protocol string) *store.Manifest {
		return &store.Manifest{Mode: scenario.Sim, Revision: r, Scenario: []byte(`{"protocol": "` + protocol + `"}`)}
	}
	check := func(now store.Revision, c *scenario.Catalog, of *store.Manifest) bool {
		x := New(now, c)
		x.git = git
		return x.Same(of)
	}
	here := store.Revision{Commit: before}
	write("README.md", "c")
	next := store.Revision{Commit: commit()}
	require.True(t, check(next, known, m(here, "pbft")))
	require.False(t, check(next, known, m(store.Revision{Commit: strings.Repeat("0", 40)}, "pbft")), "no such commit")
	require.False(t, check(next, known, m(store.Revision{Commit: before, Dirty: true}, "pbft")))
	require.False(t, check(store.Revision{Commit: next.Commit, DiffHash: "a"}, known, m(here, "pbft")))
	require.False(t, check(store.Revision{}, known, m(here, "pbft")))
	require.False(t, check(next, &scenario.Catalog{Registry: known.Registry, Program: "mine"}, m(here, "pbft")), "another program")
	write("nettcp/host.go", "package nettcp")
	next = store.Revision{Commit: commit()}
	require.False(t, check(next, known, m(here, "unknown")))
	_, inside := implementingPackages(&protocols.Entry{Replicas: runtime.GOMAXPROCS})
	require.False(t, inside, "a protocol of another module")
}
