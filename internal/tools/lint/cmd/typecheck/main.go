// SPDX-License-Identifier: Apache-2.0

// Command typecheck type-checks packages, their tests and their dependencies for the platform in GOOS and GOARCH. Unlike
// go vet, it compiles nothing, so it is cheap with an empty build cache.
package main

import (
	"log"
	"os"

	"golang.org/x/tools/go/packages"
)

func main() {
	mode := packages.NeedName | packages.NeedImports | packages.NeedDeps | packages.NeedTypes | packages.NeedSyntax
	list, err := packages.Load(&packages.Config{Mode: mode | packages.NeedTypesSizes, Tests: true}, os.Args[1:]...)
	if err != nil {
		log.Fatal(err)
	}
	if packages.PrintErrors(list) > 0 {
		os.Exit(1)
	}
}
