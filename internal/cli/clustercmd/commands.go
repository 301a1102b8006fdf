// SPDX-License-Identifier: Apache-2.0

// Package clustercmd defines the flags and help of the commands choose, cluster, load and gateway. Package
// experiments/lab implements most of them.
package clustercmd

import (
	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/internal/cli/command"
)

// Commands returns the top-level commands that plan, run and use a cluster.
func Commands(c *command.Env) []*cobra.Command {
	return []*cobra.Command{chooseCommand(c), clusterCommand(c), loadCommand(c), GatewayCommand(c)}
}
