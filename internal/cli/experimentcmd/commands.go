// SPDX-License-Identifier: Apache-2.0

// Package experimentcmd defines the flags and help of the research commands, such as sim, sweep and check, with one
// file per command. Package experiments/lab implements them.
package experimentcmd

import (
	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/internal/cli/command"
)

// Commands returns the top-level commands that run experiments and analyse their results.
func Commands(c *command.Env) []*cobra.Command {
	return []*cobra.Command{
		simCommand(c), capacityCommand(c), sweepCommand(c), tuneCommand(c), plotCommand(c), reportCommand(c),
		compareCommand(c), replayCommand(c), traceCommand(c), checkCommand(c), calibrateCommand(c), validateCommand(c),
		benchCommand(c), ninesCommand(c), reproduceCommand(c), evidenceCommand(c),
	}
}
