// SPDX-License-Identifier: Apache-2.0

//go:build linux

package remote

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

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

func TestOnlyTheFirstDirectLoginHasTheShortTimeout(t *testing.T) {
	require.Equal(t, bannerTimeout, firstLoginTimeout(map[string]string{"proxyjump": "gate"}))
	require.Equal(t, time.Minute, firstLoginTimeout(map[string]string{"connecttimeout": "60"}))
	mockSSH(t, `exec sh -c "$3"`)
	s := &sshClient{destination: "board"}
	synctest.Test(t, func(t *testing.T) {
		require.NoError(t, s.withLoginTimeout(t.Context(), func(ctx context.Context) error {
			require.Contains(t, s.scriptCommand(ctx, "true").Args, "ConnectTimeout=6")
			<-time.After(2 * time.Minute) // a slow login, in virtual time
			_, err := s.run(ctx, "true", nil)
			return err
		}))
	})
	require.Contains(t, s.scriptCommand(t.Context(), "true").Args, "ConnectTimeout=10")
}

func TestResumedSweepWaitsOnceForAnUnreachableMachine(t *testing.T) {
	mockSSH(t, "echo second login >&2; exit 255")
	o := Options{Machines: []string{"board"}, Say: t.Logf}
	for _, message := range []string{"Could not resolve hostname", "connect to host board port 22: Connection timed out"} {
		synctest.Test(t, func(t *testing.T) {
			o.machineAt("board").tryLogin(t.Context(), func(context.Context) error {
				<-time.After(5 * time.Second)
				return errors.New(message)
			})
			require.Regexp(t, message+".*\n.*not tested", CheckBench(t.Context(), nil, 1, o))
			require.ErrorContains(t, CheckBench(t.Context(), nil, 1, o), "second login")
		})
	}
}
