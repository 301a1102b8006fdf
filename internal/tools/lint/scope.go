// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"go/ast"
	"strings"

	"golang.org/x/tools/go/analysis"
)

// Module is the path of the module that the passes apply to.
const Module = "github.com/edgebft/edgebft"

// deterministic lists the package trees whose code affects a simulated run.
var deterministic = []string{"abstract", "internal/federation", "internal/app/batcher", "internal/app/bundle", "internal/app/clockview", "internal/app/device", "internal/app/opbatch", "internal/app/merkle", "internal/consensus/backoff", "internal/consensus/divergence", "internal/consensus/budget", "internal/follow", "internal/measure/jitter", "internal/measure/portalsim", "internal/consensus/probe", "internal/consensus/stealth", "internal/consensus/zoo", "netsim", "pag", "protocols", "rbft", "workloads", "xpaxos"}

// native lists the exceptions inside those trees: protocols that have their own goroutines and clocks
// (protocols.Native), and so cannot run in the simulator.
var native = []string{"protocols/raft/native"}

// Deterministic reports whether the package with this import path is under the
// determinism rule.
func Deterministic(path string) bool {
	rel, ok := relative(path)
	if !ok {
		return false
	}
	for _, root := range native {
		if within(rel, root) {
			return false
		}
	}
	for _, root := range deterministic {
		if within(rel, root) {
			return true
		}
	}
	return false
}

// relative returns the path of a package inside the module.
func relative(path string) (string, bool) {
	if path == Module {
		return "", true
	}
	return strings.CutPrefix(path, Module+"/")
}

// within reports whether path is root or one of its subpackages.
func within(path, root string) bool {
	return path == root || strings.HasPrefix(path, root+"/")
}

// sources returns the files of a pass that are not tests.
func sources(pass *analysis.Pass) []*ast.File {
	var files []*ast.File
	for _, f := range pass.Files {
		if !strings.HasSuffix(pass.Fset.File(f.FileStart).Name(), "_test.go") {
			files = append(files, f)
		}
	}
	return files
}
