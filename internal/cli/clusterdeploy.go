// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
)

func clusterDeployCommand(c *common) *cobra.Command {
	o := lab.DeployOptions{Dir: clusterDir}
	cmd := &cobra.Command{
		Use: "deploy [DIR]", Short: "install or update the replicas on their hosts over SSH", Args: cobra.MaximumNArgs(1),
		Long: `Installs each replica on its host over SSH: the binary for the host's architecture, a systemd unit and
the replica's files. All hosts are checked first, and nothing changes if a check fails. The hosts are then updated
in sequence, waiting for each replica to catch up. The remote user must be root or have passwordless sudo.

The command is idempotent: rerun it after a change or an error. Replicas restart only when necessary.`,
		Example: "  edgebft cluster init edge --protocol pbft --f 1 --hosts 192.168.1.11,192.168.1.12,192.168.1.13,192.168.1.14\n  edgebft cluster deploy edge --user root",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				o.Dir = args[0]
			}
			return lab.ClusterDeploy(cmd.Context(), c.io(), o)
		},
	}
	f := cmd.Flags()
	sshFlags(f, &o.Options)
	f.IntSliceVar(&o.Without, "exclude", nil, "replicas to skip because their hosts are lost")
	alias(f, "exclude", "without")
	f.BoolVar(&o.CopySecrets, "copy-secrets", false, "copy the locally generated private keys instead of generating keys on each host at first start")
	f.BoolVar(&o.Look, "dry-run", false, "check the hosts without changing anything")
	alias(f, "dry-run", "look")
	f.DurationVar(&o.Wait, "wait", 5*time.Minute, "timeout for each replica to catch up")
	return cmd
}
