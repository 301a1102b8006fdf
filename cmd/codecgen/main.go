// SPDX-License-Identifier: Apache-2.0

// Command codecgen generates the codecs of a protocol's messages and log records. Add this line to the file that
// declares them, for example messages.go, and run "go generate" to write messages_gen.go:
//
//	//go:generate go run github.com/edgebft/edgebft/cmd/codecgen
//
// In another module, first record the generator's dependencies; "edgebft new instance" and
// "edgebft new protocol --byzantine" do so too:
//
//	go mod edit -tool github.com/edgebft/edgebft/cmd/codecgen && go mod tidy
//
// Every type in the file gets the methods MarshalMsg, UnmarshalMsg and Msgsize. Structs are MessagePack arrays, so
// adding or reordering fields changes the format. A field may be a number, bool, string, protocols.Digest,
// protocols.NodeID, protocols.Tag, a type with a codec (protocols.Request, kit.Certificate, the types of the file), or
// an array or slice of these. Maps, interfaces and recursive types are rejected. A peer can send nil for a pointer.
//
// Decoders reject slices of more than 65,536 elements before they allocate. The field tag `msg:",limit=64"` sets
// another limit, and `msg:"-"` omits a field. The generator is github.com/tinylib/msgp, whose directives also apply.
package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"slices"
	"strings"

	"github.com/tinylib/msgp/gen"
	"github.com/tinylib/msgp/parse"
	"github.com/tinylib/msgp/printer"
)

func main() {
	path := os.Getenv("GOFILE")
	if len(os.Args) == 2 {
		path = os.Args[1]
	}
	if len(os.Args) > 2 || !strings.HasSuffix(path, ".go") {
		fmt.Fprintln(os.Stderr, "usage: codecgen FILE.go (in a //go:generate line, FILE.go is optional)")
		os.Exit(2)
	}
	if err := generate(path); err != nil {
		fmt.Fprintln(os.Stderr, "codecgen:", err)
		os.Exit(1)
	}
}

// generate writes the codecs for the types of a file.
func generate(path string) error {
	directives, err := directivesFor(path)
	if err != nil {
		return err
	}
	set, err := parse.File(path, true, directives)
	if err != nil {
		return err
	}
	out := strings.TrimSuffix(path, ".go") + "_gen.go"
	if base, ok := strings.CutSuffix(path, "_test.go"); ok {
		out = base + "_gen_test.go"
	}
	if err := printer.PrintFile(out, set, gen.Marshal|gen.Unmarshal|gen.Size); err != nil {
		return err
	}
	return os.Chmod(out, 0o644)
}

// directivesFor checks the types of a file and returns the msgp directives for them.
func directivesFor(path string) ([]string, error) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, path, nil, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	directives := []string{
		"limit arrays:65536 maps:0",
		"replace protocols.Digest with:[32]byte",
		"replace protocols.NodeID with:int32",
		"replace protocols.Tag with:uint16",
	}
	specs := make(map[string]ast.Expr) // the types seen so far; a cycle is detected when its last type is added
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl, *ast.ValueSpec:
			return false
		case *ast.Field:
			return !isOmitted(n)
		case *ast.TypeSpec:
			if specs[n.Name.Name] = n.Type; refersTo(n.Type, n.Name.Name, specs, map[string]bool{}) {
				err = errors.Join(err, fmt.Errorf("%s: type %s contains itself, so a peer could overflow the decoder's "+
					"stack; refer to it by digest", positions.Position(n.Pos()), n.Name))
			}
			if _, ok := n.Type.(*ast.StructType); ok {
				directives = append(directives, "tuple "+n.Name.Name)
			}
		case ast.Expr:
			if !isEncodable(n) {
				err = errors.Join(err, fmt.Errorf("%s: %s has no canonical encoding; use a struct or a sorted slice, "+
					"or move a type that is not a message to another file",
					positions.Position(n.Pos()), types.ExprString(n)))
				return false
			}
		}
		return true
	})
	return directives, err
}

func isEncodable(t ast.Expr) bool {
	switch t := t.(type) {
	case *ast.MapType, *ast.InterfaceType, *ast.ChanType, *ast.FuncType:
		return false
	case *ast.Ident:
		return t.Name != "any"
	}
	return true
}

func isOmitted(f *ast.Field) bool { return f.Tag != nil && strings.Contains(f.Tag.Value, `msg:"-"`) }

// refersTo reports whether the encoding of t can contain the named type.
func refersTo(t ast.Expr, name string, specs map[string]ast.Expr, seen map[string]bool) bool {
	switch t := t.(type) {
	case *ast.Ident:
		first := !seen[t.Name]
		seen[t.Name] = true
		return t.Name == name || first && refersTo(specs[t.Name], name, specs, seen)
	case *ast.StarExpr:
		return refersTo(t.X, name, specs, seen)
	case *ast.ArrayType:
		return refersTo(t.Elt, name, specs, seen)
	case *ast.StructType:
		return slices.ContainsFunc(t.Fields.List, func(f *ast.Field) bool {
			return !isOmitted(f) && refersTo(f.Type, name, specs, seen)
		})
	}
	return false
}
