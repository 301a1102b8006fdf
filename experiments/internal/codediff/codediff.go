// SPDX-License-Identifier: Apache-2.0

// Package codediff reports whether the code that a recorded result depends on has changed, so that a change to one
// protocol does not invalidate the results of the others.
//
// Git lists the files that differ between two commits. A file matters if its package is one that runs cells, one that
// implements the protocol of the result, or imported by these, directly or not. Uncertain cases count as a change:
// programs that were built with uncommitted changes, commits that the repository in the working directory does not
// have, and protocols of other modules.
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

const module = "github.com/edgebft/edgebft"

// These packages import what a scenario may choose from. Only what it did choose matters.
const (
	publicRegistry = "experiments/catalog"
	registry       = "internal/cluster/registry"
	runner         = "experiments/internal/runner"
)

// modes are the packages that run cells of each mode.
var modes = map[string]string{scenario.Sim: "experiments/run", scenario.Local: "experiments/deploy", scenario.Cluster: "experiments/remote"}

// common are the packages that every result depends on: those that run a cell and judge its result.
var common = []string{publicRegistry, registry, runner, "experiments/sweep"}

// Checker compares results with the present program. It may be used concurrently.
type Checker struct {
	commit  string // of the present program
	catalog *scenario.Catalog
	git     func(args ...string) (string, error)

	mu      sync.Mutex
	changed map[string]*changes // by the commit of the result
	imports map[string][]string // of each package, by its directory; nil before they were read
	closure map[string]map[string]bool
}

// changes are what two commits differ in.
type changes struct {
	known    bool
	packages []string // directories
}

// New returns a Checker for a program with that revision, which looks protocols up in the catalog.
func New(now store.Revision, c *scenario.Catalog) *Checker {
	x := &Checker{catalog: c, changed: map[string]*changes{}, closure: map[string]map[string]bool{}}
	x.git = func(args ...string) (string, error) {
		out, err := exec.Command("git", args...).Output()
		return string(out), err
	}
	if committed(now) && c.Program == "" {
		x.commit = now.Commit
	}
	return x
}

var hash = regexp.MustCompile(`^[0-9a-f]{12,64}$`)

// committed reports whether the commit says all about the code.
func committed(r store.Revision) bool {
	return !r.Dirty && r.DiffHash == "" && hash.MatchString(r.Commit)
}

// Same reports whether nothing has changed that the result with this manifest depends on.
func (x *Checker) Same(m *store.Manifest) bool {
	if x.commit == "" || !committed(m.Revision) {
		return false
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	c := x.changes(m.Revision.Commit)
	if !c.known {
		return false
	}
	if len(c.packages) == 0 {
		return true
	}
	needed := x.needed(m)
	return needed != nil && !slices.ContainsFunc(c.packages, func(p string) bool { return needed[p] })
}

// changes returns the packages that are not what they were in a commit.
func (x *Checker) changes(commit string) *changes {
	if c := x.changed[commit]; c != nil {
		return c
	}
	c := new(changes)
	x.changed[commit] = c
	files, err := x.git("diff", "--name-only", "--no-renames", "--no-ext-diff", "-z", commit, x.commit, "--")
	if err != nil || !x.readImports() {
		return c
	}
	for _, f := range strings.Split(strings.TrimSuffix(files, "\x00"), "\x00") {
		switch dir := path.Dir(f); {
		case f == "", strings.HasSuffix(f, "_test.go"), strings.Contains("/"+f, "/testdata/"):
			continue // no program is built from them
		case f == "go.mod" || f == "go.sum":
			c.packages = append(c.packages, registry) // libraries: everything depends on that
		case strings.HasSuffix(f, ".go"):
			c.packages = append(c.packages, dir)
		default: // perhaps embedded in the package above it
			for x.imports[dir] == nil && dir != "." {
				dir = path.Dir(dir)
			}
			c.packages = append(c.packages, dir)
		}
	}
	c.known = true
	return c
}

// imported is a line with an import of this module, as git grep prints it.
var imported = regexp.MustCompile(`(?m)^[^:]*:([^:]+):\s*(?:import\s+)?(?:[\w.]+\s+)?"` + regexp.QuoteMeta(module) + `(?:/([^"]+))?"`)

// readImports reads which package imports which, and reports whether it could.
func (x *Checker) readImports() bool {
	if x.imports != nil {
		return true
	}
	files, err := x.git("ls-tree", "-r", "-z", "--name-only", "--full-tree", x.commit)
	if err != nil {
		return false
	}
	lines, err := x.git("grep", "--full-name", "-F", `"`+module, x.commit, "--", ":(top)*.go")
	if err != nil {
		return false
	}
	x.imports = map[string][]string{}
	for _, f := range strings.Split(files, "\x00") {
		if strings.HasSuffix(f, ".go") && !strings.HasSuffix(f, "_test.go") {
			x.imports[path.Dir(f)] = []string{}
		}
	}
	for _, m := range imported.FindAllStringSubmatch(lines, -1) {
		if dir := path.Dir(m[1]); !strings.HasSuffix(m[1], "_test.go") {
			x.imports[dir] = append(x.imports[dir], path.Clean(m[2]))
		}
	}
	return true
}

// needed returns the packages that a result depends on, nil if that is not known.
func (x *Checker) needed(m *store.Manifest) map[string]bool {
	var s struct {
		Protocol string            `json:"protocol"`
		Compose  []json.RawMessage `json:"compose"`
	}
	if json.Unmarshal(m.Scenario, &s) != nil || modes[m.Mode] == "" {
		return nil
	}
	roots := append(slices.Clone(common), modes[m.Mode])
	key := m.Mode + " " + s.Protocol
	if len(s.Compose) > 0 {
		key = m.Mode
	}
	if known, ok := x.closure[key]; ok {
		return known
	}
	if len(s.Compose) == 0 {
		e, err := x.catalog.Registry.Lookup(s.Protocol)
		if err != nil {
			return nil
		}
		own, ok := implementation(e)
		if !ok {
			return nil
		}
		roots = append(roots, own...)
		if len(e.Instances) > 0 {
			s.Compose = make([]json.RawMessage, 1)
		}
	}
	if len(s.Compose) > 0 { // instances may hold any protocol
		roots = slices.Concat(roots, x.imports[publicRegistry], x.imports[registry])
	}
	needed := map[string]bool{}
	for len(roots) > 0 {
		p := roots[len(roots)-1]
		roots = roots[:len(roots)-1]
		if needed[p] {
			continue
		}
		if needed[p] = true; p != publicRegistry && p != registry && p != runner {
			roots = append(roots, x.imports[p]...)
		}
	}
	x.closure[key] = needed
	return needed
}

// implementation returns the packages of the functions that make a protocol, and whether all are of this module.
func implementation(e *protocols.Entry) (packages []string, ok bool) {
	for _, f := range []any{e.NewReplica, e.NewClient, e.Messages, e.Observers, e.Replicas} {
		v := reflect.ValueOf(f)
		if v.IsNil() {
			continue
		}
		name := runtime.FuncForPC(v.Pointer()).Name() // module/protocols/pbft.Protocol.func1
		dir, base := path.Split(name)
		base, _, _ = strings.Cut(base, ".")
		p, inside := strings.CutPrefix(dir+base, module+"/")
		if !inside {
			return nil, false
		}
		packages = append(packages, p)
	}
	return packages, true
}
