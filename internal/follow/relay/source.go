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

// Report is a source agent's summary of the current gossip term. The lists Suspended and Barred also include relays
// that the agent has convicted after the term's roster was signed.
type Report struct {
	// Term is the number that the current term would have if all rounds had the minimum length. Round is the current
	// round length.
	Term  uint64        `json:"term"`
	Round time.Duration `json:"round_ns"`
	// Active is true if the term has a roster with enough members to gossip.
	Active    bool               `json:"active"`
	Members   []protocols.NodeID `json:"members"`
	Suspended []protocols.NodeID `json:"suspended"`
	Barred    []protocols.NodeID `json:"barred"`
}

// SourceHooks connect a Source to its host. All fields are optional. The callbacks run on the source's event loop.
type SourceHooks struct {
	// Saved holds the convictions that the host stored before a restart: the latest Conviction.Encoded of each relay.
	Saved [][]byte
	// OnConviction is called for each conviction that gives a relay a new or harsher penalty. It is also called for the
	// convictions in Saved that are still in force.
	OnConviction func(Conviction)
	// OnRoster is called in the first round of each term. It is also called when a relay is convicted, the membership
	// epoch changes, or the round length changes.
	OnRoster func(Report)
}

// Source is a source agent: a node that runs next to a replica and feeds the relays. It reads certified blocks,
// publishes them by gossip, and serves the relays that pull. It also signs the lists of relays that may gossip
// (rosters), and verifies evidence against relays. While the cluster has no relays, it sends nothing.
type Source struct {
	config       *Config
	followConfig follow.Config
	hooks        SourceHooks
	outerEnv     protocols.Env
	boot         protocols.Boot
	startedAt    protocols.Time   // wall-clock time at which the agent started
	follower     *follow.Follower // nil while the cluster has no relays
	pollTimer    protocols.TimerID
	links        []epoch.Link
	gossip       gossip
	outbox       outbox

	ballot             ballot
	lastVotedTerm      [maxScale + 1]uint64 // for each round length (tier.scale), the last term voted for in this epoch
	applicants         []applicant          // one entry per enrolled relay, indexed by tier.relayIndex
	penalties          map[protocols.NodeID]*penalty
	invalidProofCounts map[protocols.NodeID]int // invalid proofs in this term, by sender

	announcedRoundLengths roundLengthsByAgent
	mayShortenRoundAt     protocols.Time // earliest time at which this agent may ask for a shorter round
}

// dormantPollInterval is how often a source in a cluster without relays checks whether a new epoch has enrolled a
// relay.
const dormantPollInterval = 250 * time.Millisecond

// NewSource returns a source agent whose follower is configured by f. The callbacks in f are still called.
func NewSource(c *Config, f follow.Config, h SourceHooks) *Source {
	s := &Source{
		config: c, followConfig: f, hooks: h, announcedRoundLengths: roundLengthsByAgent{},
		penalties: map[protocols.NodeID]*penalty{}, invalidProofCounts: map[protocols.NodeID]int{},
	}
	s.followConfig.OnBlock = func(now protocols.Time, c *smr.Certificate, pieces [][]byte) {
		s.inject(c, pieces)
		if f.OnBlock != nil {
			f.OnBlock(now, c, pieces)
		}
	}
	s.followConfig.OnEpoch = func(record *epoch.Record, links []epoch.Link) {
		if f.OnEpoch != nil {
			f.OnEpoch(record, links)
		}
		if len(links) > len(s.links) {
			s.enterEpoch(links)
		}
	}
	s.gossip.produce = func(protocols.NodeID, uint64) [][]byte { return s.outbox.take() }
	return s
}

// Traffic returns the encoded size of the gossip that the source has sent, if Config.Gossip.Metered is set.
func (s *Source) Traffic() pag.Traffic { return s.gossip.totalTraffic() }

// Start implements protocols.Node. env is the outermost Env.
func (s *Source) Start(env protocols.Env, boot protocols.Boot) {
	s.outerEnv, s.boot, s.startedAt, s.gossip.env = env, boot, env.Clock(), env.Sub(Path)
	s.enterEpoch(s.knownLinks())
	s.startFollowerOrPoll()
}

// knownLinks returns the proofs of epoch changes that this agent's local replica has verified.
func (s *Source) knownLinks() []epoch.Link {
	if s.followConfig.Known == nil {
		return nil
	}
	return s.followConfig.Known()
}

// startFollowerOrPoll starts the follower if the latest epoch has relays. Otherwise it schedules another poll.
func (s *Source) startFollowerOrPoll() {
	if links := s.knownLinks(); len(links) > len(s.links) {
		s.enterEpoch(links)
	}
	if len(s.gossip.tier.relays) == 0 {
		s.follower = nil
		s.schedulePoll()
	} else if s.follower == nil {
		s.follower = follow.New(s.followConfig)
		s.follower.Start(s.outerEnv, s.boot)
	}
}

func (s *Source) schedulePoll() {
	s.gossip.env.CancelTimer(s.pollTimer)
	s.pollTimer = s.gossip.env.SetTimer(dormantPollInterval, timerDormant, 0)
}

// enterEpoch switches the agent to a new membership epoch, the last epoch in links.
func (s *Source) enterEpoch(links []epoch.Link) {
	t := newTier(s.config, s.followConfig.Founding, links)
	s.startTier(t.withScale(s.announcedRoundLengths.scale(t)))
	s.links, s.applicants = links, make([]applicant, len(t.relays))
	clear(s.lastVotedTerm[:])
	s.reviewPenalties()
	if len(t.relays) == 0 {
		s.schedulePoll()
	}
	s.reportRoster()
}

// startTier stops all gossip and voting, and switches to the configuration t.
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
		protocols.Bound{Quantity: "bytes that wait for injection", Value: uint64(s.outbox.size), Max: maxBytesPerRound},
		protocols.Bound{Quantity: "convictions", Value: uint64(len(s.penalties)), Max: uint64(len(s.applicants))},
	)
}

// Receive implements protocols.Node.
func (s *Source) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	t := s.gossip.tier
	switch {
	case s.follower == nil || len(t.relays) == 0:
	case follow.IsRequest(m) && t.relayIndex(e.From) < 0 && t.Way != wayUnicast: // see Relay.mayServe
	case e.Path != Path || e.Local:
		s.follower.Receive(e, m, v)
	case t.Way != wayPAG:
		s.gossip.receive(e, m, v)
	case s.rank() < 0:
	case t.agents.Index(e.From) >= 0:
		s.onAgentMessage(t.agents.Index(e.From), m)
	case t.relayIndex(e.From) >= 0:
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

func (s *Source) onAgentMessage(rank int, m protocols.Message) {
	switch m := m.(type) {
	case *View:
		s.onView(rank, m)
	case *Echo:
		s.onEcho(m)
	case *RoundLength:
		s.onAnnouncedRoundLength(s.gossip.tier.agents[rank], m)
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
		s.startFollowerOrPoll()
	case t.Kind == timerTick:
		s.gossip.scheduleTick()
		s.advanceBallot()
		s.gossip.prepareNextTerm()
		if s.gossip.tier.isAdaptive() {
			s.announceRoundLength()
		}
	case t.Kind == timerBroadcast:
		s.endStep()
	default:
		s.gossip.onTimeout(t)
	}
}

func (s *Source) rank() int { return s.gossip.tier.agents.Index(s.gossip.env.Self()) }

// inject queues a block for the next gossip round if this source is responsible for that block. The block's position
// selects one responsible source.
func (s *Source) inject(c *smr.Certificate, pieces [][]byte) {
	g := &s.gossip
	if !g.isRunning() {
		s.outbox = outbox{}
		return
	}
	injectors := g.tier.agents
	if current := g.rosters.at(g.term()); current != nil {
		injectors = selectNodes(injectors, current.Roster.Injectors)
	}
	// Hash the position first. Positions are often multiples of the block size, so a plain modulus would favour some
	// sources.
	const goldenRatio = 0x9e3779b97f4a7c15
	if n := uint64(len(injectors)); n > 0 && injectors[c.Applied*goldenRatio>>32%n] == g.env.Self() {
		s.outbox.add(pieces, len(injectors))
	}
}

func (s *Source) reportRoster() {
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
	suspended, barred := s.excludedRelays()
	s.hooks.OnRoster(Report{
		Term: roster.Term << t.scale, Round: t.roundLength,
		Active: t.hasEnoughMembers(&roster), Members: selectNodes(t.relays, roster.Members),
		Suspended: selectNodes(t.relays, suspended), Barred: selectNodes(t.relays, barred),
	})
}
