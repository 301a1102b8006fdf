// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/tools/go/analysis"
)

// Layering is the pass that checks imports against the architecture.
var Layering = &analysis.Analyzer{
	Name: "layering",
	Doc:  "rejects imports that violate the layers of the architecture",
	Run: func(pass *analysis.Pass) (any, error) {
		for _, f := range nonTestFiles(pass) {
			for _, spec := range f.Imports {
				if why := CheckImport(pass.Pkg.Path(), importPath(spec)); why != "" {
					pass.Reportf(spec.Pos(), "%s", why)
				}
			}
		}
		return nil, nil
	},
}

// layer is a set of packages that import only each other and lower layers.
type layer struct {
	name string
	// trees lists directories, each with its subdirectories. A package belongs to the longest tree that contains it. The
	// prefix "=" excludes the subdirectories.
	trees string
}

// layers is the architecture, lowest layer first. docs/concepts/architecture.md says what belongs in each layer.
var layers = []layer{
	{"base", "internal/base =protocols"},
	{"contract", "internal/contract protocols/auth"},
	{"consensus", "internal/consensus protocols abstract rbft xpaxos pag"},
	{"hosts", "netsim nettcp"},
	{"follow", "internal/follow pag/blocks"},
	{"app", "internal/app workloads"},
	{"cluster", "internal/cluster client deploy experiments/exit experiments/scenario experiments/version"},
	{"server", "internal/server"},
	{"measure", "internal/measure experiments/floor"},
	{"experiments", "experiments"},
	{"portal", "portal"},
	{"cli", "internal/cli"},
	{"testing", "internal/harness internal/tools test portal/internal/portaltest"},
	{"programs", "=. cmd"},
}

// protocolTrees holds the protocols that no other protocol builds on.
const protocolTrees = "rbft xpaxos pag protocols/bullshark protocols/hotstuff protocols/prime protocols/raft " +
	"protocols/simplex protocols/spinning protocols/tendermint"

// separation forbids imports that the order of the layers would allow. It does not apply within one of its trees.
type separation struct{ from, to, except, reason string }

var separations = []separation{
	{
		from: "protocols abstract rbft xpaxos pag", to: protocolTrees,
		reason: "protocols share code only through PBFT, Aardvark, abstract and the shared packages",
	},
	{
		from: "netsim nettcp", to: "netsim nettcp protocols abstract rbft xpaxos pag", except: "=protocols protocols/auth",
		reason: "a host runs any protocol, and does not depend on the other host",
	},
	{
		from: "workloads", to: "netsim nettcp protocols abstract rbft xpaxos pag", except: "=protocols protocols/auth",
		reason: "an application runs on any protocol and host",
	},
	{
		from: "internal/follow internal/server portal", to: "netsim", except: "netsim/topology",
		reason: "deployed code does not depend on the simulator",
	},
	{
		from: "portal", to: "experiments",
		except: "experiments/deploy experiments/exit experiments/node experiments/scenario",
		reason: "a portal needs only a cluster's files and processes",
	},
	{from: "cmd/edgebftd", to: "=. internal/cli portal", reason: "the daemon must stay small"},
	{from: "cmd/edgebft", to: ".", except: "=.", reason: "other programs must be able to do the same with the root package"},
}

const msgp = "github.com/tinylib/msgp"

// allowedModules limits the third-party modules of the code for which this project exists. The longest tree applies.
var allowedModules = map[string][]string{
	"protocols abstract rbft xpaxos internal/consensus internal/follow cmd": {msgp},

	"protocols/raft": {msgp, "go.etcd.io/raft/v3", "google.golang.org/protobuf", "github.com/hashicorp"},
	"pag":            {msgp, "github.com/gtank/ristretto255"},
	"netsim":         {msgp, "github.com/anishathalye/porcupine", "github.com/klauspost/compress", "go.yaml.in/yaml/v3"},

	"workloads internal/app internal/contract": {
		msgp, "go.yaml.in/yaml/v3", "filippo.io/edwards25519", "github.com/tidwall/btree",
	},
}

// treeOf returns the longest of the trees that contains a package, or "". The root package is ".".
func treeOf(rel, trees string) (best string) {
	for tree := range strings.FieldsSeq(trees) {
		if (tree == "="+rel || tree == "." || isWithin(rel, tree)) && len(tree) > len(best) {
			best = tree
		}
	}
	return best
}

// layerOf returns the index of a package's layer, or -1.
func layerOf(rel string) int {
	index, best := -1, ""
	for i, l := range layers {
		if tree := treeOf(rel, l.trees); len(tree) > len(best) {
			index, best = i, tree
		}
	}
	return index
}

// CheckImport returns the reason why the first package may not import the second, or "" if the import is allowed.
// Packages outside the module may import anything.
func CheckImport(from, to string) string {
	rel, ok := relativePath(strings.TrimSuffix(from, "_test"))
	if !ok || strings.HasSuffix(rel, ".test") { // .test is a generated test main
		return ""
	}
	rel = cmp.Or(rel, ".")
	own := layerOf(rel)
	if own < 0 {
		return fmt.Sprintf("%s belongs to no layer: move it into one (see docs/concepts/architecture.md)", rel)
	}
	target, inside := relativePath(to)
	if !inside {
		return checkThirdParty(rel, to)
	}
	target = cmp.Or(target, ".")
	if other := layerOf(target); other > own {
		return fmt.Sprintf("%s may not import %s: layer %s is above layer %s",
			rel, target, layers[other].name, layers[own].name)
	}
	for _, s := range separations {
		tree := treeOf(target, s.to)
		if tree == "" || treeOf(rel, s.from) == "" || treeOf(target, s.except) != "" {
			continue
		}
		if !isWithin(rel, tree) {
			return fmt.Sprintf("%s may not import %s: %s", rel, target, s.reason)
		}
	}
	return ""
}

func checkThirdParty(rel, to string) string {
	var best string
	var allowed []string
	for trees, modules := range allowedModules {
		if tree := treeOf(rel, trees); len(tree) > len(best) {
			best, allowed = tree, modules
		}
	}
	host, _, _ := strings.Cut(to, "/")
	isStandard := !strings.Contains(host, ".")
	if best == "" || isStandard || slices.ContainsFunc(allowed, func(m string) bool { return isWithin(to, m) }) {
		return ""
	}
	return fmt.Sprintf("%s may not import %s: the third-party modules allowed in %s are %s",
		rel, to, best, strings.Join(allowed, ", "))
}
