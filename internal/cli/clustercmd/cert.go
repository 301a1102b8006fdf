// SPDX-License-Identifier: Apache-2.0

package clustercmd

import (
	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/experiments/remote"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func certCommand(c *command.Env) *cobra.Command {
	o := lab.CertOptions{SSH: new(remote.Options)}
	dir := func(args []string) {
		o.Dir = command.DefaultClusterDir
		if len(args) > 0 {
			o.Dir = args[0]
		}
	}
	cmd := &cobra.Command{Use: "cert", Short: "renew certificates and rotate the certificate authority (CA)"}
	renew := &cobra.Command{
		Use: "renew [DIR]", Short: "renew the certificates that are due", Args: cobra.MaximumNArgs(1),
		Long: `Reissues every certificate that has passed two thirds of its lifetime; keys do not change. Running
processes reload their certificates within a minute. Requires the CA's private key (ca.key).`,
		Example: "  edgebft cluster cert renew edge --check",
		RunE: func(cmd *cobra.Command, args []string) error {
			dir(args)
			return lab.CertRenew(cmd.Context(), c.LabIO(), o)
		},
	}
	renew.Flags().BoolVar(&o.All, "all", false, "also renew certificates that are not due")
	renew.Flags().BoolVar(&o.Check, "check", false, "only check; exit with code 4 if a renewal is due")
	renew.MarkFlagsMutuallyExclusive("all", "check")
	authority := &cobra.Command{
		Use: "authority [DIR]", Short: "add a new CA, or retire the old ones", Args: cobra.MaximumNArgs(1),
		Long: `Rotates the certificate authority (CA) in three steps, without downtime:
  edgebft cluster cert authority             trust a new CA in addition to the old one
  edgebft cluster cert renew                 reissue all certificates from the new CA
  edgebft cluster cert authority --retire    stop trusting the old CA
A step is rejected until every reachable process has applied the previous step.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			dir(args)
			return lab.CertAuthority(cmd.Context(), c.LabIO(), o)
		},
	}
	authority.Flags().BoolVar(&o.Retire, "retire", false, "trust only the newest CA")
	authority.Flags().BoolVar(&o.Copied, "copied", false,
		"with --retire: confirm that identities on other machines have received their new certificates")
	for _, x := range []*cobra.Command{renew, authority} {
		c.AddDeployFlags(x.Flags(), o.SSH)
		command.AddDryRunFlag(x.Flags(), &o.SSH.Look)
	}
	cmd.AddCommand(renew, authority)
	return cmd
}
