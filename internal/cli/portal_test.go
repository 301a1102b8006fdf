// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// Several parties create a genesis without sharing private keys, and the cluster directory contains none of their keys.
func TestMultiPartyGenesis(t *testing.T) {
	testenv.Slow(t)
	testenv.Unix(t, "the cluster and portal commands")
	edgebft, dir := binary(t), t.TempDir()
	run := func(code int, args ...string) string {
		t.Helper()
		cmd := testenv.Command(t, edgebft, args...)
		cmd.Dir = dir
		out, _ := cmd.CombinedOutput()
		require.Equal(t, code, cmd.ProcessState.ExitCode(), "%s: %s", strings.Join(args, " "), out)
		return string(out)
	}
	var made struct{ Chain json.Number }
	require.NoError(t, json.Unmarshal([]byte(run(exit.OK, "portal", "genesis", "describe", "--json")), &made))
	collect := []string{"portal", "genesis", "collect", "founders.yaml"}
	for _, name := range []string{"north", "east", "south", "west", "ann", "ben", "cem", "desk", "plugworks", "watch"} {
		public := strings.TrimSpace(run(exit.OK, "portal", "key", "new", name+".key"))
		secret, err := os.ReadFile(filepath.Join(dir, name+".key"))
		require.NoError(t, err)
		require.Len(t, public, 64)
		require.NotEqual(t, strings.TrimSpace(string(secret)), public)
		require.Equal(t, public+"\n", run(exit.OK, "portal", "key", "show", name+".key"))
		args := []string{"portal", "genesis", "entry", name + ".key", name + ".yaml", "--chain", made.Chain.String(), "--name", name}
		if len(collect) < 8 {
			args = append(args, "--validator")
		}
		run(exit.OK, args...)
		collect = append(collect, name+".yaml")
	}
	require.Contains(t, run(exit.Usage, "portal", "key", "new", "north.key"), "already exists")
	require.Contains(t, run(exit.Usage, collect[:13]...), "the entry of watch is missing")
	require.NoFileExists(t, filepath.Join(dir, "genesis.yaml"))
	output := run(exit.OK, collect...)
	require.Contains(t, output, "SHA-256 ")
	require.Equal(t, output, run(exit.OK, "portal", "genesis", "show", "genesis.yaml"))

	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"--genesis", "genesis.yaml", "--protocol", "raft"}, "use pbft or rbft"},
		{[]string{"--genesis", "genesis.yaml", "--set", "options.block=0"}, "set it to 1 or more"},
		{[]string{"--genesis", "genesis.yaml", "--set", "options.block=4097"}, "complete at most 4096"},
		{[]string{"--genesis", "genesis.yaml", "--workload", "kv"}, "only the application market"},
		{[]string{"--genesis", "genesis.yaml", "--n", "7"}, "omit n and f"},
		{[]string{"--genesis", "genesis.yaml", "--scenario", "founders.yaml"}, `unknown key "chain"`},
		{[]string{"--genesis", "genesis.yaml", "--keys", "entries"}, "no *.key files"},
		{[]string{"--genesis", "founders.yaml"}, "founders.yaml:"},
		{[]string{"--keys", "."}, "--keys requires --genesis"},
	} {
		require.Contains(t, run(exit.Usage, append([]string{"cluster", "init", "edge"}, c.args...)...), c.want, "%v", c.args)
		require.NoDirExists(t, filepath.Join(dir, "edge"), "%v", c.args)
	}
	require.NoError(t, os.WriteFile(filepath.Join(dir, "chosen.yaml"), []byte("{protocol: rbft, options: {new_view_timeout: 7s}}"), 0o644))
	run(0, "cluster", "init", "chosen", "--genesis", "genesis.yaml", "--scenario", "chosen.yaml")
	chosen, err := os.ReadFile(filepath.Join(dir, "chosen", "scenario.yaml"))
	require.NoError(t, err)
	require.Contains(t, string(chosen), "new_view_timeout: 7s")

	require.Contains(t, run(exit.OK, "cluster", "init", "edge", "--genesis", "genesis.yaml", "--protocol", "rbft"), "edge/replica-0/seed, edge/replica-1/seed")
	require.NoFileExists(t, filepath.Join(dir, "edge", "replica-0", "seed"))
	run(exit.OK, "cluster", "init", "here", "--genesis", "genesis.yaml", "--keys", ".")
	for replica, name := range []string{"north", "east", "south", "west"} {
		own, err := os.ReadFile(filepath.Join(dir, name+".key"))
		require.NoError(t, err)
		seed, err := os.ReadFile(filepath.Join(dir, "here", "replica-"+string(rune('0'+replica)), "seed"))
		require.NoError(t, err)
		require.True(t, bytes.Equal(own, seed))
	}
}

// The command stores redeemed invitations next to the key, unless --guests is set. It exits early here, because the
// fake portal responds only with 404.
func TestEnrolStoresInvitationsNextToKeyByDefault(t *testing.T) {
	testenv.Unix(t, "the cluster and portal commands")
	edgebft, dir := binary(t), t.TempDir()
	notFound := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "{}", http.StatusNotFound) }))
	defer notFound.Close()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "keys"), 0o700))
	run := func(args ...string) error {
		cmd := testenv.Command(t, edgebft, args...)
		cmd.Dir = dir
		return cmd.Run()
	}
	require.NoError(t, run("portal", "key", "new", "keys/desk.key"))
	require.Error(t, run("portal", "enrol", "--key", "keys/desk.key", "--portal", notFound.URL))
	require.FileExists(t, filepath.Join(dir, "keys", "desk-guests.json.lock"))
	require.Error(t, run("portal", "enrol", "--key", "keys/desk.key", "--portal", notFound.URL, "--guests", "own.json"))
	require.FileExists(t, filepath.Join(dir, "own.json.lock"))
}
