// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Registrar is a committee of one trusted node. It verifies verdicts and announces epochs without the convicted nodes.
type Registrar struct {
	verifier
	env protocols.Env
	// Membership computes the next epoch. The owner of the Registrar may call its Leave and Join methods.
	*Membership
	// evict enables membership changes. Without it, the Registrar only records verdicts.
	evict bool
	// Verdicts holds the latest verdict against each convicted node, in order of first conviction.
	Verdicts     []*Verdict
	pendingEpoch *Epoch
	recipients   protocols.Group // recipients of pendingEpoch
	sendCount    int
	epochs       []*Epoch
}

// NewRegistrar returns a Registrar, which must be the only member of Config.Committee.
func NewRegistrar(c *Config, evict bool) *Registrar {
	return &Registrar{
		verifier: verifier{Config: c}, evict: evict, Membership: NewMembership(c.Genesis), epochs: []*Epoch{c.Genesis},
	}
}

// Epochs returns the recent epochs, oldest first. The last one may not have begun. The Registrar keeps more epochs than
// it needs, so that callers can verify its verdicts.
func (g *Registrar) Epochs() []*Epoch { return slices.Clone(g.epochs) }

// Epoch returns the most recently announced epoch.
func (g *Registrar) Epoch() *Epoch { return g.epochs[len(g.epochs)-1] }

// maxEpochHistory bounds the epochs that Registrar.Epochs returns.
const maxEpochHistory = 256

// epochNoticeRounds is the number of rounds between the announcement of an epoch and its start.
const epochNoticeRounds = 2

// Start implements protocols.Node.
func (g *Registrar) Start(env protocols.Env, _ protocols.Boot) {
	g.env, g.auth, g.path = env, env.Auth(), env.Path()
	first, err := g.Plans.Of(g.Genesis)
	if err != nil {
		panic(err) // Check was not called
	}
	g.plans = []*Plan{first}
	env.SetTimer(g.Config.Round, 0, 0)
}

// Receive implements protocols.Node.
func (g *Registrar) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	switch m := m.(type) {
	case *Join:
		g.Join(e.From, m.Round)
	case *Verdict:
		g.onVerdict(m)
	}
}

func (g *Registrar) onVerdict(v *Verdict) {
	i := slices.IndexFunc(g.Verdicts, func(o *Verdict) bool { return o.Accused == v.Accused })
	if i >= 0 && g.Verdicts[i].Kind == v.Kind && g.Verdicts[i].Round == v.Round || g.verifyVerdict(v) != nil ||
		!g.Convict(v) {
		return
	}
	if i < 0 {
		g.Verdicts = append(g.Verdicts, v)
	} else {
		g.Verdicts[i] = v
	}
}

// Timeout implements protocols.Node. Four times per round it announces any new epoch. It repeats each announcement to
// tolerate message loss.
func (g *Registrar) Timeout(protocols.Timer) {
	g.env.SetTimer(g.Config.Round/4, 0, 0)
	if g.pendingEpoch == nil && g.evict {
		now := uint64(max(g.env.Clock().Sub(g.Config.Start), 0) / time.Duration(g.Config.Round))
		before := g.latestEpoch
		if g.pendingEpoch = g.Next(now+epochNoticeRounds, &g.Relations); g.pendingEpoch != nil {
			g.prepareAnnouncement(before)
		}
	}
	if g.pendingEpoch == nil {
		return
	}
	g.env.Multicast(g.recipients, g.pendingEpoch)
	if g.sendCount++; g.sendCount > maxResends {
		g.pendingEpoch = nil
	}
}

// prepareAnnouncement records the pending epoch and addresses it to the nodes of both that epoch and the previous one.
func (g *Registrar) prepareAnnouncement(before *Epoch) {
	p, err := g.Plans.Of(g.pendingEpoch)
	if err != nil {
		panic(err) // Next checked it
	}
	if len(g.plans) == maxEpochs {
		g.plans = slices.Delete(g.plans, 0, 1)
	}
	if len(g.epochs) == maxEpochHistory {
		g.epochs = slices.Delete(g.epochs, 0, 1)
	}
	g.plans, g.epochs = append(g.plans, p), append(g.epochs, g.pendingEpoch)
	g.sendCount = 0
	g.recipients = slices.Concat(protocols.Group(before.Members), before.Sources, g.pendingEpoch.Joined)
	slices.Sort(g.recipients)
	g.recipients = slices.Compact(g.recipients)
}
