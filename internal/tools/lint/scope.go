// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"go/ast"
	"strings"

	"golang.org/x/tools/go/analysis"
)

// Module is the path of the module that the passes apply to.
const Module = "github.com/edgebft/edgebft"

// deterministicTrees lists the package trees whose code affects a simulated run.
var deterministicTrees = []string{"abstract", "internal/app/federation", "internal/contract/batcher", "internal/contract/bundle", "internal/contract/clockview", "internal/contract/device", "internal/contract/opbatch", "internal/base/merkle", "internal/consensus/backoff", "internal/consensus/divergence", "internal/consensus/budget", "internal/consensus/pacing", "internal/follow", "internal/base/jitter", "internal/measure/portalsim", "internal/measure/sessionsim", "internal/consensus/mutation", "internal/consensus/probe", "internal/consensus/stealth", "internal/consensus/zoo", "netsim", "pag", "protocols", "rbft", "workloads", "xpaxos"}

// nativeTrees lists the exceptions inside deterministicTrees: protocols that have their own goroutines and clocks
// (protocols.Native), and so cannot run in the simulator.
var nativeTrees = []string{"protocols/raft/native"}

// Deterministic reports whether the package with this import path is checked by the [Determinism] pass.
func Deterministic(path string) bool {
	rel, ok := relativePath(path)
	if !ok {
		return false
	}
	for _, root := range nativeTrees {
		if isWithin(rel, root) {
			return false
		}
	}
	for _, root := range deterministicTrees {
		if isWithin(rel, root) {
			return true
		}
	}
	return false
}

// relativePath returns the path of a package inside the module.
func relativePath(path string) (string, bool) {
	if path == Module {
		return "", true
	}
	return strings.CutPrefix(path, Module+"/")
}

// isWithin reports whether path is root or one of its subpackages.
func isWithin(path, root string) bool {
	return path == root || strings.HasPrefix(path, root+"/")
}

// nonTestFiles returns the files of a pass that are not tests.
func nonTestFiles(pass *analysis.Pass) []*ast.File {
	var files []*ast.File
	for _, f := range pass.Files {
		if !strings.HasSuffix(pass.Fset.File(f.FileStart).Name(), "_test.go") {
			files = append(files, f)
		}
	}
	return files
}
