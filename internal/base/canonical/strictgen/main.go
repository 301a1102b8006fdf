// SPDX-License-Identifier: Apache-2.0

// Command strictgen rewrites msgp-generated codecs to reject non-canonical input. The rewritten codecs decode with package
// canonical, and each type gets a method that marks it as canonical. Usage: strict NAME_gen.go, where NAME.go declares
// the types.
package main

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"os"
	"regexp"
	"slices"
	"strings"
)

var (
	decoderPattern         = regexp.MustCompile(`(?ms)^func \(z \*(\w+)\) UnmarshalMsg\(.*?^}$`)
	replaceableReadPattern = regexp.MustCompile(`\bmsgp\.(Read(?:Uint64|Uint32|Uint8|Int32|ArrayHeader|Exact)Bytes|ReadBytesHeader)\b`)
	msgpReadPattern        = regexp.MustCompile(`\bmsgp\.(?:Read\w*|Skip)\b`)
	// singleEncodingReadPattern matches the msgp readers that accept only one encoding.
	singleEncodingReadPattern = regexp.MustCompile(`^msgp\.Read(?:Bool|Nil)Bytes$`)
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: strict FILE")
		os.Exit(2)
	}
	if err := rewrite(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "strict:", err)
		os.Exit(1)
	}
}

func rewrite(path string) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	source, err := parser.ParseFile(token.NewFileSet(), strings.TrimSuffix(path, "_gen.go")+".go", nil, 0)
	if err != nil {
		return err
	}
	data, err = makeDecodersStrict(data, source)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return os.WriteFile(path, data, 0o644)
}

// makeDecodersStrict rewrites the decoders in data. It skips types that are encoded as maps, because a map has several
// encodings.
func makeDecodersStrict(data []byte, source *ast.File) ([]byte, error) {
	var types []string
	lax := map[string]bool{}
	data = decoderPattern.ReplaceAllFunc(data, func(f []byte) []byte {
		name := decoderPattern.FindSubmatch(f)[1]
		rewritten := replaceableReadPattern.ReplaceAll(f, []byte("canonical.$1"))
		for _, read := range msgpReadPattern.FindAll(rewritten, -1) {
			if !singleEncodingReadPattern.Match(read) {
				lax[string(name)] = true
				return bytes.ReplaceAll(f, []byte("msgp.ReadStringBytes"), []byte("canonical.ReadStringBytes"))
			}
		}
		types = append(types, string(name))
		return rewritten
	})
	data = bytes.Replace(data, []byte("import (\n"), []byte("import (\n\t\"github.com/edgebft/edgebft/internal/base/canonical\"\n"), 1)
	addContainingTypes(lax, source)
	for _, name := range types {
		if lax[name] {
			data = fmt.Appendf(data, "\n// Canonical returns nil, because a field of z accepts several encodings.\n"+
				"func (z *%s) Canonical() any { return nil }\n", name)
			continue
		}
		data = fmt.Appendf(data, "\n// Canonical returns z: UnmarshalMsg takes nothing that MarshalMsg would not write.\nfunc (z *%s) Canonical() any { return z }\n", name)
	}
	return format.Source(data)
}

// addContainingTypes extends the given set of type names. It adds every type in source that contains a type of the set,
// directly or indirectly.
func addContainingTypes(types map[string]bool, source *ast.File) {
	for before := 0; before < len(types); {
		before = len(types)
		for n := range ast.Preorder(source) {
			if spec, ok := n.(*ast.TypeSpec); ok && refersTo(spec.Type, types) {
				types[spec.Name.Name] = true
			}
		}
	}
}

func refersTo(e ast.Expr, types map[string]bool) bool {
	switch e := e.(type) {
	case *ast.Ident:
		return types[e.Name]
	case *ast.StarExpr:
		return refersTo(e.X, types)
	case *ast.ArrayType:
		return refersTo(e.Elt, types)
	case *ast.StructType:
		return slices.ContainsFunc(e.Fields.List, func(f *ast.Field) bool { return refersTo(f.Type, types) })
	}
	return false
}
