// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/portal"
)

func TestAliasSetsRenamedFlag(t *testing.T) {
	fee := fmt.Sprint(portal.MostFee) // the default, because this flag sets a process-wide limit
	for _, tc := range []struct{ command, former, name, value string }{
		{"check", "harm", "black-box", "true"},
		{"check", "no-points", "no-failpoints", "true"},
		{"cluster deploy", "look", "dry-run", "true"},
		{"cluster deploy", "without", "exclude", "1,2"},
		{"cluster restore", "seen", "known-height", "17"},
		{"portal buy access", "most-fee", "max-fee", fee},
		{"portal charger", "least-price", "min-price", "5"},
		{"portal clock", "patience", "timeout", "7s"},
		{"portal device", "least-price", "min-price", "5"},
		{"portal device", "most-fee", "max-fee", fee},
		{"portal serve", "reserve", "no-clock", "true"},
		{"trace", "beside", "compare", "seed=2"},
	} {
		for _, given := range []string{tc.former, tc.name} {
			t.Run(tc.command+" --"+given, func(t *testing.T) {
				cmd, _, err := rootCommand(command.NewEnv(nil)).Find(strings.Fields(tc.command))
				require.NoError(t, err)
				require.NoError(t, cmd.ParseFlags([]string{"--" + given + "=" + tc.value}))
				require.True(t, cmd.Flags().Changed(tc.name))
				require.Equal(t, tc.value, strings.Trim(cmd.Flags().Lookup(tc.name).Value.String(), "[]"))
				require.Contains(t, cmd.UsageString(), "(alias: --"+tc.former+")")
			})
		}
	}
}

func TestAliasIsLocalToItsCommand(t *testing.T) {
	cmd, _, err := rootCommand(command.NewEnv(nil)).Find([]string{"sim"})
	require.NoError(t, err)
	require.ErrorContains(t, cmd.ParseFlags([]string{"--look"}), "unknown flag")
}
