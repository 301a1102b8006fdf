// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
)

// kind is one of the three protocols.
type kind uint8

const (
	threeChain kind = iota
	twoChain
	kauriTree
)

// stableTurnViews is the turn length, in views, of a stable leader that is replaced only if it fails.
const stableTurnViews = 1 << 32

// Values of the option "votes".
const (
	votesEd25519 = "ed25519"
	votesBLS     = "bls"
)

func votesOption() protocols.Option {
	return protocols.Option{
		Name: "votes", Kind: protocols.OptionChoice, Choices: []string{votesEd25519, votesBLS},
		Doc: "signatures in a QC: 64 bytes per voter, or one 48-byte BLS12-381 aggregate signature, for which signing and verifying take twelve times as long as for one plain signature",
	}
}

func leadersOption() protocols.Option {
	return kit.LeadersOption("how leaders are chosen: reputation (Carousel) skips replicas that did not sign the last QC")
}

// HotStuff registers chained HotStuff.
func HotStuff() protocols.Entry {
	return threeChain.entry("hotstuff", "chained consensus with rotating leaders and linear communication; commits after three consecutive certified blocks",
		"Yin, Malkhi, Reiter, Gueta, Abraham: HotStuff: BFT Consensus with Linearity and Responsiveness, PODC 2019",
		protocols.Option{
			Name: "turn", Kind: protocols.OptionInt, Default: 2, Min: 1, Max: stableTurnViews, Weakens: true,
			Doc: "consecutive views per leader; with 1, as in the paper, one crashed replica of four stops all commits under round-robin",
		}, leadersOption())
}

// Jolteon registers Jolteon, which is DiemBFT v4.
func Jolteon() protocols.Entry {
	return twoChain.entry("jolteon", "chained consensus that commits after two consecutive certified blocks, at the cost of a quadratic view change",
		"Gelashvili, Kokoris-Kogias, Sonnino, Spiegelman, Xiang: Jolteon and Ditto, FC 2022",
		protocols.Option{Name: "turn", Kind: protocols.OptionInt, Default: 1, Min: 1, Max: 1024, Doc: "consecutive views per leader"},
		leadersOption(),
	)
}

// Kauri registers Kauri.
func Kauri() protocols.Entry {
	e := kauriTree.entry("kauri", "HotStuff over a tree of height 2 with several blocks in flight, for hundreds of replicas on low-bandwidth links",
		"Neiheiser, Matos, Rodrigues: Kauri: Scalable BFT Consensus with Pipelined Tree-Based Dissemination and Aggregation, SOSP 2021",
		protocols.Option{Name: "fanout", Kind: protocols.OptionInt, Min: 0, Max: protocols.MaxReplicas, Tune: []int64{0, 2, 4, 8}, Doc: "number of inner nodes in the tree; 0 means the square root of n, and n-1 gives a star"},
		protocols.Option{Name: "pipeline", Kind: protocols.OptionInt, Default: 4, Min: 1, Max: 16, Tune: []int64{1, 2, 4, 8, 16}, Doc: "blocks in flight"},
		protocols.Option{Name: "gather", Kind: protocols.OptionDuration, Default: int64(100 * time.Millisecond), Min: 1000, Max: int64(time.Hour), Hops: 1, Doc: "how long an inner node waits for the votes of its children"},
	)
	e.NewClient = func(c *protocols.Config) protocols.Client {
		r := kauriTree.rules(c)
		return slots.NewClient(c, r.leaderOfTurn)
	}
	e.Throughput = protocols.ThroughputShare{
		AfterGST: 35, Byzantine: 2,
		Reason: "after failed trees it falls back to a star, whose root sends every block to all replicas; a Byzantine inner node " +
			"can delay every block without causing a new tree",
	}
	return e
}

func (k kind) entry(name, doc, paper string, options ...protocols.Option) protocols.Entry {
	e := kit.Spec{
		Name: name, Doc: doc, Paper: paper,
		TimeoutDoc: "timeout for the next QC, after which the leader is replaced; doubles while nothing commits",
		Options:    append(options, votesOption()),
		Messages:   k.messageTypes(),
		New:        func(replica *kit.Replica) kit.Protocol { return newProtocol(replica, k.rules(replica.Config)) },
	}.Entry()
	e.Attacks, e.Observers = k.attacks(e.Messages), k.observers
	return e
}
