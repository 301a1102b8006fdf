// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func TestServiceCommandsRejectBadInputBeforeConnecting(t *testing.T) {
	dir := t.TempDir()
	_, err := founders.DurableSeed(filepath.Join(dir, "user.key"))
	require.NoError(t, err)
	for line, want := range map[string]string{
		"service post ID --price 1 --resolution 700":                               "valid resolution",
		"service post ID --price 1 --method voting":                                "add --resolution",
		"service post ID --price 1 --resolution 720 --method sampling --uptime 90": "omit --uptime",
		"provide ID --price 1 --frames frame.jpg":                                  "--resolution is missing",
		"verify ID --method vote":                                                  mechanismChoices,
		"service post --price 1":                                                   "add --resolution",
		"service post --district 52,13":                                            "south,west,north,east",
		"service post --district 53,13,52,14":                                      "is empty",
		"service post --district NaN,13,52,14":                                     "number of degrees",
		"service post ID --price 1 --resolution 720 --district 1,1,2,2":            "omit the device",
		"service post --price 1 --resolution 720 --quorum 3":                       "--method voting",
		"provide ID --price 1 --max-uptime 101":                                    "valid uptime",
		"provide ID --price 1 --min-delay -1s":                                     "must be positive",
		"verify --max-stake 0":                                                     "must be positive",
		"service watch 12":                                                         "hexadecimal",
		"stake withdraw 0":                                                         "not a valid amount",
	} {
		cmd := Command(&command.Env{Out: io.Discard, Err: io.Discard}, &cobra.Command{Use: "demo"})
		cmd.SilenceErrors, cmd.SilenceUsage = true, true
		args := strings.Fields(strings.Replace(line, "ID", strings.Repeat("1", 32), 1))
		cmd.SetArgs(append(args, "--portal", "", "--key", filepath.Join(dir, "user.key")))
		require.ErrorContains(t, cmd.ExecuteContext(t.Context()), want, line)
	}
}

func TestDefaultIntervalFitsTheEpoch(t *testing.T) {
	for epoch, want := range map[time.Duration]time.Duration{
		time.Second: 500 * time.Millisecond, time.Minute: 5 * time.Second,
		10 * time.Minute: 5 * time.Minute, 24 * time.Hour: 5 * time.Minute,
	} {
		require.Equal(t, want, defaultReadingInterval(epoch), epoch)
	}
}
