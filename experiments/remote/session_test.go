// SPDX-License-Identifier: Apache-2.0

//go:build linux

package remote

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestSessionCleansUpWithoutHeartbeats(t *testing.T) {
	testenv.Slow(t)
	dir := t.TempDir()
	cmd := exec.CommandContext(t.Context(), "sh", "-c", sessionScript, "sh", "1", dir)
	// Keep stdin open but silent, as if the controlling machine had lost its link.
	_, err := cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.Output()
	require.Error(t, err)
	require.Contains(t, string(out), dir)
	require.NoDirExists(t, strings.TrimSpace(string(out)))
}

func TestSessionReportsAnExitedDaemonAndAFullDisk(t *testing.T) {
	dir := t.TempDir()
	mockSSH(t, `printf "no mail\nok\nwelcome"; exec sh -c "$3"`)
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	lost := make(chan error, 1)
	h, err := (&sshClient{destination: "board"}).newSession(dir, func(err error) { lost <- err })
	require.NoError(t, err)
	require.NoError(t, os.Mkdir(filepath.Join(h.dir, "cell"), 0o700))
	require.NoError(t, h.runCommand("start")) // there is no daemon
	for h.runCommand("alive") == nil {
	}
	require.ErrorContains(t, h.runCommand("end"), "the daemon exited")

	require.NoError(t, os.WriteFile(filepath.Join(dir, "df"), []byte("#!/bin/sh\necho; echo sd 9 9 2048\n"), 0o755))
	require.ErrorContains(t, h.runCommand("end"), "the disk is full: 2 MB are free")
	require.ErrorContains(t, <-lost, "the disk is full")
	require.NoDirExists(t, h.dir)
}
