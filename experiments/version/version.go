// SPDX-License-Identifier: Apache-2.0

// Package version reports the version, revision and Go version of the running program.
package version

import (
	"cmp"
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
	"time"
)

// release is the number of the newest release. deploy/package/build.sh reads this line.
const release = "0.6.0"

const modulePath = "github.com/edgebft/edgebft"

// Info identifies a program.
type Info struct {
	// Version is the tag of the build, or else the release number and the commit, as in v0.6.0+0123456789ab. A program
	// of another module has that module's version, or "(devel)".
	Version string `json:"version"`
	// Revision is the commit, with the suffix -dirty if the program was built with uncommitted changes; "" if unknown.
	Revision string `json:"revision"`
	Go       string `json:"go"`
}

// Read returns the Info of the running program.
func Read() Info {
	b, ok := debug.ReadBuildInfo()
	if !ok {
		b = new(debug.BuildInfo)
	}
	return infoFrom(b)
}

func infoFrom(b *debug.BuildInfo) Info {
	i := Info{Version: "(devel)", Go: runtime.Version()}
	if b.Main.Version != "" {
		i.Version = b.Main.Version
	}
	dirty := ""
	for _, s := range b.Settings {
		switch {
		case s.Key == "vcs.revision":
			i.Revision = s.Value
		case s.Key == "vcs.modified" && s.Value == "true":
			dirty = Dirty
		}
	}
	if i.Revision == "" { // installed from a module proxy, so without VCS information
		if m := pseudoVersionPattern.FindStringSubmatch(i.Version); m != nil {
			i.Revision = m[2]
		}
	}
	if b.Main.Path == modulePath && !i.Released() {
		i.Version = fmt.Sprintf("v%s+%.12s%s", release, cmp.Or(i.Revision, "devel"), dirty)
	}
	if i.Revision != "" {
		i.Revision += dirty
	}
	return i
}

// pseudoVersionPattern matches a Go pseudo-version, and captures the commit's time and abbreviated hash.
var pseudoVersionPattern = regexp.MustCompile(`^v[0-9].*[-.]([0-9]{14})-([0-9a-f]{12})$`)

// Built returns the commit time of the running program, which is a lower bound for the current time. It is zero if the
// toolchain did not record it.
func Built() time.Time {
	b, ok := debug.ReadBuildInfo()
	if !ok {
		return time.Time{}
	}
	return commitTime(b)
}

func commitTime(b *debug.BuildInfo) time.Time {
	for _, s := range b.Settings {
		if s.Key == "vcs.time" {
			if t, err := time.Parse(time.RFC3339, s.Value); err == nil {
				return t
			}
		}
	}
	if m := pseudoVersionPattern.FindStringSubmatch(b.Main.Version); m != nil {
		if t, err := time.Parse("20060102150405", m[1]); err == nil {
			return t
		}
	}
	return time.Time{}
}

// Released reports whether this is a tagged release.
func (i Info) Released() bool {
	return releaseTagPattern.MatchString(i.Version) && !pseudoVersionPattern.MatchString(i.Version)
}

var releaseTagPattern = regexp.MustCompile(`^v[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?$`)

// Dirty is the suffix of the revision of a program that was built with uncommitted changes.
const Dirty = "-dirty"

// String returns the Info in one line.
func (i Info) String() string {
	revision := i.Revision
	if revision == "" {
		revision = "unknown"
	}
	return i.Version + ", revision " + revision + ", " + i.Go
}
