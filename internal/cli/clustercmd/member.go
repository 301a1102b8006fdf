// SPDX-License-Identifier: Apache-2.0

package clustercmd

import (
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/internal/cli/command"
)

// parseMemberArgs reads [DIR] REPLICA... into the options.
func parseMemberArgs(o *lab.MemberOptions, args []string) error {
	o.Dir = command.DefaultClusterDir
	if len(args) > 0 {
		if _, err := strconv.Atoi(args[0]); err != nil {
			o.Dir, args = args[0], args[1:]
		}
	}
	for _, a := range args {
		id, err := strconv.Atoi(a)
		if err != nil {
			return exit.Errorf(exit.Usage, "%q is not a valid replica number", a)
		}
		o.Remove = append(o.Remove, id)
	}
	return nil
}

// parseDirArg reads the optional DIR argument into the options, and rejects replica numbers.
func parseDirArg(o *lab.MemberOptions, args []string) error {
	if err := parseMemberArgs(o, args); err != nil || len(o.Remove) == 0 {
		return err
	}
	return exit.Errorf(exit.Usage, "%s is not a cluster directory; this command does not accept replica numbers", args[0])
}

// maxNewMembers is the maximum number of replica processes that one command starts on this machine.
const maxNewMembers = 1024

var errNoReplica = exit.Errorf(exit.Usage, "replica numbers are required; edgebft cluster member list shows them")

func keyCommand(c *command.Env) *cobra.Command {
	o := lab.MemberOptions{}
	cmd := &cobra.Command{Use: "key", Short: "manage the members' keys"}
	rotate := &cobra.Command{
		Use: "rotate [DIR] [REPLICA...]", Short: "rotate the members' keys, one replica at a time",
		Long: `Rotates the keys of the given replicas, or of all members. Use it periodically and after a suspected
compromise. The members agree on each new key, the replica restarts with it, and the old key is revoked. For a
remote replica, the private key is generated on its host over SSH.`,
		Example: "  edgebft cluster key rotate edge 2",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := parseMemberArgs(&o, args); err != nil {
				return err
			}
			return lab.KeyRotate(cmd.Context(), c.LabIO(), o)
		},
	}
	rotate.Flags().DurationVar(&o.Wait, "wait", time.Minute, "timeout for each replica to catch up with its new key")
	rotate.Flags().BoolVar(&o.Force, "force", false, "rotate even if a restart interrupts the service because a member is down")
	c.AddSSHFlags(rotate.Flags(), &o.SSH)
	command.AddDryRunFlag(rotate.Flags(), &o.DryRun)
	cmd.AddCommand(rotate)
	return cmd
}

func upgradeCommand(c *command.Env) *cobra.Command {
	o := lab.MemberOptions{}
	cmd := &cobra.Command{
		Use: "upgrade [DIR]", Short: "restart local replicas on the installed binary and raise the cluster version", Args: cobra.MaximumNArgs(1),
		Long: `Performs a rolling upgrade: restarts the local replicas on the installed edgebftd, waiting for each to
catch up. With --user, it first upgrades the remote replicas and portals.

The members then agree on the highest version that all of them support. Until that step, you can roll back to the
old binary. A marketplace's administrators must approve the step (edgebft cluster admin approve).

With --set, the command only changes options of the protocol or the budget of a store, in one reconfiguration
and without a restart.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := parseDirArg(&o, args); err != nil {
				return err
			}
			return lab.Upgrade(cmd.Context(), c.LabIO(), o)
		},
	}
	cmd.Flags().DurationVar(&o.Wait, "wait", time.Minute, "timeout for each replica to catch up")
	cmd.Flags().IntVar(&o.Rules, "rules", 0, "raise the rules of the marketplace or your application to this version; irreversible")
	cmd.Flags().StringArrayVar(&o.Set, "set", nil,
		"change options.block=N, options.edge=true|false, options.forwarder_from=N, options.bundle_interval=TIME "+
			"or state_budget=SIZE; repeatable")
	c.AddDeployFlags(cmd.Flags(), &o.SSH)
	command.AddDryRunFlag(cmd.Flags(), &o.DryRun)
	return cmd
}

func memberCommand(c *command.Env) *cobra.Command {
	o := lab.MemberOptions{}
	cmd := &cobra.Command{Use: "member", Short: "list or reconfigure the cluster's members"}
	list := &cobra.Command{
		Use: "list [DIR]", Short: "list the members", Args: cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			if err := parseDirArg(&o, args); err != nil {
				return err
			}
			return lab.MemberList(c.LabIO(), o)
		},
	}
	add := &cobra.Command{
		Use: "add [DIR]", Short: "add members to the cluster", Args: cobra.MaximumNArgs(1),
		Long: `Creates and starts new replicas, and adds them to the membership once they are ready. The cluster keeps
serving clients. Four to six members tolerate one fault; seven tolerate two. If the command is interrupted, rerun it
to resume.`,
		Example: "  edgebft cluster member add edge --count 3",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := parseDirArg(&o, args); err != nil {
				return err
			}
			if o.Count < 0 || o.Count > maxNewMembers || o.Count+len(o.Hosts) == 0 && cmd.Flags().Changed("count") {
				return exit.Errorf(exit.Usage, "--count is %d; the valid range is 1 to %d", o.Count, maxNewMembers)
			}
			if o.Count == 0 && len(o.Hosts) == 0 {
				o.Count = 1
			}
			return lab.MemberChange(cmd.Context(), c.LabIO(), o)
		},
	}
	remove := &cobra.Command{
		Use: "remove [DIR] REPLICA...", Short: "remove members from the cluster", Args: cobra.MinimumNArgs(1),
		Long: `Removes the given replicas from the membership and stops their local processes. A removed replica cannot
rejoin. Naming a replica that is still waiting to join cancels its addition.`,
		Example: "  edgebft cluster member remove edge 0",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := parseMemberArgs(&o, args); err != nil {
				return err
			}
			if len(o.Remove) == 0 {
				return errNoReplica
			}
			return lab.MemberChange(cmd.Context(), c.LabIO(), o)
		},
	}
	replace := &cobra.Command{
		Use: "replace [DIR] REPLICA...", Short: "replace members with new replicas", Args: cobra.MinimumNArgs(1),
		Long: `Replaces members with new replicas that have new keys. A member that is running leaves only after its
successor has caught up.

With --user and no other host, the command reinstalls a machine that has a new disk: the replica at the same address
and port, and the machine's portal, gateway and follower. It refuses a machine that still has the member's key or data.`,
		Example: "  edgebft cluster member replace edge 2\n  edgebft cluster member replace edge 2 --user pi",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := parseMemberArgs(&o, args); err != nil {
				return err
			}
			if len(o.Remove) == 0 {
				return errNoReplica
			}
			o.Replace = true
			if o.Count = len(o.Remove) - len(o.Hosts); o.Count < 0 {
				return exit.Errorf(exit.Usage, "--hosts lists %d hosts for %d members; give at most one per replaced member",
					len(o.Hosts), len(o.Remove))
			}
			return lab.MemberChange(cmd.Context(), c.LabIO(), o)
		},
	}
	admin := &cobra.Command{
		Use: "admin [DIR]", Short: "add an administrator to a cluster created by an earlier release", Args: cobra.MaximumNArgs(1),
		Long: `Creates an administrator for an older cluster and performs a rolling restart. New clusters already have
one. Restart portals and load generators too before you change the membership.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := parseDirArg(&o, args); err != nil {
				return err
			}
			return lab.MemberAdmin(cmd.Context(), c.LabIO(), o)
		},
	}
	add.Flags().IntVar(&o.Count, "count", 0, "number of new members on this machine (default: 1 without --hosts)")
	for _, x := range []*cobra.Command{add, replace} {
		x.Flags().Var(command.NewAddressesFlag(&o.Hosts), "hosts", "hosts of the new members; with --user, --machines or --ssh-config, they are installed before they join")
		c.AddSSHFlags(x.Flags(), &o.SSH)
		x.Flags().Lookup("machines").Usage = "SSH destinations of the new members, in order (default: their hosts)"
		x.Flags().Int64SliceVar(&o.Accounts, "accounts", nil, "marketplace accounts that receive the new members' fees; a replacement inherits the old account by default")
	}
	c.AddDeployFlags(admin.Flags(), &o.SSH)
	command.AddDryRunFlag(admin.Flags(), &o.DryRun)
	admin.Flags().DurationVar(&o.Wait, "wait", time.Minute, "timeout for each replica to catch up")
	for _, x := range []*cobra.Command{add, remove, replace} {
		x.Flags().IntVar(&o.F, "f", -1, "number of faults to tolerate after the change; if unset, the maximum for the new membership")
		x.Flags().DurationVar(&o.Wait, "wait", time.Minute, "timeout for new replicas to start")
		x.Flags().BoolVar(&o.Force, "force", false, "make the change even if it lowers the fault tolerance")
		x.Flags().BoolVar(&o.DryRun, "dry-run", false, "print the effect on the fault tolerance, and change nothing")
	}
	cmd.AddCommand(list, add, remove, replace, memberMoveCommand(c), admin)
	return cmd
}

func memberMoveCommand(c *command.Env) *cobra.Command {
	o := lab.MemberOptions{}
	cmd := &cobra.Command{
		Use: "move [DIR] [REPLICA...] --hosts HOST,...", Short: "change the addresses of members",
		Long: `Records new addresses for the given replicas, or for all members in ascending order. The replicas keep
their keys and data. The command also works while all of them are stopped.`,
		Example: "  edgebft cluster member move edge 2 --hosts 192.168.1.33 --user pi",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := parseMemberArgs(&o, args); err != nil {
				return err
			}
			return lab.MemberMove(cmd.Context(), c.LabIO(), o)
		},
	}
	cmd.Flags().Var(command.NewAddressesFlag(&o.Hosts), "hosts", "new hosts, as host or host:port (default port: the current one)")
	cmd.Flags().BoolVar(&o.Force, "force", false, "move a replica that still runs at its old address, or is not installed at the new one")
	c.AddDeployFlags(cmd.Flags(), &o.SSH)
	command.AddDryRunFlag(cmd.Flags(), &o.DryRun)
	return cmd
}
