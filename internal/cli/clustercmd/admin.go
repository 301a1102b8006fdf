// SPDX-License-Identifier: Apache-2.0

package clustercmd

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/internal/cli/deviceadmin"
)

func adminCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "admin", Short: "manage the administrators who approve reconfigurations"}
	key := &cobra.Command{
		Use: "key FILE", Short: "generate an administrator's private key and print the public key", Args: cobra.ExactArgs(1),
		Long: `Run this on the machine that will keep the private key. If FILE exists, the command only prints its
public key.`,
		Example: "  edgebft cluster admin key mine.key",
		RunE:    func(_ *cobra.Command, args []string) error { return lab.AdminKey(c.LabIO(), args[0]) },
	}
	list := &cobra.Command{
		Use: "list [DIR]", Short: "list the administrators", Args: cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			var o lab.MemberOptions
			if err := parseDirArg(&o, args); err != nil {
				return err
			}
			return lab.AdminList(c.LabIO(), o.Dir)
		},
	}
	var keys []string
	var approvals int
	var dryRun bool
	set := &cobra.Command{
		Use: "set [DIR] --keys KEY,...", Short: "replace the administrators", Args: cobra.MaximumNArgs(1),
		Long: `Replaces the administrators. The current administrators must approve, as for any reconfiguration. Enough
of the new administrators must also sign, to prove that they hold their keys. If approvals are missing, the command
writes proposal.yaml; rerun it once that file is signed.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			o := lab.MemberOptions{DryRun: dryRun}
			if err := parseDirArg(&o, args); err != nil {
				return err
			}
			if len(keys) == 0 {
				return exit.Errorf(exit.Usage, "--keys is required: pass the administrators' public keys, as printed by edgebft cluster admin key")
			}
			parsed := make([]node.Key, len(keys))
			for i, text := range keys {
				if err := parsed[i].ParseScalar(strings.TrimSpace(text)); err != nil {
					return exit.Errorf(exit.Usage, "--keys: %w", err)
				}
			}
			return lab.AdminChange(cmd.Context(), c.LabIO(), o, parsed, approvals)
		},
	}
	set.Flags().StringSliceVar(&keys, "keys", nil, "public keys of the complete new set of administrators")
	set.Flags().IntVar(&approvals, "approvals", 0, "number of approvals required for a change (default: a majority)")
	command.AddDryRunFlag(set.Flags(), &dryRun)
	var privateKeyFile string
	approve := &cobra.Command{
		Use: "approve PROPOSAL", Short: "review and sign a proposed reconfiguration", Args: cobra.ExactArgs(1),
		Long: `Signs a proposal offline, without access to the cluster. Run it without --key first to review the
change.`,
		Example: "  edgebft cluster admin approve edge/proposal.yaml --key mine.key",
		RunE: func(_ *cobra.Command, args []string) error {
			if _, err := deviceadmin.ReadProposal(args[0]); err == nil {
				return exit.Errorf(exit.Usage, "%s proposes a change of devices; use edgebft cluster device approve", args[0])
			}
			return lab.AdminApprove(c.LabIO(), args[0], privateKeyFile)
		},
	}
	approve.Flags().StringVar(&privateKeyFile, "key", "", "private key file of the approving administrator")
	cmd.AddCommand(key, list, set, approve)
	return cmd
}
