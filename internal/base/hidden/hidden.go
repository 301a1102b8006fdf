// SPDX-License-Identifier: Apache-2.0

// Package hidden recognises the files that file managers and file servers add to a user's directories.
package hidden

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Is reports whether the last element of a path is hidden on some system.
func Is(path string) bool {
	name := strings.ToLower(filepath.Base(path))
	return strings.HasPrefix(name, ".") || IsMetadata(name)
}

// IsMetadata is like [Is], but returns false for hidden files that a user may have created.
func IsMetadata(path string) bool {
	name := strings.ToLower(filepath.Base(path))
	switch name {
	case ".ds_store", ".directory", "thumbs.db", "desktop.ini", "icon\r", "__macosx", "@eadir":
		return true
	}
	return strings.HasPrefix(name, "._") || strings.HasPrefix(name, ".nfs")
}

// ReadDir is like os.ReadDir, but omits the entries for which [IsMetadata] is true.
func ReadDir(dir string) ([]fs.DirEntry, error) {
	entries, err := os.ReadDir(dir)
	return slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return IsMetadata(e.Name()) }), err
}

// Glob returns the paths in dir that match a pattern, except the paths for which [IsMetadata] is true. Unlike in
// filepath.Glob, characters such as "[" have no special meaning in dir.
func Glob(dir, pattern string) ([]string, error) {
	paths, err := fs.Glob(os.DirFS(filepath.Clean(dir)), pattern)
	for i, name := range paths {
		paths[i] = filepath.Join(dir, name)
	}
	return slices.DeleteFunc(paths, IsMetadata), err
}
