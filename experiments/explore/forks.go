// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"bytes"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit/blockchain"
)

// In a schedule of the kind scenario.Forks, each letter selects the messages that one replica receives in one view.
const (
	getsNothing  = 'o'
	getsProposal = 'a'
	getsVotes    = 'b'
	getsBoth     = 'x'
)

// usesBlockchainPackage reports whether the protocol is built on package blockchain.
func (sp *Space) usesBlockchainPackage() bool {
	return sp.compose == nil && slices.ContainsFunc(sp.entry.Messages().Types(), func(mt *protocols.MessageType) bool {
		_, ok := mt.New().(*blockchain.Proposal)
		return ok
	})
}

// drawForks draws views in which only one replica, the witness, learns that the block is certified. The other replicas
// time out and build a competing branch, and the witness extends the hidden block when it becomes the leader.
func (sp *Space) drawForks(f *faultDraw) {
	s, n := f.s, sp.entry.Replicas(1)
	attack, attacker := sp.findAttack([]string{"", "tail-fork", "tail-fork", "traitor"}[f.IntN(4)]), f.IntN(n)
	// If ambush is set, a single replica commits just before the attacker becomes the leader. Most other views are then
	// open, which means that all messages are delivered. This allows the attacker's branch to commit too.
	ambush, open := attack != nil && !f.oneIn(3), f.IntN(4) // open is the expected number of open views out of five
	if ambush {
		open = 4
	}
	words := make([]string, f.between(8, 24))
	for i := range words { // words[i] describes view i+1, which replica i mod n leads
		word := bytes.Repeat([]byte{getsProposal}, n)
		switch {
		case ambush && (i+1)%n == attacker && f.oneIn(2):
			word[i%n] = getsBoth
		case f.IntN(5) < open:
			word = bytes.Repeat([]byte{getsBoth}, n)
		case f.oneIn(3): // only the leader of view i+2 sees the certificate, so two branches grow alternately
			word[(i+2)%n] = getsBoth
		default:
			word[f.IntN(n)] = getsBoth
		}
		for !ambush && f.oneIn(5) {
			word[f.IntN(n)] = []byte{getsNothing, getsProposal, getsVotes}[f.IntN(3)]
		}
		words[i] = string(word)
	}
	s.Options, s.Faults = scenario.Options{}, nil
	sp.applyFixedOptions(&s.Options)
	const tick = 4 * time.Second
	sp.setUpPartitions(s, scenario.Forks, words, tick)
	s.Window.Measure = strict.Duration(time.Duration(len(words)) * tick / 2)
	if attack != nil && !sp.benign {
		often := scenario.Options{Set: map[string]string{"rate": "800"}}
		s.Adversaries = []scenario.Adversary{{Attack: attack.Name, Options: often, Nodes: replicaNodes([]int{attacker})}}
	}
}

// forkFilter applies a schedule of the kind scenario.Forks, which hides the votes and certificates for a block from
// some replicas. Retransmissions are hidden too, until the replica is sent a proposal that extends the block. Timeout
// votes are always delivered.
//
// Filtering ends with the first vote after the schedule's last view. Its total duration is at most Schedule.Tick
// multiplied by the number of views.
type forkFilter struct {
	viewPatterns [][]byte
	end          protocols.Time
	// blockVoteRounds holds the protocols.Round of every vote for a block. It also identifies the certificates for
	// blocks, because a certificate has the same Round as its votes.
	blockVoteRounds map[protocols.Round]bool
}

func newForkFilter(s scenario.Schedule) *forkFilter {
	words := bytes.Fields([]byte(s.Partitions))
	return &forkFilter{words, protocols.Time(len(words)) * protocols.Time(s.Tick), make(map[protocols.Round]bool)}
}

func (f *forkFilter) coversView(view uint64) bool {
	return view >= 1 && view <= uint64(len(f.viewPatterns))
}

func (f *forkFilter) mayReceive(to protocols.NodeID, view uint64, part byte) bool {
	return !f.coversView(view) || f.viewPatterns[view-1][to] == part || f.viewPatterns[view-1][to] == getsBoth
}

// shouldDeliver implements netsim.Config.Filter. It reports whether the schedule lets a message through.
func (f *forkFilter) shouldDeliver(t netsim.Transit) bool {
	if t.At >= f.end || !t.From.IsReplica() || !t.To.IsReplica() || t.Type.Round == nil {
		return true
	}
	round := t.Type.Round(t.Message)
	switch m := t.Message.(type) {
	case *blockchain.Proposal:
		passes := f.mayReceive(t.To, round.View, getsProposal)
		if parent := m.Block.Parent.View; passes && f.coversView(parent) {
			f.viewPatterns[parent-1][t.To] = getsBoth
		}
		return passes
	case *blockchain.Vote:
		if round.View > uint64(len(f.viewPatterns)) {
			f.end = t.At
		} else if !m.Ref.ID.IsZero() {
			f.blockVoteRounds[round] = true
		}
	}
	return !f.blockVoteRounds[round] || f.mayReceive(t.To, round.View, getsVotes)
}
