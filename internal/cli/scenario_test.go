// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func TestErrorsNameTheFlagAsTyped(t *testing.T) {
	for line, want := range map[string]string{
		"sim --protocol pbtf":                        `: --protocol pbtf: `,
		"sim --protocol pbft --set protocol=pbtf":    `: --set protocol=pbtf: `,
		"sim --protocol pbft --duration 5":           `: --duration 5: `,
		"sim --protocol pbft --rate fast":            `: --rate fast: `,
		"sim --protocol pbft --mode locl":            `: --mode locl: `,
		"trace --protocol pbft --clients many":       `: --clients many: `,
		"choose --faults many":                       `: --faults many: `,
		"sim --protocol pbft --workload marketplace": `: --workload marketplace: .*did you mean "market"\?`,
	} {
		var out strings.Builder
		require.Equal(t, exit.Usage, execute(&command.Env{Out: &out, Err: &out}, strings.Fields(line)), line)
		require.Regexp(t, want, out.String())
	}
}
