// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// Reserve locks the cluster against changes by other commands. The lock is held until the returned function is called
// or this process ends.
func (c *Cluster) Reserve() (release func(), err error) {
	f, err := c.openLockFile()
	if err != nil {
		return nil, err
	}
	if err := disk.TryLock(f); err != nil {
		err = errors.Join(err, f.Close())
		if errors.Is(err, disk.ErrLocked) {
			err = exit.Errorf(exit.Usage, "another command is changing %s; wait until it has finished", c.Dir)
		}
		return nil, err
	}
	return func() { _ = f.Close() }, nil
}

// Step plans one reconfiguration. The plan adds all joining replicas, and removes as many of the leaving replicas as is
// allowed at once. The second result lists the replicas that still have to leave. The plan omits the other members,
// because this directory's data on them may be stale.
func (c *Cluster) Step(join, leave []int, f int) (plan *epoch.Plan, left []int, err error) {
	r := c.Record()
	n, old := len(r.Members), int(r.F)
	at := min(len(leave), n-r.Stay(old))
	// A cluster of 2f+1 members must lower f before any member can leave.
	if at == 0 && len(join) == 0 && len(leave) > 0 {
		if most := c.Most(n - len(leave)); f < 0 || f > most {
			f = most
		}
		if f >= old {
			return nil, nil, exit.Errorf(exit.Usage, "cannot remove any of the %d members; add members first", n)
		}
	}
	plan = &epoch.Plan{F: -1, Lead: protocols.Nobody}
	if len(join)+len(leave) > 0 {
		c.Reseat(plan)
	}
	for _, id := range leave[:at] {
		plan.Remove = append(plan.Remove, protocols.NodeID(id))
	}
	for _, m := range r.Members {
		// The first epoch's record has no addresses, so add each remaining member again, with its address.
		if m.Address == "" && !slices.Contains(plan.Remove, m.ID) {
			plan.Add = append(plan.Add, c.Member(int(m.ID)))
		}
	}
	for _, id := range join {
		plan.Add = append(plan.Add, c.Member(id))
	}
	size := n - at + len(join)
	most := c.Most(size)
	if len(leave) > at { // do not raise f yet, because that would block the remaining removals
		most = min(most, old)
	}
	switch left = leave[at:]; {
	case f > most && len(left) == 0:
		return nil, nil, exit.Errorf(exit.Usage, "%d members tolerate at most %d faults, not %d; that requires %d members", size, most, f, c.minMembers(f))
	case f >= 0 && f < most:
		most = f
	}
	if most == 0 && old > 0 {
		return nil, nil, exit.Errorf(exit.Usage, "%d members would tolerate no fault; %d are needed: add members first", size, c.minMembers(1))
	}
	// Raise f only as far as the number of staying members allows. A later reconfiguration raises it further.
	for most > old && n-at < r.Stay(most) {
		most--
	}
	plan.F = most
	return plan, left, nil
}

// Most returns the maximum number of faults that the given number of members tolerates.
func (c *Cluster) Most(members int) int {
	f := 0
	for c.minMembers(f+1) <= members {
		f++
	}
	return f
}

// minMembers returns the number of members needed to tolerate f faults. A marketplace that was founded with 3f+1
// validators always needs 3f+1 members, whatever its protocol, because ledger time needs clock reports from 2f+1 of
// them.
func (c *Cluster) minMembers(f int) int {
	n := c.Resolved().Entry().Replicas(f)
	if g := c.Ledger(); g != nil && !g.Minimum {
		return max(n, 3*f+1)
	}
	return n
}

// Room returns an error if the given number of members is too small for the cluster.
func (c *Cluster) Room(members int) error {
	if _, f := c.Size(); f > 0 && c.Most(members) == 0 {
		return exit.Errorf(exit.Usage, "%d members would tolerate no fault; %d are needed: add members first", max(members, 0), c.minMembers(1))
	}
	return nil
}

// More reports whether the members could tolerate more faults than currently configured. The parameter f is the
// requested number of tolerated faults, or -1 for the maximum.
func (c *Cluster) More(f int) bool {
	n, now := c.Size()
	most := c.Most(n)
	if f >= 0 {
		most = min(most, f)
	}
	return now < most
}

// Turns returns the number of members that can be replaced at once.
func (c *Cluster) Turns() int {
	r := c.Record()
	return len(r.Members) - r.Stay(int(r.F))
}

// Member returns a replica's entry for an epoch record.
func (c *Cluster) Member(id int) epoch.Member {
	r := c.Replicas[id]
	// Prefer the address in the current epoch record. Moving a member does not change its recorded address.
	if m := c.Record().Member(protocols.NodeID(id)); m != nil && m.Address != "" {
		r.Address = m.Address
	}
	return epoch.Member{ID: protocols.NodeID(id), Address: r.Address, TLS: protocols.Digest(r.TLS), Verify: protocols.Digest(r.Verify), Agree: protocols.Digest(r.Agree)}
}

// reconfigurationTimeout bounds a reconfiguration, excluding the startup of replicas.
const reconfigurationTimeout = time.Minute

// Change submits a reconfiguration and waits until it is complete. If approvals are missing, it writes ProposalFile and
// returns an error. onProgress is called with the number of ready members and the total.
func (c *Cluster) Change(ctx context.Context, plan *epoch.Plan, logger *slog.Logger, onProgress func(ready, all int)) error {
	if err := c.MayChange(); err != nil {
		return err
	}
	approvals, err := c.collectApprovals(plan)
	if err != nil {
		return err
	}
	s := c.Resolved()
	x, err := node.NewSystem(c.Cluster, s)
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	n, err := node.LoadNode(filepath.Join(c.Path(OperatorName(0)), node.NodeFile))
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	identity, err := n.Identity()
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	var links atomic.Pointer[[]epoch.Link]
	x.Follow(func(_ *epoch.Record, list []epoch.Link) { links.Store(&list) })
	cfg := nettcp.Config{Directory: x.Directory, Identity: identity, Table: x.Table, Logger: logger}
	c.Judge(&cfg, n)
	h, err := nettcp.New(cfg)
	if err != nil {
		return err
	}
	once, at := &reconfigurationLoad{done: make(chan []byte, 1)}, c.Record().Epoch
	if err := h.AddClients(nettcp.ClientsSpec{
		First: identity.First, Count: 1, Load: once, Outstanding: 1,
		New: func(id protocols.NodeID) protocols.Client {
			o := epoch.Operate(x.Entry.NewClient(x.Config(id, s)))
			o.Plan = func(uint64) *epoch.Plan {
				if o.Record().Epoch != at { // the plan was made for another epoch
					return nil
				}
				return plan
			}
			o.Approve = func([]byte) []epoch.Approval { return approvals }
			o.Told = onProgress
			return o
		},
	}); err != nil {
		return err
	}
	if err := h.Start(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, reconfigurationTimeout)
	defer cancel()
	var answer []byte
	select {
	case answer = <-once.done:
	case <-ctx.Done():
		err = fmt.Errorf("the reconfiguration did not complete: %w; check the replicas with edgebft cluster status, and rerun the command to resume", ctx.Err())
	}
	end, stop := context.WithTimeout(context.Background(), node.Stopping)
	defer stop()
	if e := h.Stop(end); err == nil {
		err = e
	}
	if list := links.Load(); list != nil {
		err = errors.Join(err, c.SaveEpochs(*list))
	}
	if err != nil {
		return err
	}
	if err := epoch.Verdict(answer); err != nil {
		return c.rejectionError(err)
	}
	if p, _ := c.Waiting(); p != nil { // the proposal's second step is still pending
		return nil
	}
	return os.RemoveAll(c.Path(ProposalFile))
}

// reconfigurationLoad implements protocols.Load for the operator's client. It submits one reconfiguration.
type reconfigurationLoad struct{ done chan []byte }

// Start implements protocols.Load.
func (w *reconfigurationLoad) Start(env protocols.LoadEnv, _ int) { env.Invoke(0, 0, nil) }

// Wake implements protocols.Load.
func (*reconfigurationLoad) Wake(protocols.Time) {}

// Completed implements protocols.Load.
func (w *reconfigurationLoad) Completed(_ int, c protocols.Completion) { w.done <- c.Result }

// Gone reports whether a replica is a former member.
func (c *Cluster) Gone(id int) bool {
	r := c.Record()
	return protocols.NodeID(id) < r.Next && r.Member(protocols.NodeID(id)) == nil
}

// activeReplicas lists the replicas that should be running: the members and the replicas waiting to join.
func (c *Cluster) activeReplicas() (list []int) {
	for i := range c.Replicas {
		if !c.Gone(i) {
			list = append(list, i)
		}
	}
	return list
}

// Retire stops the process of a replica that has left, if it runs on this machine.
func (c *Cluster) Retire(ctx context.Context, id int) error {
	p, err := c.replicaProcess(id)
	if err != nil || p.pid == 0 {
		return err
	}
	return c.stopProcesses(ctx, []process{p})
}

// NewKey generates a replica's next key, unless one is already pending, and returns the member entry with that key.
func (c *Cluster) NewKey(id int, now time.Time) (epoch.Member, error) {
	m, dir := c.Member(id), c.Path(ReplicaName(id))
	text, err := os.ReadFile(filepath.Join(dir, node.SeedFile+node.NextSuffix))
	var seed node.Key
	if err == nil {
		err = seed.ParseScalar(strings.TrimSpace(string(text)))
	} else if errors.Is(err, fs.ErrNotExist) {
		_, err = rand.Read(seed[:])
	}
	if err != nil {
		return m, err
	}
	authority, err := c.loadAuthority()
	if err != nil {
		return m, err
	}
	who, err := nettcp.MemberOf(m.ID, 1, m.Address, seed)
	if err != nil {
		return m, err
	}
	x, err := issueCertificate(authority, m.ID, who.TLS, time.Unix(0, c.Origin), now, Lifetimes{})
	if err != nil {
		return m, err
	}
	m.TLS, m.Verify, m.Agree = who.TLS, who.Public.Verify, who.Public.Agree
	return m, node.WriteNext(dir, seed, x.CertificatePEM())
}

// MayTakeKeys returns an error if the cluster cannot accept new keys. That is the case with BLS votes, because an epoch
// record has no field for a BLS key.
func (c *Cluster) MayTakeKeys() error {
	if c.Resolved().AddsVotes() {
		return exit.Errorf(exit.Usage, "a cluster with votes: bls keeps its initial keys, so replicas can leave it but cannot join or get new keys; that requires votes: ed25519")
	}
	return nil
}

// loadAuthority loads the CA, whose private key is on the machine that created the cluster.
func (c *Cluster) loadAuthority() (*nettcp.Authority, error) {
	list, err := node.ReadCertificates(c.AuthorityFile())
	if err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	key, err := os.ReadFile(c.Path(node.CAKeyFile))
	if err != nil {
		return nil, exit.Errorf(exit.Usage, "a new key needs a certificate, but the CA's private key is not available (%v); run this on the machine that has ca.key", err)
	}
	authority, err := nettcp.LoadAuthority(key, list)
	if err != nil {
		return nil, exit.Errorf(exit.Usage, "%s: %w", c.Path(node.CAKeyFile), err)
	}
	return authority, nil
}

// CaughtUp waits until a replica has caught up with the others.
func (c *Cluster) CaughtUp(ctx context.Context, id int) error {
	path := filepath.Join(c.Path(ReplicaName(id)), node.NodeFile)
	for {
		err := node.Check(path, node.CaughtUp)
		if err == nil || exit.Code(err) == exit.Usage { // a usage error means that the replica has no metrics address
			return nil
		}
		if ctxtime.Sleep(ctx, 50*time.Millisecond) != nil {
			return fmt.Errorf("replica %d did not catch up: %w: %w", id, ctx.Err(), err)
		}
	}
}

// Elsewhere reports whether a replica runs on another machine.
func (c *Cluster) Elsewhere(id int) bool { return c.hasRemoteAddress(id) }

// Turned waits until a local replica has switched to its next key.
func (c *Cluster) Turned(ctx context.Context, id int) error {
	for {
		_, err := os.Stat(filepath.Join(c.Path(ReplicaName(id)), node.SeedFile+node.NextSuffix))
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if ctxtime.Sleep(ctx, 20*time.Millisecond) != nil {
			return fmt.Errorf("replica %d did not switch to its new key: %w", id, errors.Join(ctx.Err(), err))
		}
	}
}

// Again restarts a replica with the given binary, once all other members have caught up. It returns when the replica
// has caught up too.
func (c *Cluster) Again(ctx context.Context, id int, daemon string) error {
	for _, other := range c.Present() {
		if other != id {
			if err := c.CaughtUp(ctx, other); err != nil {
				return err
			}
		}
	}
	if err := c.Retire(ctx, id); err != nil {
		return err
	}
	if _, err := c.Start(id, daemon); err != nil {
		return err
	}
	if err := c.Begun(ctx, id); err != nil {
		return err
	}
	return c.CaughtUp(ctx, id)
}
