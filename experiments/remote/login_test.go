// SPDX-License-Identifier: Apache-2.0

//go:build linux

package remote

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
)

// mockSSH replaces ssh by a script, in which $2 is the destination.
func mockSSH(t *testing.T, script string) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "ssh"), []byte(`#!/bin/sh
first=$1
while [ "$1" != -- ]; do shift; done
case $first in -O) exit ;; -G) echo "hostname ${2#*@}"; exit ;; esac
`+script), 0o755))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

func TestOpenBenchNamesRefusedLogins(t *testing.T) {
	mockSSH(t, `echo "$2: Permission denied" >&2; exit 255`)
	o := Options{Machines: []string{"127.0.0.2", "root@127.0.0.3"}, User: "pi", Say: t.Logf}
	b, err := OpenBench(t.Context(), nil, 2, o)
	require.Nil(t, b)
	require.Equal(t, exit.Infrastructure, exit.Code(err))
	require.ErrorContains(t, err, "ssh: pi@127.0.0.2: Permission denied")
	require.ErrorContains(t, err, "ssh: root@127.0.0.3: Permission denied")
	require.ErrorContains(t, err, "ssh-copy-id pi@127.0.0.2")

	o.Machines[0] = ""
	_, err = OpenBench(t.Context(), nil, 2, o)
	require.ErrorContains(t, err, "not a valid SSH destination")
}
