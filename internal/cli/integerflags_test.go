// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/cli/command"
)

// The test finds octal flags by their result, so it also covers flags of custom types.
func TestNoFlagReadsALeadingZeroAsOctal(t *testing.T) {
	decimal := 0
	command.VisitAllFlags(rootCommand(command.NewEnv(nil)), func(f *pflag.Flag) {
		if f.Name == "max-fee" || f.Value.Set("0100") != nil { // --max-fee would change a process-wide limit
			return
		}
		value := strings.Trim(f.Value.String(), "[]")
		require.NotEqual(t, "64", value, f.Name)
		if value == "100" {
			decimal++
		}
	})
	require.Greater(t, decimal, 50)
}

func TestIntegerFlagsKeepPrefixesAndUnderscores(t *testing.T) {
	for _, c := range []struct{ command, flag, text, want string }{
		{"portal firmware publish", "version", "0109", "109"},
		{"portal firmware publish", "version", "000", "0"},
		{"portal firmware publish", "version", "0_100", "100"},
		{"portal firmware publish", "version", "1_000", "1000"},
		{"portal firmware publish", "version", "0x010", "16"},
		{"portal firmware publish", "version", "0o10", "8"},
		{"portal firmware publish", "version", "0b10", "2"},
		{"cluster member add", "accounts", "010,0x10,09", "[10,16,9]"},
		{"sim", "seed", "010", "10"},
		{"sim", "sites", "01,02", "01,02"},
	} {
		cmd, _, err := rootCommand(command.NewEnv(nil)).Find(strings.Fields(c.command))
		require.NoError(t, err)
		f := cmd.Flag(c.flag)
		require.NoError(t, f.Value.Set(c.text), c)
		require.Equal(t, c.want, f.Value.String(), c)
	}
}
