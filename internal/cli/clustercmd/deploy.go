// SPDX-License-Identifier: Apache-2.0

package clustercmd

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/experiments/remote"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func deployCommand(c *command.Env) *cobra.Command {
	o := lab.DeployOptions{Dir: command.DefaultClusterDir}
	cmd := &cobra.Command{
		Use: "deploy [DIR]", Short: "install or update the replicas, portals, gateways and followers on their hosts over SSH", Args: cobra.MaximumNArgs(1),
		Long: `Installs each replica on its host over SSH: the binary for the host's architecture, a systemd unit and
the replica's files. All hosts are checked first, and nothing changes if a check fails. The hosts are then updated
in sequence, waiting for each replica to catch up. The remote user must be root or have passwordless sudo.

The command is idempotent: rerun it after a change or an error. Replicas restart only when necessary.`,
		Example: "  edgebft cluster init edge --protocol pbft --f 1 --hosts 192.168.1.11,192.168.1.12,192.168.1.13,192.168.1.14\n  edgebft cluster deploy edge --user pi",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				o.Dir = args[0]
			}
			return lab.ClusterDeploy(cmd.Context(), c.LabIO(), o)
		},
	}
	f := cmd.Flags()
	c.AddSSHFlags(f, &o.Options)
	command.AddExcludeFlag(f, &o.Options)
	command.AddFlagAlias(f, "exclude", "without")
	f.Var(command.NewDestinationsFlag(&o.Portals), "portals", "hosts on which to install portal-0, portal-1 and so on; later deployments remember them")
	f.StringToStringVar(&o.Gateways, "gateways", nil,
		"HTTP gateways to install, as clients-N=HOST; later deployments remember them")
	f.BoolVar(&o.CopySecrets, "copy-secrets", false, "copy the locally generated private keys instead of generating keys on each host at first start")
	f.BoolVar(&o.Look, "dry-run", false, "check the hosts without changing anything")
	command.AddFlagAlias(f, "dry-run", "look")
	f.DurationVar(&o.Wait, "wait", 5*time.Minute, "timeout for each replica to catch up")
	return cmd
}

func uninstallCommand(c *command.Env) *cobra.Command {
	o := remote.UninstallOptions{}
	cmd := &cobra.Command{
		Use: "uninstall [DIR]", Short: "delete the services, keys and data on hosts over SSH", Args: cobra.MaximumNArgs(1),
		Long: `Stops the replica, portal, gateway and follower on each host, and deletes their units, binaries, keys and data.
Without --force, it accepts only hosts on which all of these were removed or revoked. DIR is kept, and receives
the portal's device descriptions and broker key.`,
		Example: "  edgebft cluster uninstall edge --hosts 192.168.1.13 --user pi",
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("hosts") && len(o.Hosts) == 0 { // typically an unset shell variable
				return exit.Errorf(exit.Usage, "--hosts is empty; omit it to uninstall the whole cluster")
			}
			return lab.ClusterUninstall(cmd.Context(), c.LabIO(), append(args, command.DefaultClusterDir)[0], o)
		},
	}
	f := cmd.Flags()
	f.Var(command.NewDestinationsFlag(&o.Hosts), "hosts", "hosts or SSH destinations (default: those of all current members, portals, gateways and followers)")
	f.StringVar(&o.User, "user", "", "SSH user on the hosts")
	f.StringVar(&o.SSHConfig, "ssh-config", "", "configuration file for ssh -F (default: ~/.ssh/config)")
	f.BoolVar(&o.Force, "force", false, "also delete current members, portals, gateways and followers")
	f.StringVar(&o.OtherCluster, "other-cluster", "", "also delete the replicas and portals of the cluster with this id")
	f.BoolVar(&o.FollowersOnly, "followers-only", false, "keep the replicas, portals and gateways on the hosts")
	command.AddDryRunFlag(f, &o.Look)
	return cmd
}
