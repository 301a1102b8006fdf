// SPDX-License-Identifier: Apache-2.0

package plain

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/workloads/market"
)

var update = flag.Bool("update", false, "write the table of names in docs/reference/transactions.md")

// docs/reference/transactions.md lists the numbers and names of all enumerations in payloads.
func TestDocumentedEnumNames(t *testing.T) {
	table := []byte("| field (first use of the enumeration) | values |\n|---|---|\n")
	seen := map[reflect.Type]bool{}
	for _, typ := range market.Types() {
		for f := range reflect.TypeOf(market.NewPayload(typ)).Elem().Fields() {
			e := enums[f.Type]
			if e == nil || e == paramEnum || seen[f.Type] {
				continue
			}
			seen[f.Type] = true
			table = fmt.Appendf(table, "| %s of %s |", f.Name, typ)
			for i, name := range e.names {
				table = fmt.Appendf(table, "%s %d %s", map[bool]string{true: ","}[i > 0], e.byName[name], name)
			}
			table = append(table, " |\n"...)
		}
	}
	const file = "../../../docs/reference/transactions.md"
	page, err := os.ReadFile(file)
	require.NoError(t, err)
	before, rest, found := bytes.Cut(page, []byte("<!-- names -->\n"))
	have, after, closed := bytes.Cut(rest, []byte("<!-- end -->\n"))
	require.True(t, found && closed, "%s has lost its table of names", file)
	if *update {
		page = bytes.Join([][]byte{before, []byte("<!-- names -->\n"), table, []byte("<!-- end -->\n"), after}, nil)
		require.NoError(t, os.WriteFile(file, page, 0o644))
		return
	}
	require.Equal(t, string(table), string(have), "go test ./portal/internal/plain -run TestDocumentedEnumNames -update writes the table")
}
