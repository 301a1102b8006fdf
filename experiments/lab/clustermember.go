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
	// Count of new members on this machine, or Hosts for them.
	Count int
	Hosts []string
	// Remove are members that leave. With Replace as many others take their places.
	Remove  []int
	Replace bool
	// Accounts of a marketplace that get the fees of the new members, one for each. Who replaces a member has its account otherwise.
	Accounts []int64
	// Rules is the version of the rules that an upgrade raises a ledger to, 0 for none.
	Rules int
	// Set, if not empty, makes Upgrade change only these protocol options, given as options.NAME=VALUE.
	Set []string
	// F is the number of faults to withstand afterwards; -1 is the most that the members allow.
	F int
	// Wait bounds how long new replicas may take to come up.
	Wait time.Duration
	// SSH is the access to other machines, for new keys and for the installation of new members.
	SSH remote.Options
	// Force allows a change that lowers the fault tolerance. DryRun only prints what a membership change would do.
	Force, DryRun bool
}

// member is one line of edgebft cluster member list.
type member struct {
	Replica int    `json:"replica"`
	Address string `json:"address"`
	// State is member, waits or left.
	State string `json:"state"`
	Leads bool   `json:"leads,omitempty"`
	// Account of a marketplace of people that gets its fees.
	Account int64 `json:"account,omitempty"`
}

// MemberList prints who the members are, as far as is known here.
func MemberList(w IO, o MemberOptions) error {
	c, _, err := openToRead(context.Background(), w, o.Dir)
	if err != nil {
		return err
	}
	return printMembers(w, c)
}

func printMembers(w IO, c *deploy.Cluster) error {
	r := c.Record()
	list := make([]member, len(c.Replicas))
	for i := range list {
		list[i] = member{Replica: i, Address: c.Replicas[i].Address, State: "member"}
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
		return w.json(struct {
			Epoch   uint64   `json:"epoch"`
			F       uint32   `json:"f"`
			Members []member `json:"members"`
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

// MemberChange adds members, removes some, or replaces them. What an earlier attempt has done already is not done again.
func MemberChange(ctx context.Context, w IO, o MemberOptions) error {
	status := prefetchStatus(ctx, w, o.Dir)
	c, catalog, unlock, err := toChange(ctx, w, o.Dir)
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
	seats, err := o.seats(c)
	if err != nil {
		return err
	}
	o.inheritAddresses(c, seats)
	if len(seats) > 0 {
		if _, err := epoch.Of(c.Resolved().Entry(), c.Founding(), epoch.Options{Joins: true}); err != nil {
			return exit.Wrap(exit.Usage, err)
		}
	}
	slices.Sort(o.Remove)
	leave := slices.DeleteFunc(slices.Compact(slices.Clone(o.Remove)), c.Gone)
	var asked, hosts []string
	var accounts []int64
	for _, s := range seats {
		if asked = append(asked, s.host); !o.Replace || !c.Gone(s.replaces) {
			hosts, accounts = append(hosts, s.host), append(accounts, s.account)
		} else if !s.taken(c) {
			return exit.Errorf(exit.Usage, "replica %d has already left, and no member runs at %s; see edgebft cluster member list", s.replaces, s.host)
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
		if err := w.previewNewHosts(ctx, c, o.SSH, hosts); err != nil {
			return err
		}
		return guard.describe(w, len(join)+len(hosts), leave)
	}
	known := slices.Clone(c.Replicas)
	if !resumed {
		if err := c.IntendTurnover(nil, nil, nil); err != nil { // Enrol may give its replicas to other machines
			return err
		}
		if join, err = c.EnrolReplacing(hosts, guard.vacated(leave), time.Now()); err != nil {
			return err
		}
		if err := c.IntendTurnover(asked, o.Remove, join); err != nil {
			return err
		}
	}
	if err := w.installNew(ctx, c, join, known, &o); err != nil {
		return err
	}
	absent, err := w.startNew(ctx, c, catalog, join, &o)
	if err != nil {
		return err
	}
	n, away := members+len(join)-len(leave), len(absent)
	quorum := max(protocols.Quorum(n, c.Most(n)), c.Resolved().Entry().QuorumSize(n, c.Most(n)))
	if away > 0 && len(c.Replicas) > len(known) && n-away < quorum {
		fmt.Fprintf(w.text(), "%d of the next %d members are not deployed yet. Deploy them, then rerun this command: edgebft cluster deploy %s\n", away, n, o.Dir)
		return w.summary(map[string]any{"cluster": o.Dir, "joining": join, "undeployed": away})
	}
	if err := guard.checkAbsent(len(join), absent, leave); err != nil {
		return err
	}
	expected := guard.after(len(join), len(absent), leave)
	pays := make(map[int]int64)
	for i := range min(len(join), len(accounts)) { // from behind: an earlier attempt may have let the first ones in
		pays[join[len(join)-1-i]] = accounts[len(accounts)-1-i]
	}
	steps := memberSteps{guard, join, leave, pays, len(absent) == 0}
	if err := steps.run(ctx, w); err != nil {
		return err
	}
	wait, cancel := context.WithTimeout(ctx, o.Wait)
	defer cancel()
	for id := range c.Replicas { // also those that an earlier attempt left running
		if c.Gone(id) {
			if err := c.Retire(wait, id); err != nil {
				return err
			}
		}
	}
	if err := c.IntendTurnover(nil, nil, nil); err != nil {
		return err
	}
	if err := guard.awaitReady(ctx, w, expected.available); err != nil {
		return err
	}
	for _, st := range absent {
		fmt.Fprintf(w.Err, "warning: replica %d counts as a fault until it is installed: edgebft cluster deploy %s\n", st.Replica, o.Dir)
	}
	if len(o.SSH.Machines) == 0 { // these name only the new members
		w.shareMembership(ctx, c, o.SSH)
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
	for _, st := range list { // replicas of older releases do not update the directory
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

// seat is what a command says of a new member.
type seat struct {
	host     string // "" is this machine
	account  int64
	replaces int
}

// taken reports whether an earlier run of the command may have put a member on the seat's host.
func (s seat) taken(c *deploy.Cluster) bool {
	return s.host == "" || slices.ContainsFunc(c.Present(), func(id int) bool {
		host, _, _ := net.SplitHostPort(c.Replicas[id].Address)
		return s.host == c.Replicas[id].Address || strings.Trim(s.host, "[]") == host
	})
}

// seats returns the new members in the order in which they join: with Replace, that of the numbers of those who leave.
func (o *MemberOptions) seats(c *deploy.Cluster) (list []seat, err error) {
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
	return o.pair(accounts), nil
}

// pair puts together what has the same place on the command line.
func (o *MemberOptions) pair(accounts []int64) []seat {
	list := make([]seat, len(accounts))
	for i := range list {
		if list[i].account = accounts[i]; i < len(o.Hosts) {
			list[i].host = o.Hosts[i]
		}
		if o.Replace && i < len(o.Remove) {
			list[i].replaces = o.Remove[i]
		}
	}
	if !o.Replace {
		return list
	}
	slices.SortStableFunc(list, func(a, b seat) int { return a.replaces - b.replaces })
	return slices.CompactFunc(list, func(a, b seat) bool { return a.replaces == b.replaces })
}

// startNew starts the new local replicas. It returns the new replicas that do not answer
// at their address with their key.
func (w IO) startNew(ctx context.Context, c *deploy.Cluster, catalog *scenario.Catalog, join []int, o *MemberOptions) ([]deploy.Status, error) {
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

// change has the members agree on a plan, and says how that goes.
func (w IO) change(ctx context.Context, c *deploy.Cluster, plan *epoch.Plan) error {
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

// MemberAdmin appoints an administrator in a cluster of a release that had none, and starts its replicas on this machine again.
func MemberAdmin(ctx context.Context, w IO, o MemberOptions) error {
	c, catalog, unlock, err := toChange(ctx, w, o.Dir)
	if err != nil {
		return err
	}
	defer unlock()
	daemon, err := deploy.DaemonOf(catalog)
	if err != nil {
		return err
	}
	if o.DryRun && len(c.Administrators) == 0 { // otherwise Appoint refuses
		return w.dryRun("appoint an administrator, and restart the replicas one at a time")
	}
	if err := c.Appoint(time.Now()); err != nil {
		return err
	}
	if c.Genesis() != nil {
		fmt.Fprintf(w.text(), "validator changes now need the approval of %d of the %d marketplace administrators\n", c.Approvals, len(c.Administrators))
	} else {
		fmt.Fprintf(w.text(), "the key in %s now authorises reconfigurations; keep it secret\n", c.Path(deploy.AdministratorFile))
	}
	if err := restartLocal(ctx, w, c, daemon, o.Wait); err != nil {
		return err
	}
	if slices.ContainsFunc(c.Present(), c.Elsewhere) && !usesSSH(&o.SSH) {
		fmt.Fprintf(w.text(), "next: edgebft cluster deploy %s, for the replicas on other machines\n", o.Dir)
	}
	if err := w.deployStep(ctx, o.Dir, o.SSH); err != nil {
		return err
	}
	return w.summary(map[string]any{"cluster": o.Dir, "administrators": len(c.Administrators), "approvals": c.Approvals})
}
