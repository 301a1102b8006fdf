// SPDX-License-Identifier: Apache-2.0

package golden

import (
	"archive/tar"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestMain(m *testing.M) { testenv.Main(m) }

// runEdgebft runs the current program in a directory and returns its standard output.
func runEdgebft(t *testing.T, dir string, args ...string) string {
	cmd := exec.Command(testenv.Program(t, "edgebft"), args...)
	var stderr strings.Builder
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "edgebft %v: %s", args, stderr.String())
	return string(out)
}

// queryEdgebft is runEdgebft for a command whose output depends only on its arguments. Each command runs only once.
func queryEdgebft(t *testing.T, args ...string) []byte {
	key := strings.Join(args, " ")
	out, ok := queryOutputs.Load(key)
	if !ok {
		out, _ = queryOutputs.LoadOrStore(key, runEdgebft(t, ".", args...))
	}
	return []byte(out.(string))
}

var queryOutputs sync.Map

// forEachGoldenFile runs a subtest for every file that matches a pattern in the directory of any release.
func forEachGoldenFile(t *testing.T, pattern string, test func(t *testing.T, path string)) {
	paths, err := filepath.Glob(filepath.Join("testdata", "*", pattern))
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	for _, path := range paths {
		name, _, _ := strings.Cut(filepath.ToSlash(strings.TrimPrefix(path, "testdata"+string(filepath.Separator))), ".")
		t.Run(name, func(t *testing.T) { test(t, path) })
	}
}

func readJSON(t *testing.T, path string, into any) {
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(data, into))
}

// unpack extracts an archive into a new temporary directory.
func unpack(t *testing.T, archive string) string {
	testenv.Unix(t, "symbolic links and Unix file permissions")
	dir := t.TempDir()
	f, err := os.Open(archive)
	require.NoError(t, err)
	defer func() { require.NoError(t, f.Close()) }()
	z, err := zstd.NewReader(f)
	require.NoError(t, err)
	defer z.Close()
	root, err := os.OpenRoot(dir)
	require.NoError(t, err)
	defer func() { require.NoError(t, root.Close()) }()
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return dir
		}
		require.NoError(t, err)
		switch h.Typeflag {
		case tar.TypeDir:
			require.NoError(t, root.Mkdir(strings.TrimSuffix(h.Name, "/"), h.FileInfo().Mode().Perm()))
		case tar.TypeSymlink:
			require.NoError(t, root.Symlink(h.Linkname, h.Name))
		default:
			file, err := root.OpenFile(h.Name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, h.FileInfo().Mode().Perm())
			require.NoError(t, err)
			_, err = io.Copy(file, r)
			require.NoError(t, errors.Join(err, file.Close()))
		}
	}
}
