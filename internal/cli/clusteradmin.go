// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/experiments/node"
)

func clusterAdminCommand(c *common) *cobra.Command {
	cmd := &cobra.Command{Use: "admin", Short: "the administrators, who approve changes of the members"}
	key := &cobra.Command{
		Use: "key FILE", Short: "make the secret of an administrator, and print its public key", Args: cobra.ExactArgs(1),
		Long:    "Run it where the secret is to stay. A file that exists is left as it is, and its public key is printed.",
		Example: "  edgebft cluster admin key mine.key",
		RunE:    func(_ *cobra.Command, args []string) error { return lab.AdminKey(c.io(), args[0]) },
	}
	list := &cobra.Command{
		Use: "list [DIR]", Short: "who the administrators are", Args: cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			var o lab.MemberOptions
			if err := dirArg(&o, args); err != nil {
				return err
			}
			return lab.AdminList(c.io(), o.Dir)
		},
	}
	var keys []string
	var approvals int
	set := &cobra.Command{
		Use: "set [DIR] --keys KEY,...", Short: "replace the administrators", Args: cobra.MaximumNArgs(1),
		Long: `The present administrators approve it like any change. Enough of the next ones sign it, too, which shows that somebody holds their keys.
Where approvals are missing the command writes proposal.yaml for them; give it again when they have signed.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			var o lab.MemberOptions
			if err := dirArg(&o, args); err != nil {
				return err
			}
			if len(keys) == 0 {
				return exit.Errorf(exit.Usage, "name the public keys of the administrators with --keys; edgebft cluster admin key prints one")
			}
			parsed := make([]node.Key, len(keys))
			for i, text := range keys {
				if err := parsed[i].ParseScalar(strings.TrimSpace(text)); err != nil {
					return exit.Errorf(exit.Usage, "--keys: %w", err)
				}
			}
			return lab.AdminSet(cmd.Context(), c.io(), o.Dir, parsed, approvals)
		},
	}
	set.Flags().StringSliceVar(&keys, "keys", nil, "public keys of all administrators from then on")
	set.Flags().IntVar(&approvals, "approvals", 0, "how many of them have to approve a change; a majority if left out")
	var secret string
	approve := &cobra.Command{
		Use: "approve PROPOSAL", Short: "show a change that waits for administrators, and sign it", Args: cobra.ExactArgs(1),
		Long:    "Needs neither the cluster nor a network. Without --key it only shows the change: look first.",
		Example: "  edgebft cluster admin approve edge/proposal.yaml --key mine.key",
		RunE:    func(_ *cobra.Command, args []string) error { return lab.AdminApprove(c.io(), args[0], secret) },
	}
	approve.Flags().StringVar(&secret, "key", "", "file with the secret of the administrator who approves")
	cmd.AddCommand(key, list, set, approve)
	return cmd
}
