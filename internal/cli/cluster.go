// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
)

// clusterDir is the directory of a cluster if none is given.
const clusterDir = "edgebft-cluster"

func clusterCommand(c *common) *cobra.Command {
	o := lab.ClusterOptions{}
	cmd := &cobra.Command{
		Use: "cluster", Short: "a cluster of real processes on this machine",
		Long:    "Makes, starts, watches, disturbs and ends a cluster of real processes on this machine. DIR is " + clusterDir + " if left out.",
		Example: "  edgebft cluster up --protocol pbft --f 1\n  edgebft load --workload market --duration 30s\n  edgebft cluster fault kill 0\n  edgebft cluster down --purge",
	}
	dir := func(args []string) {
		if o.Dir = clusterDir; len(args) > 0 {
			o.Dir = args[0]
		}
	}
	making := func(sub *cobra.Command) func() []string {
		f := sub.Flags()
		f.StringVar(&o.File, "scenario", "", "scenario file; the flags below override it")
		f.StringVar(&o.Fsync, "fsync", "always", "when the log is synced: always or never; off keeps no log; drill syncs always, and kill -9 loses everything that was not synced")
		f.IntVar(&o.Port, "port", 0, "port of the first replica; 0 takes free ones")
		f.StringVar(&o.Genesis, "genesis", "", "file with the first state of a marketplace of people (edgebft portal genesis); its validators run the replicas, and there is no load")
		f.StringVar(&o.Keys, "keys", "", "directory with key files (*.key) of validators, for --genesis; every other validator puts its own key into the directory of its replica, as the file seed")
		f.IntVar(&o.Portals, "portals", 1, "number of portals that get client ids, for --genesis")
		f.StringVar(&o.Log, "log", "info", "least level that daemons log: debug, info, warn, error")
		return scenarioFlags(sub)
	}
	initCmd := &cobra.Command{Use: "init [DIR]", Short: "make keys, certificates and one configuration per node", Args: cobra.MaximumNArgs(1)}
	initSet := making(initCmd)
	initCmd.Example = "  edgebft cluster init edge --protocol pbft --f 1 --hosts 192.168.1.11,192.168.1.12,192.168.1.13,192.168.1.14"
	initCmd.Flags().StringSliceVar(&o.Hosts, "hosts", nil, "machines of the replicas, in order, as host or host:port; this one if left out")
	initCmd.RunE = func(_ *cobra.Command, args []string) error {
		dir(args)
		o.Set = initSet()
		return lab.ClusterInit(c.io(), o)
	}
	up := &cobra.Command{Use: "up [DIR]", Short: "start the replicas; makes the cluster if there is none", Args: cobra.MaximumNArgs(1)}
	upSet := making(up)
	upWait := up.Flags().Duration("wait", 30*time.Second, "how long to wait until all are ready")
	up.RunE = func(cmd *cobra.Command, args []string) error {
		dir(args)
		o.Wait = *upWait
		o.Set = upSet()
		return lab.ClusterUp(cmd.Context(), c.io(), o)
	}
	status := &cobra.Command{Use: "status [DIR]", Short: "state, memory, view and height of every replica", Args: cobra.MaximumNArgs(1), RunE: func(cmd *cobra.Command, args []string) error {
		dir(args)
		return lab.ClusterStatus(cmd.Context(), c.io(), o)
	}}
	fault := &cobra.Command{
		Use: "fault KIND ... [DIR]", Short: "disturb a replica, or the network between the processes", Args: cobra.MinimumNArgs(1),
		Long: `Disturbs one replica:
  kill 0, pause 0, resume 0, start 0    kill -9, stop, let go on, start again
or the network between the processes, until another of these commands changes it:
  partition '0,1|2,3'                   no connections between the sides; replicas on none form one more, clients (c0) on none reach all
  heal                                  the end of the partition
  shape '0->2' delay=50ms jitter=5ms rate=10Mbit/s    on top of the topology; any of the three
  stall 1                               everything from and to replica 1 waits
  clear ['0->2']                        the end of partition, shapes and stalls, or of those on a path
A path is '0->2', '0<->2', or one process (1, c0) for all that lead from and to it; an end may be all.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return lab.ClusterFault(cmd.Context(), c.io(), clusterDir, args)
		},
	}
	down := &cobra.Command{Use: "down [DIR]", Short: "end the replicas", Args: cobra.MaximumNArgs(1)}
	down.Flags().BoolVar(&o.Purge, "purge", false, "remove keys, logs and configurations, too")
	downWait := down.Flags().Duration("wait", 15*time.Second, "how long to wait before processes are killed")
	down.RunE = func(cmd *cobra.Command, args []string) error {
		dir(args)
		o.Wait = *downWait
		return lab.ClusterDown(cmd.Context(), c.io(), o)
	}
	cmd.AddCommand(initCmd, up, clusterDeployCommand(c), status, clusterWatchCommand(c), fault, clusterCertCommand(c), clusterMemberCommand(c), clusterAdminCommand(c), clusterKeyCommand(c), clusterUpgradeCommand(c), clusterBackupCommand(c), clusterRestoreCommand(c), down)
	return cmd
}
