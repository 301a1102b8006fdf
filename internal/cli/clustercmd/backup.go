// SPDX-License-Identifier: Apache-2.0

package clustercmd

import (
	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/internal/cli/command"
)

// addBackupTrustFlags adds the flags that select how a backup is authenticated.
func addBackupTrustFlags(cmd *cobra.Command, o *lab.BackupOptions) {
	f := cmd.Flags()
	f.StringVar(&o.Cluster, "cluster", "", "require the backup to belong to the cluster in this directory")
	f.StringVar(&o.Anchor, "anchor", "", "require the backup to match this trust anchor, as printed by cluster backup")
	f.BoolVar(&o.TrustReplica, "trust-replica", false, "accept an offline backup, which only one replica has signed")
	cmd.MarkFlagsMutuallyExclusive("cluster", "anchor")
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if (f.Changed("cluster") || f.Changed("anchor")) && o.Cluster+o.Anchor == "" { // typically an unset shell variable
			return exit.Errorf(exit.Usage, "--cluster or --anchor is empty, so the backup cannot be authenticated")
		}
		return nil
	}
}

func backupCommand(c *command.Env) *cobra.Command {
	o := lab.BackupOptions{}
	cmd := &cobra.Command{
		Use: "backup [DIR] FILE", Short: "back up the state of a cluster to a file", Args: cobra.RangeArgs(1, 2),
		Long: `Writes a state snapshot, its certificate (the replicas' signatures) and the cluster's public files to
FILE, without downtime. A marketplace's backup also has its portals' device descriptions and private broker keys.
It has no other private keys: to rebuild the same cluster, also keep ca.key and each node's "seed".`,
		Example: "  edgebft cluster backup edge edge-$(date +%F).backup",
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Dir, o.File = command.DefaultClusterDir, args[len(args)-1]
			if len(args) > 1 {
				o.Dir = args[0]
			}
			return lab.ClusterBackup(cmd.Context(), c.LabIO(), o)
		},
	}
	cmd.Flags().StringVar(&o.Offline, "offline", "", "read the state from this directory of a stopped replica, which has node.yaml, seed and data")
	cmd.Flags().StringVar(&o.SSHConfig, "ssh-config", "", "configuration file for ssh -F, to fetch the files of deployed portals")
	cmd.Flags().BoolVar(&o.NoPortals, "no-portals", false, "leave out the portals' device descriptions and broker keys")
	v := lab.BackupOptions{}
	verify := &cobra.Command{
		Use: "verify FILE", Short: "verify a backup against its certificate", Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			v.File = args[0]
			return lab.BackupVerify(c.LabIO(), v)
		},
	}
	addBackupTrustFlags(verify, &v)
	cmd.AddCommand(verify)
	return cmd
}

func restoreCommand(c *command.Env) *cobra.Command {
	o := lab.RestoreOptions{}
	cmd := &cobra.Command{
		Use: "restore FILE DIR", Short: "create a new cluster from a backup", Args: cobra.ExactArgs(2),
		Long: `Creates a cluster whose ledger continues from the state in a backup. The cluster gets a new id, keys and
certificates, and a marketplace gets a new chain id, so signatures made for the old cluster cannot be replayed.
A ledger that belongs to a federation therefore freezes its hub or its sites, and must be reconnected.`,
		Example: "  edgebft cluster restore edge-2027-01-31.backup edge2 --hosts 192.168.1.21,192.168.1.22,192.168.1.23,192.168.1.24",
		RunE: func(_ *cobra.Command, args []string) error {
			o.File, o.Dir = args[0], args[1]
			return lab.ClusterRestore(c.LabIO(), o)
		},
	}
	addBackupTrustFlags(cmd, &o.BackupOptions)
	f := cmd.Flags()
	f.Var(command.NewAddressesFlag(&o.Hosts), "hosts", "replica hosts, in order, as host or host:port (default: this machine)")
	f.IntVar(&o.Port, "port", 0, "port of the first local replica, or of every replica with --hosts; 0 picks free ports, or 7000 with --hosts")
	f.StringVar(&o.Fsync, "fsync", "always", "log sync policy: always, never, off (no log), or drill (like always, but kill -9 discards unsynced data)")
	f.StringVar(&o.Log, "log", "info", "log level of the daemons: debug, info, warn or error")
	f.StringVar(&o.Keys, "keys", "", "directory of validator key files (*.key) for a marketplace with a genesis; if a key is missing, its owner must copy it to the file \"seed\" in the replica's directory")
	f.Uint64Var(&o.Seen, "known-height", 0, "last known height of the old cluster, used to report the number of lost requests")
	addClusterVersionFlag(cmd, &o.ClusterVersion)
	command.AddFlagAlias(f, "known-height", "seen")
	return cmd
}
