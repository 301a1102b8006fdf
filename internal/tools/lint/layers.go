// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"fmt"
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

// layer lists what the packages under root may import, besides the standard library and each other.
type layer struct {
	root string
	// allowedImports lists packages of this module: "x" means only package x, and "x/..." also its subpackages.
	allowedImports []string
	// thirdParty lists the permitted third-party modules or packages. nil permits all, and an empty list permits none.
	thirdParty []string
}

// boundedReads replaces os.ReadFile for the files that users name, so every layer may import it.
const boundedReads = "internal/system/bounded"

var noImports = []string{}

const msgp = "github.com/tinylib/msgp"

// layers is the table of import rules. A package belongs to the layer with the longest root that contains it. The root
// "x/..." contains the subpackages of x, but not x itself. The protocols, the simulator's kernel and the workload
// models are the core of this project, so besides the standard library they may use only the few third-party modules
// listed here, mainly the runtime library of the generated codecs.
var layers = []layer{
	{"protocols", []string{"internal/format/canonical"}, []string{msgp}},
	{"protocols/...", baseImports, []string{msgp}}, // a protocol without an entry of its own
	{"protocols/auth", []string{"protocols", "internal/crypto/sigscope", "internal/crypto/edverify"}, []string{msgp}},
	{"protocols/smr", []string{"internal/consensus/edge", "internal/app/wrapper", "internal/app/view", "internal/consensus/divergence", "internal/consensus/padding", "internal/consensus/backoff", "internal/consensus/budget", "internal/consensus/certroute", "internal/consensus/probe", "internal/consensus/vouch", "internal/format/canonical", "protocols", "protocols/auth"}, []string{msgp}},
	{"protocols/adversary", []string{"internal/consensus/mutation", "protocols", "protocols/auth"}, []string{msgp}},
	{"protocols/pbft", baseImports, []string{msgp}},
	{"protocols/aardvark", append([]string{"protocols/pbft"}, baseImports...), []string{msgp}},
	{"protocols/raft", append([]string{"internal/consensus/nativeraft", "protocols/raft/native/internal/nosync", "internal/system/disk", "protocols/raft/native/internal/walfiles"}, baseImports...), []string{msgp, "go.etcd.io/raft/v3", "google.golang.org/protobuf", "github.com/hashicorp/raft", "github.com/hashicorp/raft-wal", "github.com/hashicorp/go-hclog"}},
	{"abstract", protocolImports, []string{msgp}},
	{"rbft", protocolImports, []string{msgp}},
	{"xpaxos", protocolImports, []string{msgp}},
	{"pag", append([]string{"internal/app/undo", "internal/follow"}, protocolImports...), []string{msgp, "github.com/gtank/ristretto255"}},
	{"netsim", []string{"protocols", "protocols/auth", "internal/format/ratetrace", "internal/measure/jitter", "internal/format/strict", "internal/system/cgroup", "internal/measure/clienttap", "internal/crypto/bls", "internal/crypto/edverify"}, []string{msgp, "github.com/anishathalye/porcupine", "github.com/klauspost/compress", "go.yaml.in/yaml/v3"}},
	{"nettcp", []string{"internal/system/netaddr", "internal/consensus/backoff", "internal/app/hoststate", "internal/measure/jitter", "protocols", "protocols/auth", "internal/system/disk", "internal/system/sockets", "internal/crypto/edverify"}, nil},
	{"workloads", []string{"internal/app/usage", "internal/app/clockview", "internal/federation", "internal/format/strict", "internal/app/bundle", "internal/app/batcher", "internal/app/wrapper", "internal/format/canonical", "protocols", "internal/app/merkle", "internal/app/undo", "internal/app/view", "internal/format/csvtable"}, []string{msgp, "go.yaml.in/yaml/v3", "filippo.io/edwards25519", "github.com/tidwall/btree"}},
	{"workloads/market/founding", []string{"workloads/...", "internal/format/strict"}, []string{"go.yaml.in/yaml/v3"}},
	{"experiments", []string{"internal/service/frontend", "internal/app/usageview", "internal/app/clockview", "internal/system/hidden", "internal/system/mdns", "internal/federation/...", "internal/system/memory", "internal/consensus/budget", "internal/consensus/certroute", "internal/app/view", "internal/measure/portalload", "internal/measure/portalsim", "internal/measure/sessionsim", "internal/consensus/mutation", "internal/consensus/stealth", "internal/consensus/edge", "internal/consensus/pacing", "internal/measure/lifetime", "internal/app/usage", "internal/measure/hostprobe", "internal/measure/survey", "internal/system/platform", "internal/system/proc", "internal/system/remotesh", "internal/system/netaddr", "internal/app/hoststate", "internal/system/gcpacer", "internal/app/wrapper", "internal/app/store", "internal/consensus/divergence", "internal/cluster/...", "internal/consensus/padding", "internal/follow/...", "internal/service/followhost", "internal/service/clusterclient", "internal/system/httpserver", "internal/format/safecsv", "protocols/...", "abstract/...", "rbft/...", "xpaxos/...", "pag/...", "netsim/...", "nettcp/...", "workloads/...", "internal/system/disk", "internal/format/strict", "internal/system/ports", "internal/system/cgroup", "internal/consensus/zoo", "internal/harness/scripted", "internal/app/marketmodel", "internal/format/pings", "internal/format/csvtable", "internal/measure/clienttap", "internal/measure/layers", "internal/app/founders", "internal/system/sockets", "internal/crypto/bls", "deploy/systemd"}, nil},
	{"internal/follow", append([]string{"internal/app/wrapper", "internal/app/view", "internal/consensus/padding", "protocols/epoch"}, baseImports...), []string{msgp}},
	{"internal/follow/enrol", []string{"protocols", "protocols/epoch", "internal/format/strict"}, noImports},
	{"internal/follow/relay", append([]string{"internal/follow/...", "pag/...", "protocols/epoch"}, baseImports...), []string{msgp}},
	{"internal/service/followhost", []string{"internal/app/hoststate", "internal/consensus/backoff", "internal/app/view", "internal/app/wrapper", "internal/app/keyproof", "internal/follow/...", "internal/system/disk", "internal/system/httpserver", "protocols/...", "nettcp/..."}, nil},
	{"deploy/systemd", noImports, noImports},
	{"portal", []string{"internal/service/frontend", "internal/app/usage", "internal/app/clockview", "internal/consensus/padding", "internal/service/fedapi", "internal/federation/...", "internal/system/memory", "internal/app/bundle", "internal/app/batcher", "internal/system/netaddr", "internal/app/hoststate", "internal/app/view", "internal/cluster", "internal/system/warn", "internal/follow/...", "internal/service/followhost", "internal/service/clusterclient", "internal/system/httpserver", "internal/format/safecsv", "protocols/...", "abstract/...", "rbft/...", "xpaxos/...", "pag/...", "nettcp/...", "workloads/...", "experiments/node", "experiments/deploy", "experiments/scenario", "internal/app/founders", "internal/system/disk", "internal/format/strict", "internal/harness/testenv"}, nil},
	{"internal/cluster", []string{"internal/consensus/budget", "internal/consensus/certroute", "internal/app/device", "internal/consensus/edge", "internal/consensus/pacing", "internal/consensus/padding", "internal/consensus/stealth", "internal/app/wrapper", "internal/app/store", "internal/system/journal", "internal/cluster/...", "experiments/scenario", "experiments/exit", "experiments/version", "protocols", "protocols/adversary", "protocols/auth", "protocols/epoch", "protocols/smr", "nettcp/...", "netsim/topology", "workloads/...", "internal/follow/...", "internal/crypto/bls", "internal/format/strict", "internal/system/disk", "internal/system/httpserver"}, []string{"go.yaml.in/yaml/v3"}},
	{"internal/cluster/registry", []string{"internal/app/store", "protocols/...", "abstract/...", "rbft", "xpaxos", "workloads", "netsim/topology", "internal/consensus/nativeraft", "internal/consensus/zoo", "internal/format/strict"}, noImports},
	{"internal/service/fedapi", []string{"internal/federation/...", "internal/app/merkle", "protocols/..."}, noImports},
	{"internal/service/software", []string{"internal/system/symlink", "internal/system/disk", "experiments/exit", "portal/client", "protocols/auth", "workloads/market"}, noImports},
	{"internal/service/fedclient", []string{"internal/service/fedapi", "internal/federation", "internal/system/warn", "experiments/exit", "portal/client", "workloads/market"}, noImports},
	{"internal/service/frontend", []string{"internal/cluster", "internal/system/disk", "internal/system/httpserver", "internal/system/netaddr", "internal/system/proc", "internal/system/warn"}, noImports},
	{"internal/service/keystore", []string{"internal/cluster", "internal/system/disk", "experiments/exit", "protocols"}, []string{"go.etcd.io/bbolt", "golang.org/x/sys"}},
	{"internal/consensus/nativeraft", []string{"protocols", "protocols/raft", "internal/consensus/probe", "internal/format/canonical"}, []string{msgp}},
	{"client", []string{"internal/follow", "internal/app/device", "internal/app/keyproof", "internal/cluster", "protocols/epoch", "protocols/smr", "internal/service/clusterclient", "internal/cluster/registry", "protocols", "abstract"}, noImports},
	{"internal/service/deviceadmin", []string{"internal/system/symlink", "experiments/deploy", "experiments/exit", "experiments/node", "internal/app/device", "internal/cluster/...", "internal/format/csvtable", "internal/service/clusterclient", "internal/system/disk"}, []string{"filippo.io/edwards25519"}},
	{"internal/service/clusterclient", []string{"internal/app/device", "internal/consensus/padding", "internal/cluster", "internal/cluster/registry", "experiments/exit", "nettcp", "protocols", "protocols/epoch", "internal/system/disk", "internal/format/strict"}, noImports},
	{"internal/service/httpgateway", []string{"internal/service/frontend", "internal/app/batcher", "internal/app/device", "internal/app/opbatch", "internal/consensus/padding", "internal/crypto/edverify", "internal/service/keystore", "internal/system/netaddr", "internal/cluster", "internal/service/clusterclient", "internal/system/httpserver", "internal/system/disk", "internal/cluster/registry", "experiments/exit", "protocols"}, []string{"golang.org/x/sync", "golang.org/x/time"}},
	{"cmd", []string{"experiments/..."}, []string{"github.com/spf13/cobra", "github.com/spf13/pflag", "github.com/anacrolix/chansync", "golang.org/x/sync", "golang.org/x/term", "golang.org/x/text"}},
	{"cmd/edgebft", []string{""}, noImports}, // the root
	{"cmd/codecgen", noImports, []string{msgp}},
	{"cmd/edgebftd", []string{"experiments/node"}, noImports},
	{"internal/cli", []string{"internal/system/symlink", "internal/cluster", "internal/system/hidden", "internal/system/mdns", "internal/format/hostlist", "internal/system/httpserver", "internal/service/fedapi", "internal/service/fedclient", "internal/service/software", "internal/format/strict", "internal/service/deviceadmin", "internal/system/platform", "internal/system/netaddr", "internal/system/disk", "internal/system/gcpacer", "internal/cluster/registry", "abstract/composition", "internal/measure/netref", "internal/system/warn", "internal/service/httpgateway", "internal/app/statemachine", "experiments/...", "portal", "portal/client", "portal/payer", "internal/app/founders", "workloads/market", "workloads/market/founding"}, []string{"github.com/spf13/cobra", "github.com/spf13/pflag", "github.com/anacrolix/chansync", "golang.org/x/sync", "golang.org/x/term", "golang.org/x/text"}},
	{"test", []string{"..."}, nil},
	{"internal/format/strict", []string{"protocols"}, []string{"go.yaml.in/yaml/v3"}},
	{"internal/app/founders", []string{"internal/system/hidden", "protocols", "protocols/auth", "nettcp", "workloads/...", "internal/format/strict"}, []string{"go.yaml.in/yaml/v3"}},
	{"internal/measure/hostprobe", []string{"experiments/floor", "internal/system/disk", "netsim/profile"}, noImports},
	{"internal/measure/survey", []string{"internal/measure/hostprobe", "protocols", "netsim/..."}, []string{"golang.org/x/sync"}},
	{"internal/measure/portalsim", []string{"internal/app/clockview", "internal/federation/...", "internal/app/batcher", "internal/app/bundle", "internal/app/wrapper", "internal/follow", "protocols/...", "workloads/..."}, noImports},
	{"internal/measure/sessionsim", []string{"internal/app/batcher", "internal/app/bundle", "internal/app/device", "internal/app/opbatch", "internal/app/store", "protocols", "workloads", "workloads/gateway"}, noImports},
	{"internal/measure/portalload", []string{"protocols"}, noImports},
	{"internal/measure/jitter", noImports, noImports},
	{"internal/format/ratetrace", []string{"internal/format/csvtable"}, noImports},
	{"internal/format/csvtable", []string{"protocols"}, noImports},
	{"internal/measure/netref", []string{"protocols", "netsim/...", "experiments/exit", "internal/format/csvtable", "internal/format/ratetrace"}, []string{"golang.org/x/sync"}},
	{"internal/format/pings", []string{"internal/format/csvtable", "internal/format/strict"}, []string{"golang.org/x/text"}},
	{"internal/app/marketmodel", []string{"internal/crypto/sigscope", "internal/federation/...", "protocols", "protocols/auth", "protocols/epoch", "protocols/smr", "workloads/..."}, noImports},
	{"internal/format/canonical", noImports, []string{msgp}},
	{"internal/crypto/sigscope", noImports, noImports},
	{"internal/federation", []string{"internal/app/merkle", "internal/crypto/sigscope", "protocols", "protocols/auth", "protocols/epoch", "protocols/smr"}, noImports},
	{"internal/federation/audit", []string{"internal/federation", "protocols", "workloads/market"}, noImports},
	{"internal/federation/bugs", []string{"internal/app/bundle", "internal/federation/...", "protocols", "workloads/market"}, noImports},
	{"internal/crypto/bls", noImports, []string{"github.com/cloudflare/circl"}},
	{"internal/crypto/edverify", []string{"protocols"}, []string{"filippo.io/edwards25519", "github.com/cloudflare/circl"}},
	{"internal/system/httpserver", noImports, noImports},
	{"internal/format/hostlist", []string{"internal/system/netaddr"}, []string{"golang.org/x/text"}},
	{"internal/format/safecsv", noImports, noImports},
	{boundedReads, noImports, noImports},
	{"internal/system/symlink", noImports, noImports},
	{"internal/system/hidden", noImports, noImports},
	{"internal/system/warn", noImports, noImports},
	{"internal/system/mdns", noImports, []string{"golang.org/x/net"}},
	{"internal/system/netaddr", noImports, noImports},
	{"internal/system/ports", noImports, noImports},
	{"internal/harness/testenv", noImports, noImports},
	{"internal/system/cgroup", noImports, noImports},
	{"internal/system/memory", []string{"internal/system/cgroup"}, noImports},
	{"internal/app/statemachine", []string{"internal/consensus/divergence", "protocols", "workloads", "workloads/load"}, noImports},
	{"internal/app/device", []string{"protocols"}, noImports},
	{"internal/app/opbatch", []string{"internal/app/bundle", "internal/app/device", "protocols"}, noImports},
	{"internal/app/wrapper", []string{"internal/app/opbatch", "internal/app/bundle", "protocols"}, noImports},
	{"internal/app/bundle", noImports, noImports},
	{"internal/app/batcher", []string{"internal/app/bundle", "protocols"}, noImports},
	{"internal/system/gcpacer", noImports, noImports},
	{"internal/app/undo", noImports, noImports},
	{"internal/app/usage", noImports, []string{"github.com/tidwall/btree"}},
	{"internal/app/clockview", []string{"protocols"}, noImports},
	{"internal/app/usageview", []string{"internal/app/usage", "internal/app/wrapper", "protocols"}, noImports},
	{"internal/app/view", noImports, noImports},
	{"internal/app/hoststate", []string{"protocols"}, noImports},
	{"internal/app/merkle", noImports, noImports},
	{"internal/app/keyproof", []string{"internal/app/wrapper", "internal/app/merkle", "protocols"}, noImports},
	{"internal/app/store", []string{"internal/app/usage", "internal/app/device", "internal/app/opbatch", "internal/consensus/divergence", "internal/app/keyproof", "internal/app/merkle", "internal/app/statemachine", "internal/app/undo", "internal/app/view", "protocols", "workloads", "workloads/arrival", "workloads/load"}, []string{"github.com/tidwall/btree"}},
	{"internal/consensus/backoff", []string{"protocols"}, noImports},
	{"internal/consensus/probe", []string{"protocols", "internal/consensus/backoff", "internal/format/canonical"}, []string{msgp}},
	{"internal/consensus/vouch", []string{"protocols", "internal/format/canonical"}, []string{msgp}},
	{"internal/consensus/certroute", []string{"protocols", "internal/format/canonical"}, []string{msgp}},
	{"internal/consensus/edge", []string{"protocols"}, noImports},
	{"internal/consensus/pacing", []string{"protocols"}, noImports},
	{"internal/measure/lifetime", []string{"internal/app/usage"}, noImports},
	{"internal/consensus/mutation", []string{"protocols"}, []string{msgp}},
	{"internal/consensus/stealth", []string{"protocols", "protocols/adversary", "protocols/smr", "internal/consensus/certroute", "internal/consensus/probe"}, noImports},
	{"internal/consensus/zoo", []string{"protocols"}, noImports},
	{"internal/consensus/padding", noImports, noImports},
	{"internal/consensus/divergence", []string{"protocols"}, noImports},
	{"internal/system/journal", []string{"protocols", "internal/system/disk"}, noImports},
	{"internal/consensus/budget", []string{"protocols"}, noImports},
	{"internal/measure/clienttap", []string{"protocols"}, noImports},
	{"internal/measure/layers", []string{"protocols"}, noImports},
	{"internal/harness/browser", []string{"internal/harness/testenv"}, []string{"github.com/stretchr/testify"}},
	{"internal/harness/python", []string{"internal/harness/testenv"}, []string{"github.com/stretchr/testify"}},
	{"internal/harness/netns", []string{"internal/harness/testenv"}, []string{"github.com/stretchr/testify"}},
	{"internal/system/disk", noImports, []string{"golang.org/x/sys"}},
	{"internal/system/platform", noImports, []string{"golang.org/x/sys"}},
	{"internal/system/proc", []string{"internal/system/disk"}, []string{"golang.org/x/sys"}},
	{"internal/system/sockets", noImports, noImports},
	{"internal/system/remotesh", noImports, noImports},
	{"protocols/raft/native/internal/nosync", noImports, []string{"github.com/hashicorp/raft-wal"}},
	{"protocols/raft/native/internal/walfiles", []string{"internal/system/disk", "internal/system/hidden"}, []string{"github.com/hashicorp/raft-wal"}},
	{"internal/harness/largestate", []string{"protocols"}, noImports},
	{"internal/harness/binding", []string{"internal/harness/binding/fields", "protocols", "netsim", "experiments/..."}, []string{msgp}},
	{"internal/harness/binding/fields", []string{"protocols"}, noImports},
	{"internal/tools/tracehash", []string{"experiments/run", "experiments/scenario"}, noImports},
	{"internal/tools/notices", noImports, noImports},
	{"internal/tools/mutants", noImports, []string{"golang.org/x/tools", "golang.org/x/sync"}},
	{"internal/harness/scripted", []string{"protocols", "protocols/auth"}, noImports},
	{"internal/tools/lint", noImports, []string{"golang.org/x/tools", "golang.org/x/exp/apidiff"}},
}

var (
	baseImports     = []string{"internal/consensus/edge", "internal/consensus/pacing", "internal/consensus/divergence", "internal/format/canonical", "protocols", "protocols/auth", "protocols/smr", "protocols/adversary", "internal/consensus/zoo", "internal/consensus/backoff", "internal/consensus/budget", "internal/consensus/certroute", "internal/consensus/probe", "internal/consensus/vouch"}
	protocolImports = []string{"internal/app/wrapper", "internal/consensus/edge", "internal/consensus/pacing", "internal/consensus/divergence", "internal/consensus/backoff", "internal/consensus/budget", "internal/consensus/certroute", "internal/consensus/probe", "internal/consensus/vouch", "internal/format/canonical", "protocols/...", "abstract/...", "internal/consensus/zoo"}
)

// layerOf returns the layer of a package, or nil.
func layerOf(rel string) *layer {
	var best *layer
	for i := range layers {
		l := &layers[i]
		below, onlyBelow := strings.CutSuffix(l.root, "/...")
		if !isWithin(rel, below) || onlyBelow && rel == below {
			continue
		}
		if best == nil || len(below) > len(strings.TrimSuffix(best.root, "/...")) || below == best.root && onlyBelow {
			best = l
		}
	}
	return best
}

// CheckImport returns the reason why the first package may not import the second, or "" if the import is allowed.
// Packages outside the module may import anything.
func CheckImport(from, to string) string {
	from = strings.TrimSuffix(from, "_test")
	rel, ok := relativePath(from)
	if !ok || rel == "" || strings.HasSuffix(rel, ".test") { // .test is a generated test main
		return ""
	}
	l := layerOf(rel)
	if l == nil {
		return fmt.Sprintf("%s belongs to no layer of the architecture: move it into a layer, or add a layer to layers.go", rel)
	}
	target, inside := relativePath(to)
	if !inside {
		return l.checkThirdParty(rel, to)
	}
	if own := layerOf(target); own == l || target == boundedReads {
		return ""
	}
	for _, pattern := range l.allowedImports {
		if base, below := strings.CutSuffix(pattern, "..."); below {
			if base == "" || isWithin(target, strings.TrimSuffix(base, "/")) {
				return ""
			}
		} else if target == pattern {
			return ""
		}
	}
	return fmt.Sprintf("%s may not import %s: room %s may import %s", rel, target, l.root, joinOrNone(l.allowedImports))
}

func (l *layer) checkThirdParty(rel, to string) string {
	first, _, _ := strings.Cut(to, "/")
	if l.thirdParty == nil || !strings.Contains(first, ".") { // the standard library
		return ""
	}
	for _, m := range l.thirdParty {
		if isWithin(to, m) {
			return ""
		}
	}
	return fmt.Sprintf("%s may not import %s: the third-party modules allowed in layer %s are: %s", rel, to, l.root, joinOrNone(l.thirdParty))
}

func joinOrNone(names []string) string {
	if len(names) == 0 {
		return "none"
	}
	return strings.Join(names, ", ")
}
