// SPDX-License-Identifier: Apache-2.0

package fedcheck

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/fedsim"
	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/audit"
	"github.com/edgebft/edgebft/internal/app/federation/relayer"
	"github.com/edgebft/edgebft/internal/app/marketmodel"
	"github.com/edgebft/edgebft/protocols"
)

// firstRestoredChainID is above the chain id of any simulated cluster.
const firstRestoredChainID = 10_000

// backup is the state of a ledger after some of its final operations.
type backup struct {
	of         *Ledger
	operations int
	restoreAt  time.Duration
}

// replacement is a ledger that was restored from a backup. It runs no protocol: it executes each operation at once, and
// certifies its state with its validators' keys. The ledger that it replaces keeps running, as it may in reality.
type replacement struct {
	from   *backup
	index  int // of the hub or site
	app    *application
	source relayer.Source
}

// backUpAndRestore performs the action Restore.
func (a *actor) backUpAndRestore() {
	c := a.check
	if a.backup == nil && c.closedSite() == nil {
		delay := time.Duration(a.random.Int64N(int64(a.For)/4 + 1))
		a.backup = &backup{a.site, len(a.site.finalOps), c.now + delay}
	}
	if a.backup == nil || c.now < a.backup.restoreAt {
		return
	}
	a.nextActionAt = (a.At + a.For).Std()
	if err := c.restore(a.Site, a.backup, a.random); err != nil {
		c.failure = &audit.Violation{Invariant: Restore, Chain: a.site.Chain, Detail: err.Error()}
	}
}

// restore replaces the hub or a site with a ledger that is restored from a backup.
func (c *Check) restore(index int, b *backup, random *rand.Rand) error {
	old, chain := c.current[index], uint32(firstRestoredChainID+len(c.all))
	l := &Ledger{
		Ledger: &fedsim.Ledger{Chain: chain, Admin: old.Admin, Spare: old.Spare}, check: c, genesis: new(*b.of.genesis),
		replacement: &replacement{from: b, index: index},
	}
	l.Admin.Chain, l.Spare.Chain, l.genesis.Successors = chain, chain, append(slices.Clip(l.genesis.Successors), chain)
	judge, books, err := l.replay(0)
	if err != nil {
		return err
	}
	r, kernel := l.replacement, new(*old.kernel)
	kernel.Cluster = uint64(chain)
	r.app = l.attach(judge, books, kernel, l.certifiedSource)
	r.source = relayer.Source{
		View: judge.Federation(), Cluster: kernel.Cluster, Founding: l.attackerView.Public.Record(0, 1+random.IntN(3), 0),
	}
	c.Auditor.Replace(old.Chain, books)
	c.current[index], c.all = l, append(c.all, l)
	for _, a := range c.actors {
		a.bind()
	}
	l.submit(random, []byte{0}) // a restored ledger freezes its former peers in its first operation, valid or not
	c.Reach(actionCase(Restore), true)
	c.Reach(caseRestoreLostPackets, countPackets(&old.attackerView) > countPackets(&l.attackerView))
	return nil
}

func countPackets(v federation.View) (count uint64) {
	for _, k := range v.Peers() {
		count += v.Peer(k).In.Count + v.Peer(k).Out.Count
	}
	return count
}

// replay returns the ledger's state, model and books after the given number of its final operations.
func (l *Ledger) replay(operations int) (j *marketmodel.Judge, books *audit.Ledger, err error) {
	if r := l.replacement; r == nil {
		if j, err = marketmodel.NewJudge(l.genesis); err != nil {
			return nil, nil, err
		}
		books = audit.NewLedger(j.State)
	} else {
		if j, books, err = r.from.of.replay(r.from.operations); err != nil {
			return nil, nil, err
		}
		if err := j.RestoreAs(l.genesis); err != nil {
			return nil, nil, fmt.Errorf("cannot restore a backup of chain %d: %w", r.from.of.Chain, err)
		}
		books.Restore(j.State)
	}
	app := l.newApplication(j.State, j.ApplyEach)
	for _, op := range l.finalOps[:operations] {
		app.ApplyEach(op, l.verify, func(tx, result []byte) { books.Record(j.State, tx, result) })
	}
	return j, books, nil
}

// certifiedSource returns the current state of a restored ledger.
func (l *Ledger) certifiedSource() *relayer.Source {
	s := &l.replacement.source
	number, version := uint64(len(s.Links)), l.finalState.Version()
	if c := s.Certificate; c == nil || c.Applied != version || c.Epoch != number {
		s.Certificate = l.attackerView.Keys.Certify(s.Validators(number).Record, version, l.finalState.Root())
	}
	return s
}

// reconfigure replaces some validators of a restored ledger, several times in sequence. The chain of links may be too
// long for one UPDATE.
func (l *Ledger) reconfigure(random *rand.Rand) {
	const maxEpochs = 2 * federation.MaxLinks
	s, view := &l.replacement.source, &l.attackerView
	for count := oneOf(random, 1, 2, 3, 5, federation.MaxLinks+1); count > 0 && len(s.Links) < maxEpochs; count-- {
		old := s.Validators(uint64(len(s.Links))).Record
		next := view.Public.Record(old.Epoch+1, 1+random.IntN(2), old.Members[0].ID+protocols.NodeID(1+random.IntN(4)))
		s.Links = append(s.Links, view.Keys.Link(old.Members[old.F:], next))
	}
}
