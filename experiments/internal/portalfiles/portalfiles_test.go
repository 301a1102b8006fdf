// SPDX-License-Identifier: Apache-2.0

package portalfiles

import (
	"archive/tar"
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestOnlyDescriptionsAndTheBrokerKeyAreCopied(t *testing.T) {
	description := "things/" + strings.Repeat("a", 64) + ".td.json"
	from, to := t.TempDir(), t.TempDir()
	require.NoError(t, os.CopyFS(from, fstest.MapFS{"broker.key": {Data: []byte("key")}, description: {Data: []byte("{}")}, "seed": {Data: []byte("private")}}))
	archive, err := Pack(from)
	require.NoError(t, err)
	require.NotContains(t, string(archive), "private")
	require.NoError(t, Unpack(bytes.NewReader(archive), to))
	require.FileExists(t, filepath.Join(to, description))
	again, err := Pack(to)
	require.NoError(t, err)
	require.Equal(t, archive, again)
	key, err := os.Stat(filepath.Join(to, "broker.key"))
	require.NoError(t, err)
	require.EqualValues(t, 0o600, key.Mode())
}

func TestUnpackSkipsOtherEntries(t *testing.T) {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, h := range []tar.Header{{Name: "seed"}, {Name: "../broker.key"}, {Name: "broker.key", Typeflag: tar.TypeSymlink, Linkname: "seed"}, {Name: "broker.key", Size: maxFileBytes + 1}} {
		require.NoError(t, w.WriteHeader(&h))
	}
	dir := t.TempDir()
	require.ErrorContains(t, Unpack(&archive, filepath.Join(dir, "portal")), "the maximum is")
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, entries)
}
