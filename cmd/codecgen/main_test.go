// SPDX-License-Identifier: Apache-2.0

package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// This test covers only the generator. The tests of protocols/kit run the generated code.
func TestGenerate(t *testing.T) {
	for _, c := range []struct{ name, source, want, refusal string }{
		{name: "tuple", source: "type vote struct{ view, Slot uint64 }", want: "append(o, 0x92)"},
		{name: "node", source: "type V struct{ By []protocols.NodeID }", want: "ReadInt32Bytes"},
		{name: "own limit", source: "type V struct{ B []byte `msg:\",limit=77\"` }", want: "> 77"},
		{name: "omitted map", source: "type V struct{ A bool; m map[int]int `msg:\"-\"` }", want: "append(o, 0x91)"},
		{name: "map", source: "type V struct{ M map[string]int }", refusal: "m.go:3:18: map[string]int has no canonical"},
		{name: "interface", source: "type V struct{ M []any }", refusal: "any has no canonical"},
		{name: "recursion", source: "type A struct{ B []B }; type B struct{ A *A }", refusal: "type B contains itself"},
		{name: "field named like its struct", source: "type A struct{ A protocols.A }", want: "z.A.MarshalMsg"},
		{name: "no types", refusal: "no definitions"},
		{name: "syntax", source: "type V struct{", refusal: "expected"},
	} {
		t.Run(c.name, func(t *testing.T) {
			base := filepath.Join(t.TempDir(), "m")
			head := "\ufeffpackage p\r\nimport \"github.com/edgebft/edgebft/protocols\"\r\n"
			require.NoError(t, os.WriteFile(base+".go", []byte(head+c.source), 0o600))
			err := generate(base + ".go")
			if c.refusal != "" {
				require.ErrorContains(t, err, c.refusal)
				require.NoFileExists(t, base+"_gen.go")
				return
			}
			require.NoError(t, err)
			code, err := os.ReadFile(base + "_gen.go")
			require.NoError(t, err)
			require.Contains(t, string(code), c.want)
			require.NotContains(t, string(code), "/internal/")
		})
	}
}
