// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/platform"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func TestWindowsRefusesCommandsWithTheReason(t *testing.T) {
	for line, missing := range map[string]platform.Feature{
		"sim": "", "sweep quickstart": "", "plot results": "", "check": "", "choose farm": "", "validate --network": "",
		"validate":                         platform.Replicas,
		"cluster up":                       platform.Replicas,
		"portal demo":                      platform.Replicas,
		"portal key new":                   platform.PrivateKeys,
		"cluster deploy":                   platform.SSH,
		"sweep marketplace --machines a,b": platform.SSH,
	} {
		cmd, args, err := rootCommand(command.NewEnv(nil)).Find(strings.Fields(line))
		require.NoError(t, err, line)
		require.NoError(t, cmd.ParseFlags(args), line)
		require.NoError(t, checkPlatform("darwin", cmd), line)
		if err := checkPlatform("windows", cmd); missing == "" {
			require.NoError(t, err, line)
		} else {
			require.ErrorContains(t, err, string(missing), line)
		}
	}
}
