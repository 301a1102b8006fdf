// SPDX-License-Identifier: Apache-2.0

// Package symlink resolves the output files that a user names. An atomic write renames a temporary file, which would
// replace a symbolic link instead of its target.
package symlink

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

const maxLinks = 40 // as in Linux

// Target returns the file that a write to path reaches. Unlike with filepath.EvalSymlinks, the file need not exist.
func Target(path string) (string, error) {
	target := path
	for range maxLinks {
		info, err := os.Lstat(target)
		if err != nil || info.Mode()&fs.ModeSymlink == 0 {
			return target, nil // the write reports any error
		}
		next, err := os.Readlink(target)
		if err != nil {
			return "", err
		}
		if !filepath.IsAbs(next) {
			dir, _ := filepath.Split(target)
			next = dir + next // filepath.Join would remove "..", which is wrong after a link to a directory
		}
		target = next
	}
	return "", fmt.Errorf("%s leads through %d or more symbolic links: check them for a loop", path, maxLinks)
}
