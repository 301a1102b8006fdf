// SPDX-License-Identifier: Apache-2.0

package store

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"sort"
	"strconv"
	"strings"
	"sync"

	"github.com/edgebft/edgebft/experiments/version"
	"github.com/edgebft/edgebft/internal/base/cgroup"
	"github.com/edgebft/edgebft/internal/base/platform"
)

// LinkedRevision may be set at build time:
// -ldflags "-X github.com/edgebft/edgebft/experiments/store.LinkedRevision=<commit>".
var LinkedRevision string

// LinkedVersion may be set at build time in the same way.
var LinkedVersion string

// modulePath identifies this project's repository. The repository's module path is compared with it before the git
// revision is used, because the program may be started inside an unrelated repository.
const modulePath = "github.com/edgebft/edgebft"

// Revision identifies the code of a program.
type Revision struct {
	// Commit is empty if unknown. For a program that was installed as a released version, Commit holds the release tag
	// instead.
	Commit string `json:"commit"`
	Dirty  bool   `json:"dirty"`
	// DiffHash is the hash of the uncommitted changes or, if these are not available, of the executable.
	DiffHash string `json:"diff_hash,omitempty"`
	// Source is the origin of the revision: build-info, ldflags, git or none.
	Source string `json:"source"`
}

// String returns a form that is short enough for a figure's footer.
func (r Revision) String() string {
	s := r.Commit
	if len(s) > 10 {
		s = s[:10]
	}
	switch {
	case s == "":
		s = "unknown"
	case r.Dirty:
		s += "+changes"
	}
	if len(r.DiffHash) >= 6 {
		s += "." + r.DiffHash[:6]
	}
	return s
}

// Same reports whether two cells ran the same code.
func (r Revision) Same(o Revision) bool {
	return r.Commit == o.Commit && r.Dirty == o.Dirty && r.DiffHash == o.DiffHash
}

// Build describes how the program was built and started.
type Build struct {
	Version    string            `json:"version"`
	Go         string            `json:"go"`
	GOOS       string            `json:"goos"`
	GOARCH     string            `json:"goarch"`
	Settings   map[string]string `json:"settings"`
	Modules    string            `json:"modules_sha256"`
	GOMAXPROCS int               `json:"gomaxprocs"`
	GOGC       string            `json:"gogc"`
	GODEBUG    string            `json:"godebug"`
}

// Host describes the machine. A field that is empty or 0 is unknown.
type Host struct {
	CPU         string `json:"cpu"`
	Cores       int    `json:"cores"`
	MemoryBytes int64  `json:"memory_bytes"`
	Kernel      string `json:"kernel"`
	Governor    string `json:"governor"`
	MinKHz      int64  `json:"min_khz"`
	MaxKHz      int64  `json:"max_khz"`
	ClockSource string `json:"clock_source"`
	CgroupCPU   string `json:"cgroup_cpu_max"`
	CgroupMem   string `json:"cgroup_memory_max"`
	LoadAverage string `json:"load_average"`
	Container   bool   `json:"container"`
}

// Usable returns the memory budget in bytes: three quarters of the memory available to the process, or 0 if that is
// unknown.
func (h *Host) Usable() int64 {
	limit := h.MemoryBytes
	if group, err := strconv.ParseInt(h.CgroupMem, 10, 64); err == nil && group > 0 && (limit == 0 || group < limit) {
		limit = group
	}
	return min(limit/4*3, math.MaxInt) // a 32-bit process cannot address all memory of a large board
}

// Environment describes the program and the host, which are the same for all cells that one process runs.
type Environment struct {
	Revision Revision
	Build    Build
	Host     Host
	// The callback Same, if not nil, reports whether a result from another revision is unaffected by the code changes
	// since then.
	Same func(*Manifest) bool
}

// Current reports whether a result is up to date, so that this program would reproduce it.
func (e *Environment) Current(m *Manifest) bool {
	return m.Revision.Same(e.Revision) || e.Same != nil && e.Same(m)
}

// Discover describes the program and the host. dir is the directory in which to run git, or "" for the working
// directory.
func Discover(dir string) *Environment {
	return &Environment{Revision: discoverRevision(dir), Build: discoverBuild(), Host: discoverHost(cgroup.Own().Memory())}
}

// discoverRevision reads the revision from the executable, and falls back to git. Builds with uncommitted changes or an
// unknown commit get a DiffHash that distinguishes them.
func discoverRevision(dir string) Revision {
	r := readRevision(dir)
	if r.DiffHash == "" && (r.Dirty || r.Commit == "") {
		r.DiffHash = programHash()
	}
	return r
}

func readRevision(dir string) Revision {
	program := version.Read()
	if commit, dirty := strings.CutSuffix(program.Revision, version.Dirty); commit != "" {
		return Revision{Commit: commit, Dirty: dirty, Source: "build-info"}
	}
	if LinkedRevision != "" {
		commit, dirty := strings.CutSuffix(LinkedRevision, version.Dirty)
		return Revision{Commit: commit, Dirty: dirty, Source: "ldflags"}
	}
	if program.Released() { // the repository of the working directory does not matter
		return Revision{Commit: program.Version, Source: "build-info"}
	}
	return gitRevision(dir)
}

// programHash is the SHA-256 of the running program in hex, "" if it cannot be read.
var programHash = sync.OnceValue(func() string {
	path, err := os.Executable()
	if err != nil {
		return ""
	}
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	h := sha256.New()
	if _, err := io.Copy(h, f); err != nil {
		return ""
	}
	return hex.EncodeToString(h.Sum(nil))
})

// sourcePatterns are git pathspecs for the source files, relative to the repository root. They ensure that result files
// in the working tree do not count as code changes.
var sourcePatterns = []string{"*.go", "*.yaml", "*.json", "*.tmpl", "*.css", "*.js", "go.mod", "go.sum", ":(exclude)results"}

func gitRevision(dir string) Revision {
	none := Revision{Source: "none"}
	git := func(args ...string) (string, bool) {
		c := exec.Command("git", args...)
		c.Dir = dir
		out, err := c.Output()
		return string(out), err == nil
	}
	top, ok := git("rev-parse", "--show-toplevel")
	if !ok {
		return none
	}
	dir = strings.TrimSpace(top) // the patterns are relative to the root
	gomod, err := os.ReadFile(filepath.Join(dir, "go.mod"))
	if err != nil || !strings.HasPrefix(string(gomod), "module "+modulePath+"\n") {
		return none
	}
	commit, ok := git("rev-parse", "HEAD")
	if !ok {
		return none
	}
	r := Revision{Commit: strings.TrimSpace(commit), Source: "git"}
	status, ok := git(append([]string{"status", "--porcelain", "--untracked-files=all", "--"}, sourcePatterns...)...)
	if !ok || strings.TrimSpace(status) == "" {
		return r
	}
	r.Dirty = true
	h := sha256.New()
	diff, _ := git(append([]string{"diff", "HEAD", "--"}, sourcePatterns...)...)
	fmt.Fprintf(h, "%s%s", status, diff)
	// The diff omits untracked files, so hash them separately.
	untracked, _ := git(append([]string{"ls-files", "--others", "--exclude-standard", "-z", "--"}, sourcePatterns...)...)
	for _, name := range strings.Split(untracked, "\x00") {
		data, err := os.ReadFile(filepath.Join(dir, name))
		if name != "" && err == nil {
			fmt.Fprintf(h, "%d %s\n", len(data), name)
			h.Write(data)
		}
	}
	r.DiffHash = hex.EncodeToString(h.Sum(nil))
	return r
}

func discoverBuild() Build {
	b := Build{
		Version: LinkedVersion, Go: runtime.Version(), GOOS: runtime.GOOS, GOARCH: runtime.GOARCH,
		GOMAXPROCS: runtime.GOMAXPROCS(0), GOGC: os.Getenv("GOGC"), GODEBUG: os.Getenv("GODEBUG"), Settings: map[string]string{},
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return b
	}
	if b.Version == "" {
		b.Version = version.Read().Version
	}
	for _, s := range info.Settings {
		b.Settings[s.Key] = s.Value
	}
	var mods []string
	for _, d := range info.Deps {
		mods = append(mods, d.Path+" "+d.Version+" "+d.Sum)
	}
	sort.Strings(mods)
	sum := sha256.Sum256([]byte(strings.Join(mods, "\n")))
	b.Modules = hex.EncodeToString(sum[:])
	return b
}

// discoverHost describes the machine. memoryLimit is the limit of this process's control group in bytes, or 0.
func discoverHost(memoryLimit int64) Host {
	hardware := platform.ReadHardware()
	h := Host{CPU: hardware.CPU, Cores: cgroup.Cores(), MemoryBytes: hardware.MemoryBytes, Kernel: hardware.Kernel}
	firstLine := func(path string) string {
		data, err := os.ReadFile(path)
		if err != nil {
			return ""
		}
		line, _, _ := strings.Cut(strings.TrimSpace(string(data)), "\n")
		return line
	}
	number := func(s string) int64 {
		v, err := strconv.ParseInt(s, 10, 64)
		if err != nil {
			return 0
		}
		return v
	}
	const freq = "/sys/devices/system/cpu/cpu0/cpufreq/"
	h.Governor = firstLine(freq + "scaling_governor")
	h.MinKHz, h.MaxKHz = number(firstLine(freq+"scaling_min_freq")), number(firstLine(freq+"scaling_max_freq"))
	h.ClockSource = firstLine("/sys/devices/system/clocksource/clocksource0/current_clocksource")
	h.CgroupCPU, h.CgroupMem = firstLine("/sys/fs/cgroup/cpu.max"), firstLine("/sys/fs/cgroup/memory.max")
	if millicores, dir := cgroup.Own().Limit(); dir != "" { // use the format of the cgroup file cpu.max
		h.CgroupCPU = fmt.Sprintf("%d 100000", millicores*100)
	}
	if memoryLimit > 0 { // a batch job's limit is in a nested cgroup, not in the root
		h.CgroupMem = strconv.FormatInt(memoryLimit, 10)
	}
	h.LoadAverage = firstLine("/proc/loadavg")
	_, err := os.Stat("/.dockerenv")
	h.Container = err == nil
	return h
}
