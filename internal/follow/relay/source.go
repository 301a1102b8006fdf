// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"time"

	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Report is an agent's summary of the current term. Suspended and Barred include the convictions that it has verified
// since the roster was signed.
type Report struct {
	// Term is the start of the term, counted in terms of the shortest round. Round is the current round.
	Term  uint64        `json:"term"`
	Round time.Duration `json:"round_ns"`
	// Active is true if the term has a roster with enough members to gossip.
	Active    bool               `json:"active"`
	Members   []protocols.NodeID `json:"members"`
	Suspended []protocols.NodeID `json:"suspended"`
	Barred    []protocols.NodeID `json:"barred"`
}

// SourceHooks connect a Source to its host. All are optional; the functions are called on the source's lane.
type SourceHooks struct {
	// Saved holds the latest Conviction.Encoded of each relay from earlier incarnations.
	Saved [][]byte
	// OnConviction is called for each conviction that supersedes a relay's previous one, and for those in Saved that
	// still count.
	OnConviction func(Conviction)
	// OnRoster is called in the first round of each term, and after a conviction, a new record or a new round length.
	OnRoster func(Report)
}

// Source is the agent that is colocated with a replica. It reads certified blocks, injects them into gossip, serves the
// relays that pull, signs rosters and verifies verdicts. While the ledger has no relays, it sends nothing.
type Source struct {
	config    *Config
	follow    follow.Config
	hooks     SourceHooks
	outer     protocols.Env
	boot      protocols.Boot
	started   protocols.Time   // by the wall clock
	follower  *follow.Follower // nil while dormant
	pollTimer protocols.TimerID
	links     []epoch.Link
	gossip    gossip
	outbox    outbox

	ballot     ballot
	voted      [maxScale + 1]uint64 // the last term voted for under this record, by scale
	applicants []applicant          // by index in the record
	penalties  map[protocols.NodeID]*penalty
	failures   map[protocols.NodeID]int // invalid proofs in this term, by sender

	claims         roundClaims
	holdClaimUntil protocols.Time // until then, this agent claims no shorter round
}

// dormantPoll is the interval at which a dormant source looks for relays in the host's links.
const dormantPoll = 250 * time.Millisecond

// NewSource returns a source agent. The hooks in f are called as usual.
func NewSource(c *Config, f follow.Config, h SourceHooks) *Source {
	s := &Source{
		config: c, follow: f, hooks: h, claims: roundClaims{},
		penalties: map[protocols.NodeID]*penalty{}, failures: map[protocols.NodeID]int{},
	}
	s.follow.OnBlock = func(now protocols.Time, c *smr.Certificate, pieces [][]byte) {
		s.inject(c, pieces)
		if f.OnBlock != nil {
			f.OnBlock(now, c, pieces)
		}
	}
	s.follow.OnEpoch = func(record *epoch.Record, links []epoch.Link) {
		if f.OnEpoch != nil {
			f.OnEpoch(record, links)
		}
		if len(links) > len(s.links) {
			s.enter(links)
		}
	}
	s.gossip.produce = func(protocols.NodeID, uint64) [][]byte { return s.outbox.take() }
	return s
}

// Traffic returns the encoded size of the gossip that the source has sent, if Config.Gossip.Metered is set.
func (s *Source) Traffic() pag.Traffic { return s.gossip.sent() }

// Start implements protocols.Node. env is the outermost Env.
func (s *Source) Start(env protocols.Env, boot protocols.Boot) {
	s.outer, s.boot, s.started, s.gossip.env = env, boot, env.Clock(), env.Sub(Path)
	s.enter(s.known())
	s.poll()
}

// known returns the links that the source's own replica has verified.
func (s *Source) known() []epoch.Link {
	if s.follow.Known == nil {
		return nil
	}
	return s.follow.Known()
}

// poll runs a follower if the latest record has relays, and otherwise waits for such a record.
func (s *Source) poll() {
	if links := s.known(); len(links) > len(s.links) {
		s.enter(links)
	}
	if len(s.gossip.tier.relays) == 0 {
		s.follower = nil
		s.schedulePoll()
	} else if s.follower == nil {
		s.follower = follow.New(s.follow)
		s.follower.Start(s.outer, s.boot)
	}
}

func (s *Source) schedulePoll() {
	s.gossip.env.CancelTimer(s.pollTimer)
	s.pollTimer = s.gossip.env.SetTimer(dormantPoll, timerDormant, 0)
}

// enter switches to the epoch record at the end of links.
func (s *Source) enter(links []epoch.Link) {
	t := newTier(s.config, s.follow.Founding, links)
	s.startTier(t.scaled(s.claims.scale(t)))
	s.links, s.applicants = links, make([]applicant, len(t.relays))
	clear(s.voted[:])
	s.reviewPenalties()
	if len(t.relays) == 0 {
		s.schedulePoll()
	}
	s.report()
}

// startTier ends all gossip and voting under the previous tier.
func (s *Source) startTier(t *tier) {
	s.gossip.reset(t)
	s.outbox = outbox{}
	s.openBallot(0)
}

// Bounds implements protocols.Bounded.
func (s *Source) Bounds(dst []protocols.Bound) []protocols.Bound {
	if s.follower == nil {
		return dst
	}
	return append(
		s.gossip.bounds(s.follower.Bounds(dst)),
		protocols.Bound{Quantity: "bytes that wait for injection", Value: uint64(s.outbox.size), Max: roundBytes},
		protocols.Bound{Quantity: "convictions", Value: uint64(len(s.penalties)), Max: uint64(len(s.applicants))},
	)
}

// Receive implements protocols.Node.
func (s *Source) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	t := s.gossip.tier
	switch {
	case s.follower == nil || len(t.relays) == 0:
	case follow.IsRequest(m) && t.index(e.From) < 0 && t.Way != wayUnicast: // see Relay.serves
	case e.Path != Path || e.Local:
		s.follower.Receive(e, m, v)
	case t.Way != wayPAG:
		s.gossip.receive(e, m, v)
	case s.rank() < 0:
	case t.agents.Index(e.From) >= 0:
		s.fromAgent(t.agents.Index(e.From), m)
	case t.index(e.From) >= 0:
		switch m := m.(type) {
		case *Ping:
			s.onPing(e.From, m)
		case *RoundLength:
			s.onDemand(e.From, m)
		case *pag.Verdict:
			s.onVerdict(e.From, m)
		default:
			s.gossip.receive(e, m, v)
		}
	}
}

func (s *Source) fromAgent(rank int, m protocols.Message) {
	switch m := m.(type) {
	case *View:
		s.onView(rank, m)
	case *Echo:
		s.onEcho(m)
	case *RoundLength:
		s.onClaim(s.gossip.tier.agents[rank], m)
	case *Vote:
		s.onVote(rank, m)
	case *Certified:
		s.onCertified(m)
	case *Proof:
		s.onProof(s.gossip.tier.agents[rank], m)
	case *pag.Verdict:
		s.onVerdict(s.gossip.tier.agents[rank], m)
	}
}

// Timeout implements protocols.Node.
func (s *Source) Timeout(t protocols.Timer) {
	switch {
	case t.Path != Path:
		if s.follower != nil {
			s.follower.Timeout(t)
		}
	case t.Kind == timerDormant:
		s.poll()
	case t.Kind == timerTick:
		s.gossip.scheduleTick()
		s.advanceBallot()
		s.gossip.prepare()
		if s.gossip.tier.adaptive() {
			s.claimRound()
		}
	case t.Kind == timerBroadcast:
		s.endStep()
	default:
		s.gossip.timeout(t)
	}
}

func (s *Source) rank() int { return s.gossip.tier.agents.Index(s.gossip.env.Self()) }

// inject queues a block for the next round if this source is its injector.
func (s *Source) inject(c *smr.Certificate, pieces [][]byte) {
	g := &s.gossip
	if !g.running() {
		s.outbox = outbox{}
		return
	}
	injectors := g.tier.agents
	if current := g.rosters.at(g.term()); current != nil {
		injectors = selected(injectors, current.Roster.Injectors)
	}
	// Positions are often multiples of the block size, so they are mixed first.
	const goldenRatio = 0x9e3779b97f4a7c15
	if n := uint64(len(injectors)); n > 0 && injectors[c.Applied*goldenRatio>>32%n] == g.env.Self() {
		s.outbox.add(pieces, len(injectors))
	}
}

func (s *Source) report() {
	if s.hooks.OnRoster == nil {
		return
	}
	g, t := &s.gossip, s.gossip.tier
	var roster Roster
	if len(t.relays) > 0 {
		roster.Term = g.term()
		if c := g.rosters.at(roster.Term); c != nil {
			roster = c.Roster
		}
	}
	suspended, barred := s.excluded()
	s.hooks.OnRoster(Report{
		Term: roster.Term << t.scale, Round: t.round,
		Active: t.active(&roster), Members: selected(t.relays, roster.Members),
		Suspended: selected(t.relays, suspended), Barred: selected(t.relays, barred),
	})
}
