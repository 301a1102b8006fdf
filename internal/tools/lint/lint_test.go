// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/tools/go/analysis/analysistest"
)

func TestDeterminism(t *testing.T) {
	t.Parallel()
	analysistest.Run(t, analysistest.TestData(), Determinism,
		Module+"/protocols/bad", Module+"/protocols/good", Module+"/rbft/allowed", Module+"/experiments")
}

func TestLayering(t *testing.T) {
	t.Parallel()
	analysistest.Run(t, analysistest.TestData(), Layering,
		Module+"/protocols/layers", Module+"/netsim", Module+"/experiments")
}

func TestDeterministicPackages(t *testing.T) {
	for path, want := range map[string]bool{
		Module + "/protocols":             true,
		Module + "/protocols/pbft":        true,
		Module + "/protocols/raft":        true,
		Module + "/protocols/raft/native": false,
		Module + "/netsim/kernel":         true,
		Module + "/workloads/market":      true,
		Module + "/abstract":              true,
		Module + "/rbft":                  true,
		Module + "/xpaxos":                true,
		Module + "/pag":                   true,
		Module + "/nettcp":                false,
		Module + "/experiments":           false,
		Module + "/protocolsx":            false,
		"example.org/protocols":           false,
	} {
		require.Equal(t, want, Deterministic(path), path)
	}
}

func TestCheckImport(t *testing.T) {
	tests := []struct {
		from, to string
		ok       bool
	}{
		{"protocols", "fmt", true},
		{"protocols", "github.com/tinylib/msgp/msgp", true},
		{"protocols", "github.com/stretchr/testify/require", false},
		{"protocols", "protocols/auth", false},
		{"protocols/auth", "protocols", true},
		{"protocols/auth", "protocols/smr", false},
		{"protocols/smr", "protocols/auth", true},
		{"protocols/pbft", "protocols/smr", true},
		{"protocols/pbft", "protocols/raft", false},
		{"protocols/pbft", "netsim", false},
		{"protocols/pbft", "workloads/market", false},
		{"protocols/mine", "protocols/smr", true},
		{"protocols/mine", "netsim", false},
		{"abstract/backup", "abstract", true},
		{"abstract/backup", "protocols/pbft", true},
		{"rbft", "abstract", true},
		{"rbft", "xpaxos", false},
		{"netsim", "protocols/auth", true},
		{"netsim/observe", "netsim", true},
		{"netsim/observe", "github.com/anishathalye/porcupine", true},
		{"netsim", "protocols/pbft", false},
		{"netsim", "experiments/scenario", false},
		{"nettcp", "netsim", false},
		{"workloads/market", "protocols", true},
		{"workloads/market", "netsim", false},
		{"experiments/explore", "netsim", true},
		{"experiments/catalog", "gonum.org/v1/plot", true},
		{"cmd/edgebft", "", true},
		{"cmd/edgebftd", "experiments/node", true},
		{"internal/cluster", "experiments/node", false},
		{"internal/cluster/clusterclient", "experiments/node", false},
		{"client", "experiments/catalog", false},
		{"cmd/edgebftd", "", false},
		{"internal/cli", "experiments/lab", true},
		{"internal/cli", "", false},
		{"cmd/edgebft", "netsim", false},
		{"cmd/edgebft", "gonum.org/v1/plot", false},
		{"test/conformance", "netsim", true},
		{"internal/base/disk", "internal/contract/view", false},
		{"internal/app/kvstore", "internal/cluster", false},
		{"internal/server/httpgateway", "experiments/exit", true},
		{"internal/server/httpgateway", "experiments/deploy", false},
		{"portal/internal/api", "netsim", false},
		{"portal/internal/api", "experiments/run", false},
		{"experiments/lab", "internal/harness/testenv", false},
		{"util", "fmt", false}, // belongs to no layer
	}
	for _, tt := range tests {
		to := tt.to
		if to == "" {
			to = Module
		} else if layerOf(to) >= 0 {
			to = Module + "/" + to
		}
		why := CheckImport(Module+"/"+tt.from, to)
		require.Equal(t, tt.ok, why == "", "%s -> %s: %q", tt.from, tt.to, why)
		if !tt.ok && tt.from != "util" {
			require.Contains(t, why, tt.to, "the offending import is named")
		}
	}
}

// TestTreeKeepsLayers checks every import of this repository, regardless of build tags.
func TestTreeKeepsLayers(t *testing.T) {
	root := filepath.Join("..", "..", "..")
	_, err := os.Stat(filepath.Join(root, "go.mod"))
	require.NoError(t, err)
	checked := 0
	err = filepath.WalkDir(root, func(file string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if name := d.Name(); d.IsDir() && file != root && (name == "testdata" || name == "tools" || strings.HasPrefix(name, ".")) {
			return filepath.SkipDir
		}
		if d.IsDir() || !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") {
			return nil
		}
		f, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ImportsOnly)
		if err != nil {
			return err
		}
		dir, err := filepath.Rel(root, filepath.Dir(file))
		if err != nil {
			return err
		}
		for _, spec := range f.Imports {
			checked++
			if why := CheckImport(path.Join(Module, filepath.ToSlash(dir)), importPath(spec)); why != "" {
				t.Errorf("%s: %s", file, why)
			}
		}
		return nil
	})
	require.NoError(t, err)
	require.Greater(t, checked, 20, "the walk found the repository")
}

func TestPointerVerb(t *testing.T) {
	for format, want := range map[string]bool{
		"%p": true, "%#p": true, "%-10.3p": true, "x%[1]py": true, "%d%p": true,
		"": false, "%": false, "%%p": false, "%d p": false, "%5": false,
	} {
		require.Equal(t, want, hasPointerVerb(format), "%q", format)
	}
}
