// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func listCommand(c *command.Env) *cobra.Command {
	var sites string
	cmd := &cobra.Command{
		Use:   "list " + strings.Join(lab.Listable, "|") + " [NAME]",
		Short: "list protocols, workloads, topologies and more, or show one",
		Long: `Lists the names of a category, or shows one entry in detail. "member-attacks" are attacks on gossip, "points"
are the protocol steps at which a fault can be injected, and "mistakes" are protocols with an injected bug.`,
		Args: func(cmd *cobra.Command, args []string) error {
			overview := c.StdoutIsTerminal && !c.JSON && !cmd.Flags().Changed("sites")
			if len(args) == 0 && !overview || len(args) > 2 {
				return fmt.Errorf("expected a category (%s) and an optional name, as in edgebft list protocols pbft", strings.Join(lab.Listable, ", "))
			}
			return nil
		},
		Example: "  edgebft list protocols rbft\n  edgebft list faults partition\n  edgebft list attacks rbft\n" +
			"  edgebft list attacks rbft/worst-attack-2",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 && !c.JSON {
				return listOverview(c)
			}
			name := ""
			if len(args) == 2 {
				name = args[1]
			}
			if !cmd.Flags().Changed("sites") {
				return lab.List(c.LabIO(), args[0], name)
			} else if args[0] != "topologies" || name == "" {
				return exit.Errorf(exit.Usage, "--sites needs a topology: edgebft list topologies pings.csv --sites A,B")
			}
			return lab.ListTopology(c.LabIO(), name, "sites="+sites)
		},
	}
	cmd.Flags().StringVar(&sites, "sites", "", command.SitesUsage)
	command.MarkShorthand(cmd.Flags(), "sites", "sites")
	c.AddAllFlag(cmd)
	return cmd
}

// listOverview lists the three categories that every scenario chooses from.
func listOverview(c *command.Env) error {
	for _, category := range []string{"protocols", "workloads", "topologies"} {
		fmt.Fprintln(c.Out, strings.ToUpper(category))
		if err := lab.List(c.LabIO(), category, ""); err != nil {
			return err
		}
		fmt.Fprintln(c.Out)
	}
	_, err := fmt.Fprint(c.Out, "Suites, faults, attacks and other categories: edgebft list --help\n")
	return err
}
