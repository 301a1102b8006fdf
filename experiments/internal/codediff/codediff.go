// SPDX-License-Identifier: Apache-2.0

// Package codediff reports whether the code that a recorded result depends on has changed, so that a change to one
// protocol does not invalidate the results of the others.
//
// Git lists the files that differ between two commits. A file matters if its package runs the cells of a suite,
// implements the result's protocol, or is imported directly or indirectly by such a package. Uncertain cases count as a
// change: programs that were built with uncommitted changes, commits that the repository in the working directory does
// not have, and protocols of other modules.
package codediff

import (
	"encoding/json"
	"os/exec"
	"path"
	"reflect"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/protocols"
)

const modulePath = "github.com/edgebft/edgebft"

// These packages import everything that a scenario can select. Their imports are not followed, because a result depends
// only on the packages that its scenario selected.
const (
	catalogPackage  = "experiments/catalog"
	registryPackage = "internal/cluster/registry"
	runnerPackage   = "experiments/internal/runner"
)

// modePackages maps each mode to the package that runs its cells.
var modePackages = map[string]string{scenario.Sim: "experiments/run", scenario.Local: "experiments/deploy", scenario.Cluster: "experiments/remote"}

// commonPackages lists the packages that run a suite's cell and check its result. Every result depends on them.
var commonPackages = []string{catalogPackage, registryPackage, runnerPackage, "experiments/sweep"}

// Checker compares the code that produced a result with the current program. It is safe for concurrent use.
type Checker struct {
	commit  string // the commit of the current program
	catalog *scenario.Catalog
	git     func(args ...string) (string, error)

	mu              sync.Mutex
	changesByCommit map[string]*changes // by the commit of the result
	imports         map[string][]string // direct imports by package directory; nil until readImports succeeds
	dependencyCache map[string]map[string]bool
}

// changes lists the packages that differ between two commits.
type changes struct {
	isDiffKnown bool
	packages    []string // directories
}

// New returns a Checker for a program built at the given revision. It looks up protocols in the catalog c.
func New(now store.Revision, c *scenario.Catalog) *Checker {
	x := &Checker{catalog: c, changesByCommit: map[string]*changes{}, dependencyCache: map[string]map[string]bool{}}
	x.git = func(args ...string) (string, error) {
		out, err := exec.Command("git", args...).Output()
		return string(out), err
	}
	if isCleanCommit(now) && c.Program == "" {
		x.commit = now.Commit
	}
	return x
}

var commitHashPattern = regexp.MustCompile(`^[0-9a-f]{12,64}$`)

// isCleanCommit reports whether a revision is a commit hash without uncommitted changes.
func isCleanCommit(r store.Revision) bool {
	return !r.Dirty && r.DiffHash == "" && commitHashPattern.MatchString(r.Commit)
}

// Same reports whether all code that the manifest's result depends on is unchanged.
func (x *Checker) Same(m *store.Manifest) bool {
	if x.commit == "" || !isCleanCommit(m.Revision) {
		return false
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	c := x.changesSince(m.Revision.Commit)
	if !c.isDiffKnown {
		return false
	}
	if len(c.packages) == 0 {
		return true
	}
	needed := x.dependencies(m)
	return needed != nil && !slices.ContainsFunc(c.packages, func(p string) bool { return needed[p] })
}

// changesSince returns the packages that differ between commit and the current program.
func (x *Checker) changesSince(commit string) *changes {
	if c := x.changesByCommit[commit]; c != nil {
		return c
	}
	c := new(changes)
	x.changesByCommit[commit] = c
	files, err := x.git("diff", "--name-only", "--no-renames", "--no-ext-diff", "-z", commit, x.commit, "--")
	if err != nil || !x.readImports() {
		return c
	}
	for _, f := range strings.Split(strings.TrimSuffix(files, "\x00"), "\x00") {
		switch dir := path.Dir(f); {
		case f == "", strings.HasSuffix(f, "_test.go"), strings.Contains("/"+f, "/testdata/"):
			continue // these files are not part of any program
		case f == "go.mod" || f == "go.sum":
			c.packages = append(c.packages, registryPackage) // a change to a third-party dependency affects every result
		case strings.HasSuffix(f, ".go"):
			c.packages = append(c.packages, dir)
		default: // the nearest enclosing package may embed the file
			for x.imports[dir] == nil && dir != "." {
				dir = path.Dir(dir)
			}
			c.packages = append(c.packages, dir)
		}
	}
	c.isDiffKnown = true
	return c
}

// importLinePattern matches a line of git grep output that imports a package of this module.
var importLinePattern = regexp.MustCompile(`(?m)^[^:]*:([^:]+):\s*(?:import\s+)?(?:[\w.]+\s+)?"` + regexp.QuoteMeta(modulePath) + `(?:/([^"]+))?"`)

// readImports loads the module's import graph, and reports whether it succeeded.
func (x *Checker) readImports() bool {
	if x.imports != nil {
		return true
	}
	files, err := x.git("ls-tree", "-r", "-z", "--name-only", "--full-tree", x.commit)
	if err != nil {
		return false
	}
	lines, err := x.git("grep", "--full-name", "-F", `"`+modulePath, x.commit, "--", ":(top)*.go")
	if err != nil {
		return false
	}
	x.imports = map[string][]string{}
	for _, f := range strings.Split(files, "\x00") {
		if strings.HasSuffix(f, ".go") && !strings.HasSuffix(f, "_test.go") {
			x.imports[path.Dir(f)] = []string{}
		}
	}
	for _, m := range importLinePattern.FindAllStringSubmatch(lines, -1) {
		if dir := path.Dir(m[1]); !strings.HasSuffix(m[1], "_test.go") {
			x.imports[dir] = append(x.imports[dir], path.Clean(m[2]))
		}
	}
	return true
}

// dependencies returns the packages that a result depends on, or nil if they cannot be determined.
func (x *Checker) dependencies(m *store.Manifest) map[string]bool {
	var s struct {
		Protocol string            `json:"protocol"`
		Compose  []json.RawMessage `json:"compose"`
	}
	if json.Unmarshal(m.Scenario, &s) != nil || modePackages[m.Mode] == "" {
		return nil
	}
	roots := append(slices.Clone(commonPackages), modePackages[m.Mode])
	key := m.Mode + " " + s.Protocol
	if len(s.Compose) > 0 {
		key = m.Mode
	}
	if known, ok := x.dependencyCache[key]; ok {
		return known
	}
	if len(s.Compose) == 0 {
		e, err := x.catalog.Registry.Lookup(s.Protocol)
		if err != nil {
			return nil
		}
		own, ok := implementingPackages(e)
		if !ok {
			return nil
		}
		roots = append(roots, own...)
		if len(e.Instances) > 0 {
			s.Compose = make([]json.RawMessage, 1)
		}
	}
	if len(s.Compose) > 0 { // the instances of a composition may run any protocol
		roots = slices.Concat(roots, x.imports[catalogPackage], x.imports[registryPackage])
	}
	needed := map[string]bool{}
	for len(roots) > 0 {
		p := roots[len(roots)-1]
		roots = roots[:len(roots)-1]
		if needed[p] {
			continue
		}
		if needed[p] = true; p != catalogPackage && p != registryPackage && p != runnerPackage {
			roots = append(roots, x.imports[p]...)
		}
	}
	x.dependencyCache[key] = needed
	return needed
}

// implementingPackages returns the packages that define the functions of a protocol's entry. ok is false if any of them
// is outside this module.
func implementingPackages(e *protocols.Entry) (packages []string, ok bool) {
	for _, f := range []any{e.NewReplica, e.NewClient, e.Messages, e.Observers, e.Replicas} {
		v := reflect.ValueOf(f)
		if v.IsNil() {
			continue
		}
		name := runtime.FuncForPC(v.Pointer()).Name() // module/protocols/pbft.Protocol.func1
		dir, base := path.Split(name)
		base, _, _ = strings.Cut(base, ".")
		p, inside := strings.CutPrefix(dir+base, modulePath+"/")
		if !inside {
			return nil, false
		}
		packages = append(packages, p)
	}
	return packages, true
}
