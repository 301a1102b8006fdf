// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/remote"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/sweep"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// MemberOptions are the flags of edgebft cluster member.
type MemberOptions struct {
	Dir string
	// Count is the number of new members on this machine. Hosts lists the machines of new remote members.
	Count int
	Hosts []string
	// Remove lists the members that leave. With Replace, a new member replaces each of them.
	Remove  []int
	Replace bool
	// Accounts holds, for each new member, the marketplace account that receives its fees. By default, a replacement
	// inherits its predecessor's account.
	Accounts []int64
	// Rules is the version of the ledger rules to upgrade to. 0 keeps the current rules.
	Rules int
	// Set, if not empty, makes Upgrade change only these protocol options, given as options.NAME=VALUE.
	Set []string
	// F is the number of faults to tolerate after the change. -1 selects the maximum for the number of members.
	F int
	// Wait bounds how long new replicas may take to come up.
	Wait time.Duration
	// SSH is the access to other machines, for new keys and for the installation of new members.
	SSH remote.Options
	// Force allows a change that lowers the fault tolerance. DryRun only prints what a membership change would do.
	Force, DryRun bool
}

// memberRow is one line of edgebft cluster member list.
type memberRow struct {
	Replica int    `json:"replica"`
	Address string `json:"address"`
	// State is "member", "waits" (has not joined yet) or "left".
	State string `json:"state"`
	Leads bool   `json:"leads,omitempty"`
	// Account receives the member's fees in a production marketplace.
	Account int64 `json:"account,omitempty"`
}

// MemberList prints the members of a cluster, according to the latest known membership record.
func MemberList(w IO, o MemberOptions) error {
	c, _, err := openToRead(context.Background(), w, o.Dir)
	if err != nil {
		return err
	}
	return printMembers(w, c)
}

func printMembers(w IO, c *deploy.Cluster) error {
	r := c.Record()
	list := make([]memberRow, len(c.Replicas))
	for i := range list {
		list[i] = memberRow{Replica: i, Address: c.Replicas[i].Address, State: "member"}
		switch id := protocols.NodeID(i); {
		case c.Gone(i):
			list[i].State = "left"
		case id >= r.Next:
			list[i].State = "waits"
		default:
			list[i].Leads = r.Members[0].ID == id
		}
	}
	if c.Genesis() != nil {
		accounts, err := c.Accounts(c.Present())
		if err != nil {
			return err
		}
		for i, id := range c.Present() {
			list[id].Account = accounts[i]
		}
	}
	if w.JSON {
		return w.printJSON(struct {
			Epoch   uint64      `json:"epoch"`
			F       uint32      `json:"f"`
			Members []memberRow `json:"members"`
		}{r.Epoch, r.F, list})
	}
	var rows [][]string
	for _, m := range list {
		var notes []string
		if m.Account > 0 {
			notes = append(notes, fmt.Sprintf("fees to account %d", m.Account))
		}
		if m.Leads {
			notes = append(notes, "initial leader")
		}
		rows = append(rows, []string{fmt.Sprint(m.Replica), m.Address, m.State, strings.Join(notes, ", ")})
	}
	if err := sweep.WriteTable(w.Out, []string{"replica", "address", "state", ""}, rows); err != nil {
		return err
	}
	fmt.Fprintf(w.Out, "epoch %d: %d members, of which %d may fail\n", r.Epoch, len(r.Members), r.F)
	if c.Genesis() != nil {
		fmt.Fprintf(w.Out, "the fingerprint that browsers show: %x\n", c.Fingerprint())
	}
	return nil
}

// MemberChange adds, removes or replaces members. It skips the steps that an earlier attempt has completed.
func MemberChange(ctx context.Context, w IO, o MemberOptions) error {
	status := prefetchStatus(ctx, w, o.Dir)
	c, catalog, unlock, err := openToChange(ctx, w, o.Dir)
	if err != nil {
		return err
	}
	defer unlock()
	if err := c.MayChange(); err != nil {
		return err
	}
	if len(o.Remove) > 0 && !o.Replace && slices.Min(o.Remove) >= int(c.Record().Next) && slices.Max(o.Remove) < len(c.Replicas) {
		return cancelJoin(ctx, w, c, o.DryRun)
	}
	for _, id := range o.Remove {
		if id < 0 || id >= len(c.Replicas) || protocols.NodeID(id) >= c.Record().Next {
			return exit.Errorf(exit.Usage, "replica %d is not a member; see edgebft cluster member list", id)
		}
	}
	incoming, err := o.newMembers(c)
	if err != nil {
		return err
	}
	o.inheritAddresses(c, incoming)
	if len(incoming) > 0 {
		if _, err := epoch.Of(c.Resolved().Entry(), c.Founding(), epoch.Options{Joins: true}); err != nil {
			return exit.Wrap(exit.Usage, err)
		}
	}
	slices.Sort(o.Remove)
	leave := slices.DeleteFunc(slices.Compact(slices.Clone(o.Remove)), c.Gone)
	var asked, hosts []string
	var accounts []int64
	for _, s := range incoming {
		if asked = append(asked, s.host); !o.Replace || !c.Gone(s.replacedID) {
			hosts, accounts = append(hosts, s.host), append(accounts, s.feeAccount)
		} else if !s.mayHaveJoined(c) {
			return exit.Errorf(exit.Usage, "replica %d has already left, and no member runs at %s; see edgebft cluster member list", s.replacedID, s.host)
		}
	}
	join, resumed, err := c.ResumeTurnover(asked, o.Remove)
	if err != nil {
		return err
	}
	if resumed {
		if hosts = nil; !w.Quiet {
			fmt.Fprintln(w.Err, "resuming the unfinished previous run of this command")
		}
	}
	if slices.Contains(hosts, "") && slices.ContainsFunc(c.Present(), c.Elsewhere) {
		return exit.Errorf(exit.Usage, "the members run on remote hosts; pass the new members' hosts with --hosts, "+
			"or replace a member on its own host with --user")
	}
	members, _ := c.Size()
	if err := c.Room(members + len(join) + len(hosts) - len(leave)); err != nil {
		return err
	}
	if err := c.MayTakeKeys(); err != nil && len(hosts) > 0 {
		return err
	}
	list, err := status(c)
	if err != nil {
		return err
	}
	guard, err := guardFromStatus(ctx, c, &o, list)
	if err != nil {
		return err
	}
	if err := cmp.Or(guard.checkSuccessors(), guard.checkChange(len(join)+len(hosts), leave)); err != nil {
		return err
	}
	if o.DryRun {
		if err := w.checkNewHostsForDryRun(ctx, c, o.SSH, hosts); err != nil {
			return err
		}
		return guard.printPlan(w, len(join)+len(hosts), leave)
	}
	known := slices.Clone(c.Replicas)
	if !resumed {
		// First clear the record of the unfinished membership change. Enrolment may assign the replicas in that record to
		// other machines.
		if err := c.IntendTurnover(nil, nil, nil); err != nil {
			return err
		}
		if join, err = c.EnrolReplacing(hosts, guard.membersWithReusableAddress(leave), time.Now()); err != nil {
			return err
		}
		if err := c.IntendTurnover(asked, o.Remove, join); err != nil {
			return err
		}
	}
	if err := w.installNewReplicas(ctx, c, join, known, &o); err != nil {
		return err
	}
	absent, err := w.startNewReplicas(ctx, c, catalog, join, &o)
	if err != nil {
		return err
	}
	n, away := members+len(join)-len(leave), len(absent)
	quorum := max(protocols.Quorum(n, c.Most(n)), c.Resolved().Entry().QuorumSize(n, c.Most(n)))
	if away > 0 && len(c.Replicas) > len(known) && n-away < quorum {
		fmt.Fprintf(w.textWriter(), "%d of the next %d members are not deployed yet. Deploy them, then rerun this command: edgebft cluster deploy %s\n", away, n, o.Dir)
		return w.printJSONSummary(map[string]any{"cluster": o.Dir, "joining": join, "undeployed": away})
	}
	if err := guard.checkAbsentJoiners(len(join), absent, leave); err != nil {
		return err
	}
	expected := guard.healthAfter(len(join), len(absent), leave)
	feeAccounts := make(map[int]int64)
	// Pair the joining replicas with the accounts, starting at the end of both lists, because the first replicas may have
	// joined in an earlier attempt.
	for i := range min(len(join), len(accounts)) {
		feeAccounts[join[len(join)-1-i]] = accounts[len(accounts)-1-i]
	}
	steps := membershipChange{guard, join, leave, feeAccounts, len(absent) == 0}
	if err := steps.run(ctx, w); err != nil {
		return err
	}
	wait, cancel := context.WithTimeout(ctx, o.Wait)
	defer cancel()
	for id := range c.Replicas { // includes removed replicas that an earlier attempt left running
		if c.Gone(id) {
			if err := c.Retire(wait, id); err != nil {
				return err
			}
		}
	}
	if err := c.IntendTurnover(nil, nil, nil); err != nil {
		return err
	}
	if err := guard.awaitReady(ctx, w, expected.availableCount); err != nil {
		return err
	}
	for _, st := range absent {
		fmt.Fprintf(w.Err, "warning: replica %d counts as a fault until it is installed: edgebft cluster deploy %s\n", st.Replica, o.Dir)
	}
	// Do not copy the membership to the remote machines if Machines is set, because that list has only the new members'
	// machines.
	if len(o.SSH.Machines) == 0 {
		w.copyMembershipToMachines(ctx, c, o.SSH)
	}
	if err := w.reinstallServices(ctx, c, &o); err != nil {
		return err
	}
	return printMembers(w, c)
}

// cancelJoin withdraws all replicas that are waiting to join. They belong to one unfinished command.
func cancelJoin(ctx context.Context, w IO, c *deploy.Cluster, dryRun bool) error {
	list, err := c.Status(ctx)
	if err != nil {
		return err
	}
	for _, st := range list { // a replica of an older release may have joined without updating the directory
		if st.Replica >= int(c.Record().Next) && st.Said.Height > 0 {
			return exit.Errorf(exit.Usage, "replica %d has already joined; first rerun the member command that created it", st.Replica)
		}
	}
	if dryRun {
		fmt.Fprintln(w.Err, "the waiting replicas would be cancelled; nothing was changed")
	} else if err := cmp.Or(c.IntendTurnover(nil, nil, nil), c.Withdraw(int(c.Record().Next))); err != nil {
		return err
	}
	return printMembers(w, c)
}

// newMember holds the command-line arguments for one joining member.
type newMember struct {
	host       string // "" is this machine
	feeAccount int64
	replacedID int
}

// mayHaveJoined reports whether an earlier run of the command may have added a member on s.host.
func (s newMember) mayHaveJoined(c *deploy.Cluster) bool {
	return s.host == "" || slices.ContainsFunc(c.Present(), func(id int) bool {
		host, _, _ := net.SplitHostPort(c.Replicas[id].Address)
		return s.host == c.Replicas[id].Address || strings.Trim(s.host, "[]") == host
	})
}

// newMembers returns the new members in joining order. With Replace, they are sorted by the id of the replaced member.
func (o *MemberOptions) newMembers(c *deploy.Cluster) (list []newMember, err error) {
	count, accounts := o.Count+len(o.Hosts), o.Accounts
	switch {
	case len(accounts) == 0 && o.Replace && c.HasLedger():
		if accounts, err = c.Accounts(o.Remove); err != nil {
			return nil, err
		}
	case len(accounts) == 0:
		accounts = make([]int64, count)
	case !c.HasLedger():
		return nil, exit.Errorf(exit.Usage, "%s does not run a marketplace and has no accounts; omit --accounts", c.Dir)
	case len(accounts) != count || slices.Min(accounts) < 0:
		return nil, exit.Errorf(exit.Usage, "--accounts needs one account number for each of %d new members; 0 sends that member's fees to the treasury", count)
	}
	return o.zipNewMemberArgs(accounts), nil
}

// zipNewMemberArgs combines the hosts, accounts and replaced members by their position on the command line.
func (o *MemberOptions) zipNewMemberArgs(accounts []int64) []newMember {
	list := make([]newMember, len(accounts))
	for i := range list {
		if list[i].feeAccount = accounts[i]; i < len(o.Hosts) {
			list[i].host = o.Hosts[i]
		}
		if o.Replace && i < len(o.Remove) {
			list[i].replacedID = o.Remove[i]
		}
	}
	if !o.Replace {
		return list
	}
	slices.SortStableFunc(list, func(a, b newMember) int { return a.replacedID - b.replacedID })
	return slices.CompactFunc(list, func(a, b newMember) bool { return a.replacedID == b.replacedID })
}

// startNewReplicas starts the new local replicas. It returns the new replicas that do not answer
// at their address with their key.
func (w IO) startNewReplicas(ctx context.Context, c *deploy.Cluster, catalog *scenario.Catalog, join []int, o *MemberOptions) ([]deploy.Status, error) {
	wait, cancel := context.WithTimeout(ctx, o.Wait)
	defer cancel()
	for _, id := range slices.DeleteFunc(slices.Clone(join), c.Elsewhere) {
		daemon, err := deploy.DaemonOf(catalog)
		if err != nil {
			return nil, err
		}
		if _, err := c.Start(id, daemon); err != nil {
			return nil, err
		}
		if err := c.Begun(wait, id); err != nil {
			return nil, err
		}
	}
	if !slices.ContainsFunc(join, c.Elsewhere) {
		return nil, nil
	}
	list, err := c.Status(ctx)
	return slices.DeleteFunc(list, func(st deploy.Status) bool { return st.State == "up" || !slices.Contains(join, st.Replica) }), err
}

// reconfigure submits a reconfiguration plan to the members and prints its progress.
func (w IO) reconfigure(ctx context.Context, c *deploy.Cluster, plan *epoch.Plan) error {
	if err := c.Change(ctx, plan, slog.New(slog.DiscardHandler), func(ready, all int) {
		if !w.Quiet {
			fmt.Fprintf(w.Err, "%d of %d members are ready\n", ready, all)
		}
	}); err != nil {
		return err
	}
	if r := c.Record(); !w.Quiet {
		fmt.Fprintf(w.Err, "epoch %d: %d members, of which %d may fail\n", r.Epoch, len(r.Members), r.F)
	}
	return nil
}

// MemberAdmin appoints an administrator for a cluster that was created by a release without administrators, and
// restarts the local replicas.
func MemberAdmin(ctx context.Context, w IO, o MemberOptions) error {
	c, catalog, unlock, err := openToChange(ctx, w, o.Dir)
	if err != nil {
		return err
	}
	defer unlock()
	daemon, err := deploy.DaemonOf(catalog)
	if err != nil {
		return err
	}
	// A dry run may call Appoint if the cluster already has administrators, because Appoint then only returns an error.
	if o.DryRun && len(c.Administrators) == 0 {
		return w.printDryRun("appoint an administrator, and restart the replicas one at a time")
	}
	if err := c.Appoint(time.Now()); err != nil {
		return err
	}
	if c.Genesis() != nil {
		fmt.Fprintf(w.textWriter(), "validator changes now need the approval of %d of the %d marketplace administrators\n", c.Approvals, len(c.Administrators))
	} else {
		fmt.Fprintf(w.textWriter(), "the key in %s now authorises reconfigurations; keep it secret\n", c.Path(deploy.AdministratorFile))
	}
	if err := restartLocalReplicas(ctx, w, c, daemon, o.Wait); err != nil {
		return err
	}
	if slices.ContainsFunc(c.Present(), c.Elsewhere) && !usesSSH(&o.SSH) {
		fmt.Fprintf(w.textWriter(), "next: edgebft cluster deploy %s, for the replicas on other machines\n", o.Dir)
	}
	if err := w.deployIfSSH(ctx, o.Dir, o.SSH); err != nil {
		return err
	}
	return w.printJSONSummary(map[string]any{"cluster": o.Dir, "administrators": len(c.Administrators), "approvals": c.Approvals})
}
