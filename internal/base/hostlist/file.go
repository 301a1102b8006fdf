// SPDX-License-Identifier: Apache-2.0

package hostlist

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

const maxFileBytes = 4 << 20

var (
	groupSuffixPattern  = regexp.MustCompile(`^(..+):([^:\]\s/\\]+)$`)
	explicitPathPattern = regexp.MustCompile(`^(@|(\.{0,2}|~|[A-Za-z]:)[/\\])`)
	// likelyPathPattern matches a path separator, or a file extension that is not also a top-level domain.
	likelyPathPattern = regexp.MustCompile(`(?i)[/\\]|\.(txt|ini|cfg|csv|json|ya?ml)$`)
)

// parseFileReference reports whether a value names a file, as FILE or FILE:GROUP. A plain word counts as a host name
// even if a file of that name exists.
func parseFileReference(value string) (path, group string, ok bool) {
	path = strings.TrimPrefix(value, "@")
	if m := groupSuffixPattern.FindStringSubmatch(path); m != nil && !fileExists(path) {
		path, group = m[1], m[2]
	}
	if explicitPathPattern.MatchString(value) || likelyPathPattern.MatchString(path) && fileExists(path) {
		return path, group, true
	}
	return "", "", false
}

// ShadowsFile reports whether a file exists that has the same name as the host. The user may have meant that file.
func ShadowsFile(host string) bool { return fileExists(host) }

func fileExists(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.IsDir()
}

func readFile(path string) (string, error) {
	if home, err := os.UserHomeDir(); err == nil && strings.HasPrefix(path, "~/") { // shells do not expand ~ after @
		path = filepath.Join(home, path[2:])
	}
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(transform.NewReader(f, unicode.BOMOverride(transform.Nop)), maxFileBytes+1))
	text := strings.TrimRight(string(data), "\x00")
	switch {
	case len(data) > maxFileBytes:
		return "", fmt.Errorf("%s exceeds the %d MiB of a host list; check the file name", path, maxFileBytes>>20)
	case strings.Contains(text, "\x00"):
		return "", fmt.Errorf("%s is neither UTF-8 nor UTF-16 with a byte order mark; save it as UTF-8 text", path)
	}
	return text, err
}
