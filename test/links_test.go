// SPDX-License-Identifier: Apache-2.0

package test

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	codeBlock          = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	link               = regexp.MustCompile(`\]\(([^):\s]+)\)`)
	heading            = regexp.MustCompile(`(?m)^#+ (.+)`)
	punctuationPattern = regexp.MustCompile(`[^\pL\pN _-]`)
	pageNamePattern    = regexp.MustCompile(`\bdocs/[\w/-]+\.md`)
)

// Every relative link in the documents must lead to an existing page and anchor. Pages named in messages and comments
// must exist too.
func TestLinksToDocumentsResolve(t *testing.T) {
	root, links := os.DirFS(".."), 0
	read := func(name string) string {
		text, err := fs.ReadFile(root, name)
		require.NoError(t, err)
		return string(text)
	}
	resolves := func(from, target, anchor string) {
		links++
		if _, err := fs.Stat(root, target); assert.NoError(t, err, "linked from %s", from) && anchor != "" {
			assert.Contains(t, anchors(read(target)), anchor, "%s, linked from %s", target, from)
		}
	}
	require.NoError(t, fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "testdata" || name == ".git" || name == "results"):
			return fs.SkipDir
		case path.Ext(name) == ".md":
			for _, m := range link.FindAllStringSubmatch(codeBlock.ReplaceAllString(read(name), ""), -1) {
				target, anchor, _ := strings.Cut(m[1], "#")
				if target == "" {
					target = d.Name()
				}
				resolves(name, path.Join(path.Dir(name), target), anchor)
			}
		case slices.Contains([]string{".go", ".js", ".py", ".yaml", ".service"}, path.Ext(name)):
			for _, page := range pageNamePattern.FindAllString(read(name), -1) {
				resolves(name, page, "")
			}
		}
		return nil
	}))
	require.Greater(t, links, 100)
}

// anchors returns the anchors that GitHub gives to the headings of a page.
func anchors(page string) (list []string) {
	for _, m := range heading.FindAllStringSubmatch(codeBlock.ReplaceAllString(page, ""), -1) {
		list = append(list, strings.ReplaceAll(punctuationPattern.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	return list
}
