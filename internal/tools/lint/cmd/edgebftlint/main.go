// SPDX-License-Identifier: Apache-2.0

// Command edgebftlint runs the static checks of edgebft: determinism and
// layering. Give it package patterns:
//
//	go run ./internal/tools/lint/cmd/edgebftlint ./...
//
// It exits with a non-zero code if there are findings.
package main

import (
	"golang.org/x/tools/go/analysis/multichecker"

	"github.com/edgebft/edgebft/internal/tools/lint"
)

func main() { multichecker.Main(lint.Determinism, lint.Layering) }
