// SPDX-License-Identifier: Apache-2.0

package test

import (
	"bufio"
	"bytes"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "rewrite the generated tables in the documents")

// countLines counts the non-blank lines of a package, excluding generated code, tests and injected bugs.
func countLines(t *testing.T, dir string) int {
	files, err := filepath.Glob("../" + dir + "/*.go")
	require.NoError(t, err)
	n := 0
	for _, f := range files {
		text, err := os.ReadFile(f)
		require.NoError(t, err)
		if strings.HasSuffix(f, "_test.go") || filepath.Base(f) == "zoo.go" || bytes.Contains(text, []byte("// Code generated")) {
			continue
		}
		for s := bufio.NewScanner(bytes.NewReader(text)); s.Scan(); {
			if len(bytes.TrimSpace(s.Bytes())) > 0 {
				n++
			}
		}
	}
	require.Positive(t, n, dir)
	return n
}

// roundUpLines rounds a line count up for the documentation.
func roundUpLines(n int) int {
	step := 50
	if n > 2000 {
		step = 500
	}
	return (n + step - 1) / step * step
}

// Quorum, Chain and ZLight each need less than a quarter of PBFT's lines, which is the purpose of the Abstract
// framework. docs/concepts/architecture.md lists the counts, rounded up so that small changes to a protocol do not
// change the page.
func TestInstancesAreSmall(t *testing.T) {
	all := countLines(t, "protocols/pbft")
	var rows strings.Builder
	rows.WriteString("| package | lines | relative to PBFT |\n|---|---|---|\n")
	for _, dir := range []string{"protocols/pbft", "abstract/quorum", "abstract/zlight", "abstract/chain", "abstract/backup", "abstract"} {
		n := countLines(t, dir)
		if dir == "abstract/quorum" || dir == "abstract/chain" || dir == "abstract/zlight" {
			require.Less(t, 4*n, all, "%s has %d lines, PBFT has %d", dir, n, all)
		}
		fmt.Fprintf(&rows, "| `%s` | %d | %d %% |\n", dir, roundUpLines(n), 100*roundUpLines(n)/roundUpLines(all))
	}
	requireGeneratedSection(t, "../docs/concepts/architecture.md", "lines of code", rows.String())
}
