// SPDX-License-Identifier: Apache-2.0

package clustercmd

import (
	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func identityCommand(c *command.Env) *cobra.Command {
	o := lab.MemberOptions{Dir: command.DefaultClusterDir}
	cmd := &cobra.Command{Use: "identity", Short: "list, add or revoke the identities of clients and portals"}
	list := &cobra.Command{
		Use: "list [DIR]", Short: "list the identities", Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return lab.IdentityList(cmd.Context(), c.LabIO(), append(args, command.DefaultClusterDir)[0])
		},
	}
	add := &cobra.Command{
		Use: "add [DIR] NAME", Short: "add an identity, or give a revoked one a new key",
		Long: `Creates the directory DIR/NAME with a new private key, and has the members accept it. NAME is the next
unused portal-N or clients-N, which gets 64 client ids, or a revoked identity. No replica restarts.

For a revoked identity, the command fetches the cluster's state, as a backup does, to read its last timestamps.`,
		Example: "  edgebft cluster identity add edge portal-1",
	}
	revoke := &cobra.Command{
		Use: "revoke [DIR] NAME", Short: "revoke an identity",
		Long:    `Has the members close the identity's connections and reject its key from now on. No file is deleted.`,
		Example: "  edgebft cluster identity revoke edge portal-1",
	}
	for _, x := range []*cobra.Command{add, revoke} {
		x.Args = cobra.RangeArgs(1, 2)
		x.RunE = func(cmd *cobra.Command, args []string) error {
			if len(args) > 1 {
				o.Dir = args[0]
			}
			return lab.IdentityChange(cmd.Context(), c.LabIO(), o, args[len(args)-1], x == revoke)
		}
		command.AddDryRunFlag(x.Flags(), &o.DryRun)
		x.Flags().BoolVar(&o.Force, "force", false, "try even if no quorum answers on its status ports")
	}
	c.AddDeployFlags(add.Flags(), &o.SSH)
	cmd.AddCommand(list, add, revoke)
	return cmd
}
