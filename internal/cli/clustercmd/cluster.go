// SPDX-License-Identifier: Apache-2.0

package clustercmd

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func clusterCommand(c *command.Env) *cobra.Command {
	o := lab.ClusterOptions{}
	cmd := &cobra.Command{
		Use: "cluster", Short: "create, deploy and operate a cluster of real replicas",
		Long: `Creates, starts, monitors, reconfigures and stops a cluster of real processes, on this machine or over
SSH. DIR defaults to ` + command.DefaultClusterDir + ".",
		Example: "  edgebft cluster up --protocol pbft --f 1\n  edgebft load --workload market --duration 30s\n  edgebft cluster fault kill 0\n  edgebft cluster down --purge",
	}
	dir := func(args []string) {
		o.Dir = command.DefaultClusterDir
		if len(args) > 0 {
			o.Dir = args[0]
		}
	}
	addCreationFlags := func(sub *cobra.Command) func() []string {
		f := sub.Flags()
		f.StringVar(&o.File, "scenario", "", "scenario file; flags override its keys")
		f.StringVar(&o.Fsync, "fsync", "always", "log sync policy: always, never, off (no log), or drill (like always, but kill -9 discards unsynced data)")
		f.IntVar(&o.Port, "port", 0, "port of the first local replica, or of every replica with --hosts; 0 picks free ports, or 7000 with --hosts")
		f.StringVar(&o.Genesis, "genesis", "", "marketplace genesis file (edgebft portal genesis); its validators run the replicas, and no load is generated")
		f.StringVar(&o.Keys, "keys", "", "directory of validator key files (*.key) for a marketplace with a genesis; if a key is missing, its owner must copy it to the file \"seed\" in the replica's directory")
		f.IntVar(&o.Portals, "portals", 1,
			"with --genesis, allocate client ids for this many portals; --scenario can raise the default")
		f.IntVar(&o.Relays, "relays", 0, "number of relays (see cluster follower); their --hosts follow the replicas'")
		f.StringVar(&o.Log, "log", "info", "log level of the daemons: debug, info, warn or error")
		addClusterVersionFlag(sub, &o.ClusterVersion)
		return command.AddScenarioFlags(sub)
	}
	initCmd := &cobra.Command{Use: "init [DIR]", Short: "generate keys, certificates and a configuration for each node", Args: cobra.MaximumNArgs(1)}
	initSet := addCreationFlags(initCmd)
	initCmd.Example = "  edgebft cluster init edge --protocol pbft --f 1 --hosts 192.168.1.11,192.168.1.12,192.168.1.13,192.168.1.14"
	initCmd.Flags().Var(command.NewAddressesFlag(&o.Hosts), "hosts", "replica hosts, in order, as host or host:port (default: this machine)")
	initCmd.RunE = func(_ *cobra.Command, args []string) error {
		dir(args)
		o.Set, o.AdoptPortals = initSet(), !initCmd.Flags().Changed("portals")
		return lab.ClusterInit(c.LabIO(), o)
	}
	up := &cobra.Command{Use: "up [DIR]", Short: "start the replicas, creating the cluster if necessary", Args: cobra.MaximumNArgs(1)}
	upSet := addCreationFlags(up)
	upWait := up.Flags().Duration("wait", 30*time.Second, "timeout for the replicas to become ready and replay their logs")
	up.RunE = func(cmd *cobra.Command, args []string) error {
		dir(args)
		o.Wait = *upWait
		o.Set, o.AdoptPortals = upSet(), !up.Flags().Changed("portals")
		return lab.ClusterUp(cmd.Context(), c.LabIO(), o)
	}
	status := &cobra.Command{Use: "status [DIR]", Short: "show the state of each replica, portal and gateway", Args: cobra.MaximumNArgs(1), RunE: func(cmd *cobra.Command, args []string) error {
		dir(args)
		return lab.ClusterStatus(cmd.Context(), c.LabIO(), o)
	}}
	status.Flags().BoolVar(&o.Check, "check", false,
		"exit with code 4 without a quorum, or if a replica has diverged, ledger time stops, or a portal or gateway fails")
	status.Flags().StringVar(&o.SSHConfig, "ssh-config", "",
		"configuration file for ssh -F, to reach portals and gateways that listen on loopback (default: ~/.ssh/config)")
	fault := &cobra.Command{
		Use: "fault KIND ... [DIR]", Short: "inject a replica or network fault", Args: cobra.MinimumNArgs(1),
		Long: `Replica faults:
  kill 0, pause 0, resume 0, start 0    kill -9, suspend, resume or restart replica 0; g0 is a scenario's portal

Network faults, which last until another fault command changes them:
  partition '0,1|2,3'                   disconnect the groups; unlisted replicas form one more group,
                                        and unlisted clients (c0) reach every group
  heal                                  remove the partition
  shape '0->2' delay=50ms jitter=5ms rate=10Mbit/s
                                        apply any of these three settings on top of the topology
  stall 1                               hold all traffic to and from replica 1
  clear ['0->2']                        remove the partition, shaping and stalls, or only those on a path

A path is '0->2', '0<->2', or one process (1, c0, g0) for all of its links. Either endpoint may be "all".`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return lab.ClusterFault(cmd.Context(), c.LabIO(), command.DefaultClusterDir, args)
		},
	}
	down := &cobra.Command{Use: "down [DIR]", Short: "stop the local replicas and relays", Args: cobra.MaximumNArgs(1)}
	down.Flags().BoolVar(&o.Purge, "purge", false, "also delete keys, logs and configuration files")
	down.Flags().BoolVar(&o.Force, "force", false, "continue although replicas may keep running elsewhere")
	downWait := down.Flags().Duration("wait", 15*time.Second, "grace period before the processes are killed")
	down.RunE = func(cmd *cobra.Command, args []string) error {
		dir(args)
		o.Wait = *downWait
		return lab.ClusterDown(cmd.Context(), c.LabIO(), o)
	}
	cmd.AddCommand(initCmd, up, deployCommand(c), status, predictCommand(c), watchCommand(c), fault, certCommand(c), memberCommand(c), adminCommand(c), keyCommand(c), identityCommand(c), deviceCommand(c), followerCommand(c), upgradeCommand(c), backupCommand(c), restoreCommand(c), down, uninstallCommand(c))
	return cmd
}

func addClusterVersionFlag(cmd *cobra.Command, version *int) {
	cmd.Flags().IntVar(version, "cluster-version", 0,
		"cluster version to start at; binaries of earlier releases need 1 (default: the newest)")
}
