// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/protocols"
)

//go:embed script/start.sh
var startScript string

//go:embed script/wait.sh
var waitScript string

// Options of Deploy.
type Options struct {
	// Machines are where ssh finds the replicas, in order; nil takes the hosts of their addresses.
	Machines []string
	// User is the SSH user of every destination that names none.
	User string
	// SSHConfig is a file for ssh -F, "" for the usual ones.
	SSHConfig string
	// Without are replicas whose machines are left alone, because they are lost.
	Without []int
	// Programs may be the daemon; each machine gets the first that runs there. See Programs.
	Programs []string
	// CopySecrets gives the machines the secrets that were made here with the cluster, instead of having each make its own.
	CopySecrets bool
	// Wait bounds how long one replica may take to catch up.
	Wait time.Duration
	// Look changes nothing.
	Look bool
	// Portals are the SSH destinations of the first portals, for DeployPortals. They are remembered for later calls.
	Portals []string
	// Gateways maps identities clients-N to SSH destinations, for DeployGateways. They are remembered for later calls.
	Gateways map[string]string
	// Installed requires that every machine already has its replica's data.
	Installed bool
	// Say tells what is being done.
	Say func(format string, args ...any)
}

// inTurn lets several machines say something.
func (o *Options) inTurn() {
	var mu sync.Mutex
	say := o.Say
	o.Say = func(format string, args ...any) {
		mu.Lock()
		defer mu.Unlock()
		say(format, args...)
	}
}

// Machine is what became of the machine of one replica.
type Machine struct {
	Replica int `json:"replica"`
	// Portal, Gateway or Follower is the name of a process that is not a replica; Replica is then -1.
	Portal      string   `json:"portal,omitempty"`
	Gateway     string   `json:"gateway,omitempty"`
	Follower    string   `json:"follower,omitempty"`
	Destination string   `json:"machine"`
	Found       *Found   `json:"found,omitempty"`
	Problems    []string `json:"problems,omitempty"`
	// Changed are the files that were new there.
	Changed []string `json:"changed,omitempty"`
	// Started says that the replica was started, or started again.
	Started bool `json:"started"`
	// Offline is true for a leaf that was skipped because SSH could not reach it.
	Offline bool `json:"offline,omitempty"`
}

type machine struct {
	shell
	Machine
	address  string
	program  string
	portal   string // what Found.portal is once the portal is installed
	optional bool   // the machine has only a leaf, and is skipped if it is offline
	joins    bool   // the replica has not joined yet
	// mustStay is why the replica may not start again now.
	mustStay error
}

// Deploy brings the replicas of a cluster to their machines and returns what was found there, in the order of the replicas.
func Deploy(ctx context.Context, c *node.Cluster, o Options) (list []Machine, err error) {
	if app := c.Resolved().Spec().Own; app != nil {
		if err := rejectStock(o.Programs, app.Name); err != nil {
			return nil, err
		}
	}
	all, err := machines(c, &o)
	if err != nil {
		return nil, err
	}
	disconnect, err := connect(all)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, disconnect()) }()
	defer func() {
		for _, m := range all {
			list = append(list, m.Machine)
		}
	}()
	o.inTurn()
	o.Say("checking %d machines", len(all))
	cluster := strconv.FormatInt(c.ID, 10)
	problems := func(m *machine) []string {
		for _, warning := range m.Found.warnings(c.MAC) {
			o.Say("warning: %s: %s", m.label(), warning)
		}
		if list := m.Found.problems(cluster, strconv.Itoa(m.Replica)); len(list) > 0 {
			return list
		}
		if o.Installed && !m.Found.Data && !m.joins {
			return []string{"the replica is not installed on this machine; check the address"}
		}
		return append(m.Found.keyProblem(c.Replicas[m.Replica].TLS, m.joins), m.Found.staleProblem(c)...)
	}
	if err := lookAtAll(ctx, all, o.Programs, problems); err != nil || o.Look {
		if i := slices.IndexFunc(all, func(m *machine) bool { return m.Found == nil }); err != nil && i >= 0 {
			err = fmt.Errorf("%w\n%s", err, all[i].sshRemedy(c.Dir))
		}
		return nil, err
	}
	if err := ownKeys(ctx, c, all, &o); err != nil {
		return nil, err
	}
	if err := shareAddresses(ctx, c, all, &o); err != nil {
		return nil, goOn(ctx, err)
	}
	return nil, roll(ctx, c, all, &o)
}

// shareAddresses updates the addresses on all machines first. A replica that has moved catches up only once the others dial it.
func shareAddresses(ctx context.Context, c *node.Cluster, all []*machine, o *Options) error {
	if !slices.Contains(c.Files(), node.AddressesFile) {
		return nil
	}
	return each(all, func(m *machine) error {
		return m.update(ctx, []file{{path: stateDir + "/" + node.AddressesFile, from: c.Path(node.AddressesFile)}}, o)
	})
}

// label names the machine in messages.
func (m *machine) label() string {
	switch {
	case m.Portal != "" || m.Gateway != "" || m.Follower != "":
		return cmp.Or(m.Portal, m.Gateway, m.Follower) + ", " + m.Destination
	case m.Replica < 0:
		return m.Destination
	}
	return fmt.Sprintf("replica %d, %s", m.Replica, m.Destination)
}

// ownKeys has the machines of a cluster that never ran make their own secrets. Only their public keys come here. A marketplace names
// those of its validators, who keep their secrets.
func ownKeys(ctx context.Context, c *node.Cluster, all []*machine, o *Options) error {
	here := &deploy.Cluster{Cluster: c}
	fresh, err := here.NeverRan()
	if err != nil || !fresh || o.CopySecrets || c.Genesis() != nil || slices.ContainsFunc(all, func(m *machine) bool { return m.Found.Data || m.Found.Active }) {
		return err
	}
	if len(all) < len(c.Replicas) {
		return exit.Errorf(exit.Usage, "--exclude is not allowed in the first deployment, because every machine must generate its private key")
	}
	keys := make([]node.Keys, len(all))
	if err := each(all, func(m *machine) (err error) {
		keys[m.Replica], err = m.makeKeys(ctx, c, o)
		return err
	}); err != nil {
		return goOn(ctx, err)
	}
	return here.SetKeys(ctx, keys, time.Now())
}

// each calls f for all machines at once, and returns what went wrong, with the names of the machines.
func each(all []*machine, f func(m *machine) error) error {
	errs := make([]error, len(all))
	var group sync.WaitGroup
	for i, m := range all {
		group.Go(func() { errs[i] = m.named(f(m)) })
	}
	group.Wait()
	return errors.Join(errs...)
}

func (m *machine) named(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", m.label(), err)
}

// goOn is what somebody reads whose call did not come to its end.
func goOn(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return exit.Errorf(exit.Infrastructure, "%w\nCompleted steps are kept; rerun the command to resume", err)
}

// machines lists where the replicas shall run, without those that have left.
func machines(c *node.Cluster, o *Options) ([]*machine, error) {
	for _, id := range o.Without {
		if id < 0 || id >= len(c.Replicas) {
			return nil, exit.Errorf(exit.Usage, "cannot exclude replica %d, which does not exist; see edgebft cluster member list", id)
		}
	}
	var ids []int
	for i := range c.Replicas {
		if here := (&deploy.Cluster{Cluster: c}); !here.Gone(i) && !slices.Contains(o.Without, i) {
			ids = append(ids, i)
		}
	}
	if len(o.Machines) > 0 && len(o.Machines) != len(ids) {
		return nil, exit.Errorf(exit.Usage, "%d machines for %d replicas; name one for each, in order", len(o.Machines), len(ids))
	}
	seen := make(map[string]int)
	var out []*machine
	for k, i := range ids {
		r := c.Replicas[i]
		host, _, err := net.SplitHostPort(r.Address)
		if err != nil {
			return nil, exit.Wrap(exit.Usage, err)
		}
		at := o.destination(host)
		if len(o.Machines) > 0 {
			at = o.destination(o.Machines[k])
		} else if ip := net.ParseIP(host); host == "localhost" || ip != nil && ip.IsLoopback() {
			return nil, exit.Errorf(exit.Usage, "replica %d has the address %s, which is this machine; create the cluster with: edgebft cluster init --hosts …", i, r.Address)
		}
		if err := checkDestination(at); err != nil {
			return nil, exit.Wrap(exit.Usage, err)
		}
		if other, twice := seen[at]; twice {
			return nil, exit.Errorf(exit.Usage, "replicas %d and %d would run at %s; each needs a machine of its own", other, i, at)
		}
		seen[at] = i
		out = append(out, &machine{
			shell: shell{destination: at, config: o.SSHConfig}, Machine: Machine{Replica: i, Destination: at}, address: r.Address,
			joins: protocols.NodeID(i) >= c.Record().Next,
		})
	}
	return out, nil
}

// roll brings the machines up to date. While the cluster serves, it takes one after the other: those whose replica does not run, or has not
// caught up, come first, and nobody is started again unless all others have caught up. Where too few have for any progress, nobody can
// catch up before enough have their files, and all get them at once.
func roll(ctx context.Context, c *node.Cluster, all []*machine, o *Options) error {
	serving := 0
	for _, m := range all {
		if m.Found.CaughtUp {
			serving++
		}
	}
	n, f := c.Size()
	quorum := node.Quorum(c.Resolved().Entry(), n, f)
	if serving < quorum {
		if err := each(all, func(m *machine) error {
			err := m.install(ctx, c, o)
			if err == nil {
				err = m.start(ctx, o)
			}
			return err
		}); err != nil {
			return goOn(ctx, err)
		}
		question := node.CaughtUp
		if !slices.ContainsFunc(all, func(m *machine) bool { return m.Found.Data }) {
			question = node.CanServe // nobody is ahead of anybody
		}
		if err := each(all, func(m *machine) error { return m.wait(ctx, question, o) }); err != nil {
			return goOn(ctx, err)
		}
		return nil
	}
	order := slices.Clone(all)
	slices.SortStableFunc(order, func(a, b *machine) int { return cmp.Compare(rank(a.Found), rank(b.Found)) })
	for _, m := range order {
		if m.Found.CaughtUp && len(o.Without) > 0 && serving-1 < quorum {
			m.mustStay = fmt.Errorf("cannot restart the replica without losing the quorum; replace the lost replicas first (edgebft cluster member replace)")
		}
		if err := m.renew(ctx, c, all, o); err != nil {
			return goOn(ctx, m.named(err))
		}
	}
	return nil
}

// renew brings one machine of a cluster that serves up to date.
func (m *machine) renew(ctx context.Context, c *node.Cluster, all []*machine, o *Options) error {
	if err := m.install(ctx, c, o); err != nil {
		return err
	}
	if m.Found.Active && m.Found.Due && m.mustStay != nil {
		return m.mustStay
	}
	for _, x := range all {
		if !m.Found.Active || !m.Found.Due || m.unreachable() {
			break // it does not serve, or stays as it is
		}
		if x == m || x.joins || !x.Found.Active && !x.Started {
			continue
		}
		if err := x.ask(ctx, node.CaughtUp, time.Second); err != nil {
			return fmt.Errorf("cannot restart the replica while replica %d has not caught up: %w", x.Replica, err)
		}
	}
	if err := m.start(ctx, o); err != nil || !m.Started && m.Found.CaughtUp {
		return err
	}
	return m.wait(ctx, node.CaughtUp, o)
}

// unreachable reports whether the replica did not even answer on its own machine, as after a change of address.
func (m *machine) unreachable() bool { return !m.Found.CaughtUp && !m.Found.alive }

// start starts the replica if it does not run, and again if there is something new for it.
func (m *machine) start(ctx context.Context, o *Options) error {
	if m.Found.Active && !m.Found.Due {
		if slices.ContainsFunc(m.Changed, func(file string) bool { return filepath.Ext(file) == ".crt" }) {
			_, _ = m.run(ctx, "systemctl reload edgebft", nil) // otherwise the replica reads them within a minute
		}
		return nil
	}
	m.Started = true
	o.Say("replica %d, %s: starting", m.Replica, m.Destination)
	_, err := m.run(ctx, startScript, nil)
	return err
}

// wait waits until the replica answers a question with yes.
func (m *machine) wait(ctx context.Context, question string, o *Options) error {
	if m.joins {
		question = node.Alive // the members let it in when it is ready
	}
	o.Say("replica %d, %s: waiting until it is %s", m.Replica, m.Destination, question)
	return m.ask(ctx, question, o.Wait)
}

// needsStart reports whether a process must restart to use a file. It reloads certificates and addresses by itself, and
// learns of new members from the others.
func needsStart(file string) bool {
	return !slices.Contains([]string{node.TLSFile, node.TLSFile + node.NextSuffix, node.CAFile, node.JoinedFile, node.EpochsFile, node.AddressesFile}, filepath.Base(file))
}

func rank(f *Found) int {
	switch {
	case !f.Active:
		return 0
	case !f.CaughtUp:
		return 1
	}
	return 2
}

// ask asks the replica until it answers with yes, for whole seconds.
func (m *machine) ask(ctx context.Context, question string, patience time.Duration) error {
	_, err := m.run(ctx, waitScript, nil, question, strconv.Itoa(int(max(patience/time.Second, 1))))
	return err
}
