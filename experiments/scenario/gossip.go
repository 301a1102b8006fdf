// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/baseline"
	"github.com/edgebft/edgebft/pag/blocks" //lint:ignore SA1019 roster: ledger is still supported
	"github.com/edgebft/edgebft/pag/sethash"
	"github.com/edgebft/edgebft/protocols"
)

// Dissemination protocols: the values of Gossip.Way.
const (
	WayPAG     = "pag"
	WayPush    = "push"
	WayLedger  = "ledger"
	WayUnicast = "unicast"
)

// Gossip configures the dissemination of content to members, which are nodes other than the replicas and their clients.
type Gossip struct {
	Way     string `key:"way" enum:"pag,push,ledger,unicast" doc:"pag: private and accountable gossip; push: the same gossip without privacy and verdicts; ledger: push and pull as permissioned ledgers do; unicast: the source serves every member directly"`
	Nodes   int    `key:"nodes" min:"1" max:"16384" doc:"number of members: m0, m1, ...; with roster: signed these are the relays, at most 128"`
	Content string `key:"content" enum:"stream,blocks" doc:"stream: a dedicated source produces updates continuously; blocks: members follow the blocks of the committee"`
	Leaves  int    `key:"leaves" later:"1" min:"0" max:"16384" doc:"followers that pull blocks from a relay and do not gossip; numbered after the relays (blocks)"`
	Roster  string `key:"roster" later:"1" enum:"ledger,signed" doc:"signed: members are the relays of a real cluster, whose validators sign the member list; ledger (deprecated, simulator only): the list is replicated state; it is still the default for way: pag without leaves in mode: sim (blocks)"`

	Updates     int             `key:"updates" min:"1" max:"4096" doc:"updates that the source makes in each round (stream)"`
	UpdateBytes strict.Bytes    `key:"update_bytes" min:"8" max:"1000000" doc:"size of an update (stream)"`
	Round       strict.Duration `key:"round" min:"1000000" max:"3600000000000" doc:"length of a round, by default 1 s for a stream, 250 ms with roster: ledger, and for relays 500 ms on topology lan and 2 s elsewhere; the first begins one round after the start of the run"`
	MaxRound    strict.Duration `key:"max_round" later:"1" min:"0" max:"3600000000000" doc:"length up to which the validators double the round if the relays measure slow links; 8 s if round is left out, otherwise the round is fixed (pag with roster: signed)"`

	PieceBytes strict.Bytes `key:"piece_bytes" min:"1024" max:"1048576" doc:"size of the pieces in which a block travels (only for the deprecated roster: ledger)"`
	Deadline   int          `key:"deadline" min:"1" max:"1000" doc:"rounds after its certificate in which a member should have a block (blocks)"`

	Successors int  `key:"successors" min:"1" max:"16" doc:"members that each member serves in a round"`
	Monitors   int  `key:"monitors" min:"1" max:"16" doc:"monitors per member; as many as successors if left out (pag)"`
	Targets    int  `key:"targets" min:"1" max:"16" doc:"members that the source serves in a round; as many as successors if left out"`
	Regular    bool `key:"regular" doc:"every member has as many predecessors as successors; otherwise successors are drawn independently; always true for relays"`
	Window     int  `key:"window" min:"1" max:"8" doc:"rounds in which a member forwards an update"`
	Expiry     int  `key:"expiry" min:"2" max:"64" doc:"lifetime of an update in rounds; greater than window"`
	Memory     int  `key:"memory" min:"1" max:"64" doc:"rounds for which a member advertises an update; at most expiry (pag)"`

	Hash      string `key:"hash" doc:"scheme that hashes sets of updates: ristretto255 or modexp-512, -1024 and -2048; with modelled- before it only costs and sizes are right, which is much faster (pag)"`
	Buffermap string `key:"buffermap" enum:"mac,hash" doc:"form in which a member lists its updates: short keyed hashes, or as published one large hash for each (pag)"`
	Offers    bool   `key:"offers" doc:"members ask for missing updates, and get only these; otherwise they are sent all (push)"`

	Evict      bool       `key:"evict" doc:"members that are convicted are excluded (pag)"`
	FreeRiders strict.PPM `key:"free_riders" max:"900000" doc:"fraction of the members, starting at m0, that receive updates and forward none"`
}

// SetDefaults implements strict.Defaulter. The defaults are the published configuration of PAG.
func (g *Gossip) SetDefaults() {
	*g = Gossip{
		Way: WayPAG, Nodes: 100, Content: "stream", Updates: 40, UpdateBytes: 938, PieceBytes: blocks.DefaultPiece, Deadline: 12,
		Successors: 3, Window: 2, Expiry: 8, Memory: 4,
		Hash: "modelled-ristretto255", Buffermap: "mac", Offers: true, Evict: true,
	}
}

// resolve fills in the defaults that depend on other fields.
func (g *Gossip) resolve() {
	if g == nil {
		return
	}
	if g.Monitors == 0 {
		g.Monitors = g.Successors
	}
	if g.Targets == 0 {
		g.Targets = g.Successors
	}
	if g.Round == 0 {
		if g.Round = strict.Duration(time.Second); g.Blocks() {
			g.Round /= 4
		}
	}
}

// Blocks reports whether the content is the committee's blocks rather than a stream.
func (g *Gossip) Blocks() bool { return g != nil && g.Content == "blocks" }

// Riders returns the number of free riders: members that receive content but do not forward it.
func (g *Gossip) Riders() int { return int(int64(g.Nodes) * int64(g.FreeRiders) / 1_000_000) }

// Node ids in the gossip. The members' ids count up from FirstMember. A stream also has one source of updates, and one
// registrar, which decides the order of the members' evictions.
const (
	FirstMember = protocols.FirstAgent + 1<<20
	SourceID    = FirstMember + protocols.MaxReplicas
	RegistrarID = SourceID + 1
)

// FirstValidator is the id of the agent that injects replica 0's blocks into the gossip, under the setting "roster:
// ledger". It is a client id above the ids of load clients and gateways. With relays, the agents use the same ids as in
// a real cluster instead.
const FirstValidator = protocols.FirstClient + 4<<20

// Validators returns the ids of the block-injecting agents of n replicas.
func Validators(n int) (ids protocols.Group) {
	for i := range protocols.NodeID(n) {
		ids = append(ids, FirstValidator+i)
	}
	return ids
}

// Config returns the configuration for package pag, with its callbacks unset. The scenario's seed also determines each
// member's successors and monitors.
func (g *Gossip) Config(seed int64) (*pag.Config, error) {
	scheme, err := sethash.New(g.Hash)
	if err != nil {
		return nil, err
	}
	buffermap, err := sethash.NewBuffermap(g.Buffermap, scheme)
	if err != nil {
		return nil, err
	}
	members := make([]protocols.NodeID, g.Nodes)
	// With relays, this member list is only a placeholder until signed rosters replace it. If there are too few relays to
	// gossip, they pull blocks instead.
	if g.Tiered() {
		members = make([]protocols.NodeID, maxRelays)
	}
	for i := range members {
		members[i] = FirstMember + protocols.NodeID(i)
	}
	c := &pag.Config{
		Relations: pag.Relations{Successors: g.Successors, Monitors: g.Monitors, Targets: g.Targets, Regular: g.Regular},
		Genesis: &pag.Epoch{
			Members: members, Sources: []protocols.NodeID{SourceID},
			Seed: sha256.Sum256(binary.BigEndian.AppendUint64([]byte("edgebft/gossip"), uint64(seed))),
		},
		Scheme: scheme, Buffermap: buffermap, Window: g.Window, Expiry: g.Expiry, Memory: g.Memory,
		Round: g.Round.Std(), Start: protocols.Time(g.Round), Committee: protocols.Group{RegistrarID},
	}
	return c, c.Check()
}

// Attacks lists the attacks that apply to the selected dissemination protocol.
func (g *Gossip) Attacks() []protocols.Attack {
	var attacks []protocols.Attack
	switch g.Way {
	case WayPAG:
		attacks = pag.Attacks()
	case WayPush, WayLedger:
		attacks = []protocols.Attack{baseline.FreeRide()}
	}
	if g.Tiered() {
		attacks = append(attacks, follow.Attacks()...)
	}
	return attacks
}

// FreeRide returns the name of the attack that free riders run.
func (g *Gossip) FreeRide() string {
	if g.Way == WayPAG {
		return "hoard"
	}
	return "free-ride"
}

// BlockOption is the option of protocols that certify blocks.
const BlockOption = "block"

// Certifies reports whether the protocol can produce block certificates that a Byzantine replica cannot forge. It
// produces them only if BlockOption is not 0.
func (s *Scenario) Certifies() bool {
	e := s.Entry()
	return e.FaultModel != protocols.Crash && slices.ContainsFunc(e.Options, func(o protocols.Option) bool { return o.Name == BlockOption })
}

// Useful returns the number of gossip rounds for which content stays useful: a block's deadline or an update's
// lifetime.
func (g *Gossip) Useful() int {
	if g.Blocks() {
		return g.Deadline
	}
	return g.Expiry
}

// Make generates the updates that are sent by the stream's source in a gossip round. All updates are distinct.
func (g *Gossip) Make(round uint64) [][]byte {
	list := make([][]byte, g.Updates)
	for i := range list {
		list[i] = make([]byte, g.UpdateBytes)
		binary.BigEndian.PutUint64(list[i], round<<16|uint64(i))
	}
	return list
}

// Processes returns the number of gossip processes in a real run: one per member, the source, and for PAG the
// registrar. It is 0 for relays and leaves, which belong to the cluster itself.
func (g *Gossip) Processes() int {
	if g == nil || g.Tiered() {
		return 0
	}
	if g.Way == WayPAG {
		return g.Nodes + 2
	}
	return g.Nodes + 1
}

// warmup is the time until the first updates have expired, or until relays have joined PAG.
func (g *Gossip) warmup() strict.Duration {
	if g.Tiered() {
		return g.relayWarmup()
	}
	return g.Round * strict.Duration(g.Useful()+g.Window+1)
}

// cooldown is the time until the last updates have expired, and the verdicts are final for the members that had to
// forward those updates.
func (g *Gossip) cooldown() strict.Duration { return g.Round * strict.Duration(g.Useful()+3) }

// checkGossip rejects settings that are not modelled or that contradict each other.
func (s *Scenario) checkGossip(c *Catalog) error {
	g := s.Gossip
	if g == nil {
		return nil
	}
	if c.Explores && g.Way != WayPAG {
		return s.doc.Errorf("gossip.way", "schedules are explored with way: pag, not %s; leave way out", g.Way)
	}
	if g.MaxRound != 0 && !g.Tiered() {
		return s.doc.Errorf("gossip.max_round", "only relays adapt their round; write roster: signed, or leave max_round out")
	}
	if g.FreeRiders > 0 && g.Way == WayUnicast {
		return s.doc.Errorf("gossip.free_riders", "with way: unicast no member forwards anything; leave free_riders out")
	}
	if _, err := g.Config(s.Seed); err != nil {
		return s.doc.Errorf("gossip", "%v", err)
	}
	if g.Blocks() {
		e := s.Entry()
		if !s.Certifies() {
			return s.doc.Errorf("gossip.content", "%s certifies no blocks; use a Byzantine fault tolerant protocol", e.Name)
		}
		if s.Options.Resolved.Int(BlockOption) == 0 {
			return s.doc.Errorf("options."+BlockOption, "without certified blocks there is nothing to spread; set the number of requests per block")
		}
	}
	if first, end := g.Measured(s.Window); first == end {
		return s.doc.Errorf("window", "no update is made within the measured window and expires within the run: with rounds of %s and expiry: %d measure at least %s, and leave cooldown out", g.Round, g.Expiry, g.Round)
	}
	return nil
}

// Measured returns the range [first, end) of the gossip rounds that are measured. These rounds begin in the measured
// window, and their updates expire within the run.
func (g *Gossip) Measured(w Window) (first, end uint64) {
	firstRoundFrom := func(at time.Duration) uint64 {
		return uint64(max((at+g.Round.Std()-1)/g.Round.Std(), 1)) - 1
	}
	first, end = firstRoundFrom(w.Start()), firstRoundFrom(w.End())
	if last := uint64(w.Total() / g.Round.Std()); last > uint64(g.Useful())+1 {
		end = min(end, last-uint64(g.Useful())-1)
	} else {
		end = 0
	}
	return first, max(first, end)
}

// checkGossipMember rejects references to gossip members that do not exist.
func (s *Scenario) checkGossipMember(n Node, first, end int, allowed bool) error {
	switch {
	case s.Gossip == nil:
		return fmt.Errorf("there is no member %s; add gossip to the scenario ({} uses the defaults)", n)
	case !allowed:
		return fmt.Errorf("member %s is not allowed here; name a replica", n)
	case first >= end:
		return fmt.Errorf("%s names no member; write the lower number first", n)
	case s.Gossip.Leaves > 0 && end > s.Gossip.Nodes+s.Gossip.Leaves:
		return fmt.Errorf("there is no member %s; the relays are %s and the leaves %s",
			n, Members(0, s.Gossip.Nodes), Members(s.Gossip.Nodes, s.Gossip.Nodes+s.Gossip.Leaves))
	case end > s.Gossip.Nodes+s.Gossip.Leaves:
		return fmt.Errorf("there is no member %s; with gossip.nodes=%d they are m0 to m%d", n, s.Gossip.Nodes, s.Gossip.Nodes-1)
	}
	return nil
}

// checkLeaveFault rejects a fault of kind "leave" if its nodes cannot leave.
func (s *Scenario) checkLeaveFault(f *Fault) error {
	if f.On != nil {
		return fmt.Errorf("members leave at a fixed time; write at, and leave on out")
	}
	for _, n := range f.Nodes {
		if _, _, member := n.Members(); !member {
			return fmt.Errorf("%s cannot leave; only members of the gossip do (m0)", n)
		}
	}
	if g := s.Gossip; g != nil && (g.Way != WayPAG || g.Blocks() || !g.Evict) {
		return fmt.Errorf("members leave with the next epoch, for which gossip needs way: pag, content: stream and evict: true")
	}
	return nil
}

// resolveGossipAttack looks up the adversary's attack among the attacks that gossip members run, or that target them.
// It returns nil for other attacks.
func (s *Scenario) resolveGossipAttack(c *Catalog, a *Adversary, path string) (*protocols.Attack, error) {
	members := 0
	for _, n := range a.Nodes {
		if first, end, ok := n.Members(); ok {
			members++
			if first < s.Gossip.Riders() {
				return nil, s.doc.Errorf(path+".nodes", "%s includes %d members that are free riders already (gossip.free_riders); name later ones", n, min(end, s.Gossip.Riders())-first)
			}
		}
	}
	switch members {
	case 0:
		return s.resolveValidatorAttack(c, a, path)
	case len(a.Nodes):
	default:
		return nil, s.doc.Errorf(path+".nodes", "members of the gossip have attacks of their own; write an entry for them and one for the others")
	}
	all := slices.Concat(s.Gossip.Attacks(), c.Attacks)
	for i := range all {
		if all[i].Name != a.Attack {
			continue
		}
		if all[i].Copies > 1 {
			return nil, s.doc.Errorf(path+".attack", "%s runs several nodes with one identity, which members cannot have; give it to a replica", a.Attack)
		}
		for _, n := range a.Nodes {
			if _, end, _ := n.Members(); end > s.Gossip.Nodes && i < len(all)-len(c.Attacks) {
				return nil, s.doc.Errorf(path+".nodes", "%s is an attack of relays, but %s includes a leaf; the relays are %s",
					a.Attack, n, Members(0, s.Gossip.Nodes))
			}
		}
		return &all[i], nil
	}
	names := make([]string, len(all))
	for i := range all {
		names[i] = all[i].Name
	}
	slices.Sort(names)
	return nil, s.doc.Errorf(path+".attack", "unknown attack %q for members with way: %s%s", a.Attack, s.Gossip.Way, strict.Suggest(a.Attack, names))
}
