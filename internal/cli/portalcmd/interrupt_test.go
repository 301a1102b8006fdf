// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"context"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func TestInterruptedCommandsDoNotSucceed(t *testing.T) {
	c, key := command.NewEnv(nil), filepath.Join(t.TempDir(), "a.key")
	_, err := founders.DurableSeed(key)
	require.NoError(t, err)
	for cmd, args := range map[*cobra.Command][]string{
		federationPayCommand(c):    {"1", "--chain", "5", "--to", strings.Repeat("0", 64), "--key", key},
		federationExportCommand(c): nil,
		registerCommand(c):         {key, "--key", key},
		featureCheckCommand(c):     {key, "7"},
		firmwareFetchCommand(c):    {key, key + ".bin", "--from", "releases"},
	} {
		ctx, interrupt := context.WithCancel(t.Context())
		server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			interrupt()
			<-r.Context().Done()
		}))
		t.Cleanup(server.Close)
		cmd.SilenceErrors, cmd.SilenceUsage = true, true
		cmd.SetArgs(append(args, "--portal", server.URL))
		require.Equal(t, exit.Interrupted, exit.Code(cmd.ExecuteContext(ctx)), cmd.Name())
	}
}
