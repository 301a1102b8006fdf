// SPDX-License-Identifier: Apache-2.0

package simplex

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// sources returns the files of a package by name, without tests and injected bugs.
func sources(t *testing.T, dir string) map[string]string {
	paths, err := filepath.Glob(filepath.Join(dir, "*.go"))
	require.NoError(t, err)
	files := map[string]string{}
	for _, path := range paths {
		if name := filepath.Base(path); !strings.HasSuffix(name, "_test.go") && name != "zoo.go" {
			text, err := os.ReadFile(path)
			require.NoError(t, err)
			files[name] = string(text)
		}
	}
	require.NotEmpty(t, files)
	return files
}

func TestRulesAreShort(t *testing.T) {
	code := regexp.MustCompile(`(?m)^\t*[^\s/]`)
	var simplex, minimmit int
	for name, text := range sources(t, ".") {
		if lines := len(code.FindAllString(text, -1)); name == "minimmit.go" {
			minimmit += lines
		} else if !slices.Contains([]string{"attacks.go", "evidence.go"}, name) { // these only test the protocols
			simplex += lines
		}
	}
	t.Logf("Simplex has %d lines and Minimmit %d more", simplex, minimmit)
	require.LessOrEqual(t, simplex, 300)
	require.LessOrEqual(t, minimmit, 150)
}

func TestOnlyPublicPackagesAreImported(t *testing.T) {
	internal := regexp.MustCompile(`"github\.com/\S*/internal\b\S*"`)
	for _, dir := range []string{".", "../kit/blockchain"} {
		for name, text := range sources(t, dir) {
			require.Empty(t, internal.FindString(text), "%s/%s", dir, name)
		}
	}
}
