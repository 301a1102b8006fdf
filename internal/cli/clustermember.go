// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/lab"
)

// memberArgs reads [DIR] REPLICA... into the options.
func memberArgs(o *lab.MemberOptions, args []string) error {
	if o.Dir = clusterDir; len(args) > 0 {
		if _, err := strconv.Atoi(args[0]); err != nil {
			o.Dir, args = args[0], args[1:]
		}
	}
	for _, a := range args {
		id, err := strconv.Atoi(a)
		if err != nil {
			return exit.Errorf(exit.Usage, "%q is no replica; write its number", a)
		}
		o.Remove = append(o.Remove, id)
	}
	return nil
}

// dirArg reads [DIR].
func dirArg(o *lab.MemberOptions, args []string) error {
	if err := memberArgs(o, args); err != nil || len(o.Remove) == 0 {
		return err
	}
	return exit.Errorf(exit.Usage, "%s is no directory of a cluster; this command takes no numbers of replicas", args[0])
}

var errNoReplica = exit.Errorf(exit.Usage, "name the replicas by their numbers; edgebft cluster member list shows them")

func clusterKeyCommand(c *common) *cobra.Command {
	o := lab.MemberOptions{}
	cmd := &cobra.Command{Use: "key", Short: "the keys of the members"}
	rotate := &cobra.Command{
		Use: "rotate [DIR] [REPLICA...]", Short: "give members new keys, one after the other",
		Long: `For a key that may have been stolen, and now and then. The members agree on each new key, the replica starts again with it, and the old
one is good for nothing any more. Without numbers all members get new keys. On other machines the new secrets are made there, over ssh.`,
		Example: "  edgebft cluster key rotate edge 2",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := memberArgs(&o, args); err != nil {
				return err
			}
			return lab.KeyRotate(cmd.Context(), c.io(), o)
		},
	}
	rotate.Flags().DurationVar(&o.Wait, "wait", time.Minute, "how long a replica may take to catch up with its new key")
	sshFlags(rotate.Flags(), &o.SSH)
	cmd.AddCommand(rotate)
	return cmd
}

func clusterUpgradeCommand(c *common) *cobra.Command {
	o := lab.MemberOptions{}
	cmd := &cobra.Command{
		Use: "upgrade [DIR]", Short: "run the present program everywhere, and use what it can do", Args: cobra.MaximumNArgs(1),
		Long: `Starts the replicas on this machine again with the edgebftd that is installed now, one after the other, each when the one before has caught
up. On other machines edgebft cluster deploy does that; run it first. Then the members agree to use what all of them know. Until then the old program can be put back.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := dirArg(&o, args); err != nil {
				return err
			}
			return lab.Upgrade(cmd.Context(), c.io(), o)
		},
	}
	cmd.Flags().DurationVar(&o.Wait, "wait", time.Minute, "how long a replica may take to catch up")
	cmd.Flags().IntVar(&o.Rules, "rules", 0, "version of the rules that the ledger of a marketplace goes by from then on; it never goes back")
	return cmd
}

func clusterMemberCommand(c *common) *cobra.Command {
	o := lab.MemberOptions{}
	cmd := &cobra.Command{Use: "member", Short: "the members of a cluster: who they are, who joins, who leaves"}
	list := &cobra.Command{
		Use: "list [DIR]", Short: "who the members are", Args: cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			if err := dirArg(&o, args); err != nil {
				return err
			}
			return lab.MemberList(c.io(), o)
		},
	}
	add := &cobra.Command{
		Use: "add [DIR]", Short: "let new members in", Args: cobra.MaximumNArgs(1),
		Long: `Makes replicas, starts them, and has the members let them in when they are ready. Clients go on meanwhile. Four members withstand one
fault, five or six no more than that, and seven two. If the command is interrupted, the same one goes on.`,
		Example: "  edgebft cluster member add edge --count 3",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := dirArg(&o, args); err != nil {
				return err
			}
			if o.Count == 0 && len(o.Hosts) == 0 {
				o.Count = 1
			}
			return lab.MemberChange(cmd.Context(), c.io(), o)
		},
	}
	remove := &cobra.Command{
		Use: "remove [DIR] REPLICA...", Short: "have members leave", Args: cobra.MinimumNArgs(1),
		Long:    "The members go on without these. A replica that has left gets no new number, and never comes back; its process on this machine ends.",
		Example: "  edgebft cluster member remove edge 0",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := memberArgs(&o, args); err != nil {
				return err
			}
			if len(o.Remove) == 0 {
				return errNoReplica
			}
			return lab.MemberChange(cmd.Context(), c.io(), o)
		},
	}
	replace := &cobra.Command{
		Use: "replace [DIR] REPLICA...", Short: "put new members in the place of others", Args: cobra.MinimumNArgs(1),
		Long:    "For a machine that is broken or lost: a new replica with a key of its own takes the place of the old one, in one change.",
		Example: "  edgebft cluster member replace edge 2",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := memberArgs(&o, args); err != nil {
				return err
			}
			if len(o.Remove) == 0 {
				return errNoReplica
			}
			o.Replace = true
			if o.Count = len(o.Remove) - len(o.Hosts); o.Count < 0 {
				return exit.Errorf(exit.Usage, "%d hosts for %d members", len(o.Hosts), len(o.Remove))
			}
			return lab.MemberChange(cmd.Context(), c.io(), o)
		},
	}
	admin := &cobra.Command{
		Use: "admin [DIR]", Short: "appoint who changes the members of a cluster that an earlier release made", Args: cobra.MaximumNArgs(1),
		Long: `New clusters have an administrator from the beginning. This makes one for an older cluster, and starts its replicas again, one after the
other. Portals and loads have to be started again, too, before the members change.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := dirArg(&o, args); err != nil {
				return err
			}
			return lab.MemberAdmin(cmd.Context(), c.io(), o)
		},
	}
	add.Flags().IntVar(&o.Count, "count", 0, "how many new members run on this machine; 1 without --hosts")
	for _, x := range []*cobra.Command{add, replace} {
		x.Flags().StringSliceVar(&o.Hosts, "hosts", nil, "machines of new members, which edgebft cluster deploy brings there first")
		x.Flags().Int64SliceVar(&o.Accounts, "accounts", nil, "accounts of a marketplace that get the fees of the new members; who replaces a member has its account otherwise")
	}
	admin.Flags().DurationVar(&o.Wait, "wait", time.Minute, "how long a replica may take to catch up")
	for _, x := range []*cobra.Command{add, remove, replace} {
		x.Flags().IntVar(&o.F, "f", -1, "faults to withstand from then on; the most that the members allow if left out")
		x.Flags().DurationVar(&o.Wait, "wait", time.Minute, "how long new replicas may take to come up")
	}
	cmd.AddCommand(list, add, remove, replace, admin)
	return cmd
}
