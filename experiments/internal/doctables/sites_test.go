// SPDX-License-Identifier: Apache-2.0

package main

import (
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// TestSitesAreCurrent repeats the trial behind the first row of each table.
func TestSitesAreCurrent(t *testing.T) {
	testenv.Long(t)
	t.Chdir("../../..")
	const page = "docs/results/sites.md"
	text, err := os.ReadFile(page)
	require.NoError(t, err)
	tables := markedSitesPattern.FindAllStringSubmatch(string(text), -1)
	require.NotEmpty(t, tables)
	for _, table := range tables {
		rows, err := readSiteRows(page, table[1])
		require.NoError(t, err)
		printed := parseMarkdownTable(table[2])[1:]
		require.Len(t, printed, len(rows))
		if rows[0].showsLifetime {
			line, err := rows[0].lifetimeMarkdown(t.Context())
			require.NoError(t, err)
			require.Contains(t, table[2], line, "run make tables TABLES='%s'", page)
			continue
		}
		devices, err := strconv.Atoi(strings.ReplaceAll(printed[0][1], ",", ""))
		require.NoError(t, err)
		seed := int64(1)
		if rows[0].Asked == 0 {
			seed += 2 // the seed of the search's last confirmation run
		}
		p, err := rows[0].Try(t.Context(), simulateSite, devices, seed)
		require.NoError(t, err)
		require.Contains(t, table[2], rows[0].markdown(p), "run make tables TABLES='-rerun stale %s'", page)
	}
}
