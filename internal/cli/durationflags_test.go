// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/cli/command"
)

// The test finds duration flags by the input that they accept, so it also covers flags of custom types.
func TestEveryDurationFlagAcceptsPrintedForms(t *testing.T) {
	found := 0
	var walk func(*cobra.Command)
	walk = func(c *cobra.Command) {
		require.NotContains(t, c.LocalFlags().FlagUsages(), "(default 0s)")
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if f.Value.Set("90m") != nil || f.Value.Set("90x") == nil {
				return
			}
			found++
			name := fmt.Sprintf("%s --%s", c.CommandPath(), f.Name)
			for text, want := range map[string]string{
				"30d": "720h0m0s", "30 days": "720h0m0s", "2 h 30 min": "2h30m0s", ".5s": "500ms", "0": "0",
			} {
				require.NoError(t, f.Value.Set(text), name)
				require.Equal(t, want, f.Value.String(), name)
			}
			require.ErrorContains(t, f.Value.Set("200000 days"), "too large", name)
		})
		for _, sub := range c.Commands() {
			walk(sub)
		}
	}
	walk(rootCommand(command.NewEnv(nil)))
	require.Greater(t, found, 40)
}
