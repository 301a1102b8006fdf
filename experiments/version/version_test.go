// SPDX-License-Identifier: Apache-2.0

package version

import (
	"os"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// With every installation method, Info has the revision if the toolchain recorded one.
func TestInfo(t *testing.T) {
	vcs := func(modified string) []debug.BuildSetting {
		return []debug.BuildSetting{{Key: "vcs.revision", Value: "0123456789abcdef0123"}, {Key: "vcs.modified", Value: modified}}
	}
	for _, c := range []struct {
		version  string
		settings []debug.BuildSetting
		revision string
		released bool
	}{
		{"(devel)", nil, "", false},
		{"v0.0.0-20261219101112-0123456789ab", vcs("false"), "0123456789abcdef0123", false},
		{"v0.0.0-20261219101112-0123456789ab+dirty", vcs("true"), "0123456789abcdef0123-dirty", false},
		{"v0.0.0-20261219101112-0123456789ab", nil, "0123456789ab", false},
		{"v1.2.4-0.20261219101112-0123456789ab", nil, "0123456789ab", false},
		{"v1.2.3", nil, "", true},
		{"v1.2.3-rc.1", nil, "", true},
		{"v1.2.3+dirty", nil, "", false},
	} {
		i := infoFrom(&debug.BuildInfo{Main: debug.Module{Version: c.version}, Settings: c.settings})
		require.Equal(t, c.revision, i.Revision, c.version)
		require.Equal(t, c.released, i.Released(), c.version)
	}
}

func TestUntaggedBuildsHaveTheReleaseNumber(t *testing.T) {
	dirty := []debug.BuildSetting{{Key: "vcs.revision", Value: "0123456789abcdef"}, {Key: "vcs.modified", Value: "true"}}
	for _, c := range []struct {
		module, version string
		settings        []debug.BuildSetting
		want            string
	}{
		{modulePath, "(devel)", nil, "v" + release + "+devel"},
		{modulePath, "v0.0.0-20261219101112-0123456789ab", nil, "v" + release + "+0123456789ab"},
		{modulePath, "v1.2.3+dirty", dirty, "v" + release + "+0123456789ab-dirty"},
		{modulePath, "v1.2.3", nil, "v1.2.3"},
		{"example.com/mine", "(devel)", nil, "(devel)"},
	} {
		i := infoFrom(&debug.BuildInfo{Main: debug.Module{Path: c.module, Version: c.version}, Settings: c.settings})
		require.Equal(t, c.want, i.Version)
		require.Equal(t, c.version == "v1.2.3", i.Released(), c.version)
	}
}

func TestDocumentsNameTheRelease(t *testing.T) {
	number := strings.TrimSuffix(release, ".0")
	for file, want := range map[string]string{
		"CHANGELOG.md":     "\n## " + number + "\n",
		"COMPATIBILITY.md": "\n| " + number + " |",
		"CITATION.cff":     "\nversion: " + release + "\n",
		"README.md":        "release " + number,
	} {
		text, err := os.ReadFile("../../" + file)
		require.NoError(t, err)
		require.True(t, strings.Contains(string(text), want), "%s lacks %q", file, want)
	}
}

func TestBuilt(t *testing.T) {
	for _, c := range []struct{ version, time, want string }{
		{"(devel)", "2026-12-19T10:11:12Z", "2026-12-19T10:11:12Z"},
		{"v0.0.0-20261219101112-0123456789ab", "", "2026-12-19T10:11:12Z"},
		{"v1.2.3", "", "0001-01-01T00:00:00Z"},
	} {
		b := &debug.BuildInfo{Main: debug.Module{Version: c.version}, Settings: []debug.BuildSetting{{Key: "vcs.time", Value: c.time}}}
		require.Equal(t, c.want, commitTime(b).Format(time.RFC3339), c.version)
	}
}
