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

// linesOf counts the lines of a package that somebody wrote and that are not blank, without its tests
// and its deliberate mistakes.
func linesOf(t *testing.T, dir string) int {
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

// rounded is what the documentation says of a count.
func rounded(n int) int {
	step := 50
	if n > 2000 {
		step = 500
	}
	return (n + step - 1) / step * step
}

// Quorum, Chain and ZLight each take less than a quarter of the lines of PBFT, which is what the
// framework is for, and docs/concepts/architecture.md says how many. Counts are rounded up there, so that
// not every change of a protocol is one of that page too.
func TestInstancesAreSmall(t *testing.T) {
	all := linesOf(t, "protocols/pbft")
	var rows strings.Builder
	rows.WriteString("| package | lines | relative to PBFT |\n|---|---|---|\n")
	for _, dir := range []string{"protocols/pbft", "abstract/quorum", "abstract/zlight", "abstract/chain", "abstract/backup", "abstract"} {
		n := linesOf(t, dir)
		if dir == "abstract/quorum" || dir == "abstract/chain" || dir == "abstract/zlight" {
			require.Less(t, 4*n, all, "%s has %d lines, PBFT has %d", dir, n, all)
		}
		fmt.Fprintf(&rows, "| `%s` | %d | %d %% |\n", dir, rounded(n), 100*rounded(n)/rounded(all))
	}
	requireGenerated(t, "../docs/concepts/architecture.md", "lines of code", rows.String())
}
