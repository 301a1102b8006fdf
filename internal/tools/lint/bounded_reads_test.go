// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"bytes"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// unboundedReadPattern matches reads without a size limit. It exempts os.ReadFile for a path that the program builds
// in the call itself, from a literal or with a function such as filepath.Join.
var unboundedReadPattern = regexp.MustCompile(`\bos\.ReadFile\((string\(|[^"()]*\))|\bio\.ReadAll\([^()]*\)|` +
	`\btls\.LoadX509KeyPair\(|\.ServeTLS\([^,]*,[^,"]*,[^,"]*\)`)

// findUnboundedRead returns the first match of unboundedReadPattern, or nil.
func findUnboundedRead(source []byte) []byte {
	for _, name := range []string{"ReadFile(", "ReadAll(", "LoadX509KeyPair(", "ServeTLS("} {
		if bytes.Contains(source, []byte(name)) { // avoids the slow regular expression for most files
			return unboundedReadPattern.Find(source)
		}
	}
	return nil
}

// ownFileReaders lists the path prefixes of the sources whose unbounded reads take only kernel files, files that the
// program has written under names of its own, or streams that are already limited.
var ownFileReaders = strings.Fields(`
	experiments/backup/format.go experiments/deploy/keys.go experiments/deploy/move.go experiments/deploy/node_files.go
	experiments/deploy/ports.go experiments/deploy/processes.go experiments/deploy/sync.go experiments/internal/doctables/
	experiments/internal/portalfiles/ experiments/lab/calibration_doubts.go experiments/lab/plot.go
	experiments/node/check.go experiments/node/follower_files.go experiments/node/leaves.go experiments/remote/bench.go
	experiments/remote/gateway.go experiments/remote/service_check.go experiments/store/
	internal/cli/demo/ internal/cli/portalcmd/channel_price.go internal/cluster/epochs.go internal/cluster/gossip.go
	internal/cluster/key_rotation.go internal/cluster/predecessor.go internal/base/canonical/strictgen/
	internal/measure/portalload/ internal/base/platform/ internal/base/proc/ internal/tools/
	netsim/profile/measure.go nettcp/ portal/internal/portaltest/ protocols/raft/native/
`)

func TestFilesThatUsersNameAreReadWithABound(t *testing.T) {
	root, used := os.DirFS("../../.."), make(map[string]bool)
	require.NoError(t, fs.WalkDir(root, ".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && path != "." && (d.Name()[0] == '.' || d.Name() == "testdata") {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := fs.ReadFile(root, path)
		call := findUnboundedRead(source)
		if call == nil {
			return err
		}
		for _, prefix := range ownFileReaders {
			if strings.HasPrefix(path, prefix) {
				used[prefix] = true
				return nil
			}
		}
		t.Errorf("%s: %s has no size limit; use %s, or add the source to ownFileReaders if no user names the file",
			path, call, "internal/base/bounded")
		return nil
	}))
	for _, prefix := range ownFileReaders {
		require.True(t, used[prefix], "%s has no unbounded read; remove it from ownFileReaders", prefix)
	}
}
