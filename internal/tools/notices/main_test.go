// SPDX-License-Identifier: Apache-2.0

package main

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestPackagesShipEveryNotice(t *testing.T) {
	t.Chdir("../../..")
	dir := t.TempDir()
	require.NoError(t, install(dir))
	for _, name := range []string{
		"github.com/edgebft/edgebft/portal/internal/thing/w3c/LICENSE",
		"github.com/edgebft/edgebft/portal/internal/page/htmx/LICENSE",
		"github.com/edgebft/edgebft/portal/internal/page/uplot/uPlot.LICENSE",
		"codeberg.org/go-fonts/liberation/LICENSE-SIL",
		"github.com/klauspost/compress/zstd/internal/xxhash/LICENSE.txt",
		"golang.org/x/image/font/gofont/ttfs/README",
		"go/LICENSE",
	} {
		require.FileExists(t, filepath.Join(dir, name))
	}
	script, err := os.ReadFile("deploy/package/build.sh")
	require.NoError(t, err)
	require.Contains(t, string(script), `"$work/notices" "$out/licenses"`)
}

func TestMissingNoticeIsRejected(t *testing.T) {
	dir := t.TempDir()
	files := fstest.MapFS{
		"library/chart.js":                {},
		"experiments/report/chart.min.js": {},
		"experiments/report/chart.js":     {Data: []byte("// Copyright (c) Example Ltd")},
	}
	require.NoError(t, os.CopyFS(dir, files))
	for name := range files {
		p := &linkedPackage{Dir: dir, EmbedFiles: []string{name}, Module: &module{Dir: dir, Main: true}}
		require.ErrorContains(t, notices{}.addPackage(p), name+" is embedded without a licence file")
	}
	p := &linkedPackage{Dir: dir, Module: &module{Path: "example.com/m", Dir: dir}}
	require.ErrorContains(t, notices{}.addPackage(p), "example.com/m has no licence file")
}
