// SPDX-License-Identifier: Apache-2.0

// Command strict rewrites msgp-generated codecs to reject non-canonical input: they decode with package canonical, and
// each type gets a marker method. Usage: strict FILE
package main

import (
	"bytes"
	"fmt"
	"go/format"
	"os"
	"regexp"
)

var (
	decoder = regexp.MustCompile(`(?ms)^func \(z \*(\w+)\) UnmarshalMsg\(.*?^}$`)
	reads   = regexp.MustCompile(`\bmsgp\.(Read(?:Uint64|Uint32|Uint8|Int32|ArrayHeader|Exact)Bytes|ReadBytesHeader)\b`)
	left    = regexp.MustCompile(`\bmsgp\.(?:Read\w*|Skip)\b`)
	// alike are those that accept one form only.
	alike = regexp.MustCompile(`^msgp\.Read(?:Bool|Nil)Bytes$`)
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
	data, err = strict(data)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return os.WriteFile(path, data, 0o644)
}

// strict leaves types alone that are written as maps: there is more than one form of those.
func strict(data []byte) ([]byte, error) {
	var types []string
	data = decoder.ReplaceAllFunc(data, func(f []byte) []byte {
		name := decoder.FindSubmatch(f)[1]
		rewritten := reads.ReplaceAll(f, []byte("canonical.$1"))
		for _, read := range left.FindAll(rewritten, -1) {
			if !alike.Match(read) {
				return f
			}
		}
		types = append(types, string(name))
		return rewritten
	})
	data = bytes.Replace(data, []byte("import (\n"), []byte("import (\n\t\"github.com/edgebft/edgebft/internal/canonical\"\n"), 1)
	for _, name := range types {
		data = fmt.Appendf(data, "\n// Canonical returns z: UnmarshalMsg takes nothing that MarshalMsg would not write.\nfunc (z *%s) Canonical() any { return z }\n", name)
	}
	return format.Source(data)
}
