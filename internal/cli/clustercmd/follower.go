// SPDX-License-Identifier: Apache-2.0

package clustercmd

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func followerCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "follower", Short: "list, add or remove the relays and leaves that follow the ledger",
		Long: `Followers verify and execute certified blocks without voting. Relays have a reachable address and exchange
blocks through PAG. Leaves only dial relays, so they work behind NAT. See docs/operations/followers.md.`,
	}
	list := &cobra.Command{
		Use: "list [DIR]", Short: "show the state of the relays, and list the leaves", Args: cobra.MaximumNArgs(1),
		Example: "  edgebft cluster follower list edge --evidence proofs",
	}
	evidence := list.Flags().String("evidence", "", "directory in which to save the proofs against convicted relays")
	list.RunE = func(cmd *cobra.Command, args []string) error {
		return lab.FollowerList(cmd.Context(), c.LabIO(), append(args, command.DefaultClusterDir)[0], *evidence)
	}
	cmd.AddCommand(list, followerAddCommand(c), followerRemoveCommand(c))
	return cmd
}

func followerAddCommand(c *command.Env) *cobra.Command {
	o := lab.FollowerOptions{}
	cmd := &cobra.Command{
		Use: "add [DIR] NAME...", Short: "enrol relays, or write the files with which leaves join",
		Long: `For relay-0 to relay-127, creates DIR/NAME and has the members enrol the relays in one reconfiguration. Local
relays start at once. No replica restarts.

For leaf-NAME, writes DIR/followers/NAME.leaf, even while the cluster is down. Copy that file to the leaf's machine
and run: edgebftd --join FILE. With a custom application, run your own program instead of edgebftd.

With --user, the machines are checked before anything changes, also with --dry-run. Without it, a mistyped address or
host can be corrected by repeating the command, until the follower is installed.

The command is idempotent. An existing follower keeps its key; to replace the key, remove the follower first.`,
		Example: `  edgebft cluster follower add edge relay-0 relay-1 --address 192.168.1.21,192.168.1.22 --user pi
  edgebft cluster follower add edge leaf-depot --count 20`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := parseFollowerArgs(&o, args); err != nil {
				return err
			}
			for _, name := range []string{"block", "count", "round"} {
				if f := cmd.Flag(name); f.Changed && f.Value.String() == f.DefValue {
					return exit.Errorf(exit.Usage, "--%s must be positive", name)
				}
			}
			return lab.FollowerAdd(cmd.Context(), c.LabIO(), o)
		},
	}
	f := cmd.Flags()
	f.Var(command.NewAddressesFlag(&o.Addresses), "address",
		"addresses of the relays, in order, as host (port 7100) or host:port (default: this machine)")
	f.DurationVar(&o.Round, "round", 0,
		"fix the gossip round of all relays, above 20 times the one-way delay (initially it follows the measured delay)")
	f.BoolVar(&o.AdaptiveRound, "adaptive-round", false, "let a fixed gossip round grow with the measured delay, up to 8s")
	f.IntVar(&o.Block, "block", 0,
		"operations per certified block, unless already chosen (default: 1); each block costs every replica a state root")
	f.BoolVar(&o.Readmit, "readmit", false, "lift the convictions of the named relays")
	f.IntVar(&o.Count, "count", 0, "add this many leaves, named NAME-0, NAME-1 and so on")
	f.Var(command.NewDestinationsFlag(&o.Hosts), "hosts",
		"SSH destinations on which to install the followers, in order (default: a relay's address; none for a leaf)")
	f.StringVar(&o.SSH.User, "user", "", "SSH user on the followers' hosts; also installs the followers")
	f.StringVar(&o.SSH.SSHConfig, "ssh-config", "", "configuration file for ssh -F (default: ~/.ssh/config)")
	f.StringSliceVar(&o.SSH.Programs, "program", nil, "daemon binaries for the hosts' architectures")
	f.BoolVar(&o.Force, "force", false,
		"try even if no quorum answers on its status ports, or a relay cannot reach its own address")
	command.AddDryRunFlag(f, &o.DryRun)
	return cmd
}

func followerRemoveCommand(c *command.Env) *cobra.Command {
	o := lab.FollowerOptions{}
	cmd := &cobra.Command{
		Use: "remove [DIR] NAME...", Short: "revoke relays or leaves", Args: cobra.MinimumNArgs(1),
		Long: `Has the members revoke the followers in one reconfiguration, and stops local relays. A leaf can also be named
by its id, as in the relays' logs: leaf-ID. Keys and data are not deleted.

If "follower add" enabled certified blocks, removing the last relay disables them.`,
		Example: "  edgebft cluster follower remove edge relay-1 leaf-depot-7",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := parseFollowerArgs(&o, args); err != nil {
				return err
			}
			return lab.FollowerRemove(cmd.Context(), c.LabIO(), o)
		},
	}
	cmd.Flags().BoolVar(&o.Force, "force", false, "remove the last relay despite leaves, and try without a visible quorum")
	cmd.Flags().BoolVar(&o.KeepBlocks, "keep-blocks", false, "keep certifying blocks after the last relay is removed")
	command.AddDryRunFlag(cmd.Flags(), &o.DryRun)
	return cmd
}

// parseFollowerArgs reads [DIR] NAME... into the options.
func parseFollowerArgs(o *lab.FollowerOptions, args []string) error {
	o.Dir, o.Names = command.DefaultClusterDir, args
	_, statErr := os.Stat(filepath.Join(args[0], node.ClusterFile))
	if statErr == nil || len(args) > 1 && !strings.HasPrefix(args[0], "relay-") && !strings.HasPrefix(args[0], "leaf-") {
		o.Dir, o.Names = args[0], args[1:]
	}
	if len(o.Names) == 0 {
		return exit.Errorf(exit.Usage, "name the followers after the directory: relay-N or leaf-NAME")
	}
	return nil
}
