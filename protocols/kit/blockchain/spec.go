// SPDX-License-Identifier: Apache-2.0

package blockchain

import (
	"errors"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit"
)

// Spec describes a protocol. Name, Votes and Rules are required.
type Spec struct {
	// Name is used on the command line, Doc is a one-line description, and Paper is the source.
	Name, Doc, Paper string
	// Replicas returns the smallest cluster that tolerates f faults. The default is 3f+1.
	Replicas func(f int) int
	// Votes declares up to eight kinds of vote, indexed by Kind. Kind 0 is the vote for a proposal.
	Votes []VoteSpec
	// Rules lists the protocol's rules. They run in this order after every event. Whenever a rule has had an effect, they
	// run again from the first rule.
	Rules []Rule
	// Chained must be set if a block is committed only through its descendants, as in Streamlet. Leaders then propose
	// empty blocks without delay until all requests are committed. Otherwise each empty block waits for a quarter of
	// round_timeout, which shows as high latency at light load.
	Chained bool
	// Options are added to the options of package kit. A [Rule] reads them through [Chain.Config].
	Options []protocols.Option
}

// Rule is one "upon" clause of a protocol: it queries the Chain and acts if its condition holds. Repeating an action
// has no effect. A rule must keep no state, because all replicas share it and only the Chain survives a restart.
type Rule func(c *Chain)

// Kind is a kind of vote: an index into Spec.Votes.
type Kind uint8

const maxKinds = 8

// Tag returns the message tag of the votes of this kind.
func (k Kind) Tag() protocols.Tag { return tagFirstVote + protocols.Tag(k) }

// VoteSpec describes a kind of vote. Only Name is required.
type VoteSpec struct {
	// Name is the paper's name of the message, such as "NOTARIZE".
	Name string
	// Timeout marks a vote to abandon a view. Such a vote is cast for Ref{View: v}, and a certificate of such votes
	// counts as a view change.
	Timeout bool
	// Threshold returns the number of votes in a certificate. The default is protocols.Quorum. Recovery from a lost
	// disk is safe only with at least 2f+1.
	Threshold func(n, f int) int
	// Max returns the number of votes at which [Chain.Count] stops counting; further votes are not verified. Set it if
	// a rule needs a second, higher threshold. The default is Threshold.
	Max func(n, f int) int
	// Excludes lists the kinds that a correct replica never casts in the same view as a vote of this kind. The protocol's
	// rules must ensure this exclusion; the simulator checks it.
	Excludes []Kind
	// Evidence declares the messages that must precede a *Vote of this kind, for the simulator to check. If those
	// messages are votes of kind 0, require one vote fewer than the threshold, because the leader sends its vote as a
	// *Proposal.
	Evidence *protocols.Evidence
}

func (v *VoteSpec) thresholds(n, f int) (threshold, limit int) {
	threshold = protocols.Quorum(n, f)
	if v.Threshold != nil {
		threshold = v.Threshold(n, f)
	}
	if v.Max != nil {
		return threshold, v.Max(n, f)
	}
	return threshold, threshold
}

// Entry returns the registry entry of the protocol. The caller may then append to its Attacks and set its other fields,
// such as Observers and Throughput. If the Spec is invalid, registration fails with the reason.
func (s Spec) Entry() protocols.Entry {
	leaders := kit.LeadersOption("reputation does not wait for a leader that has been silent since it missed a view")
	entry := kit.Spec{
		Name: s.Name, Doc: s.Doc, Paper: s.Paper, Replicas: s.Replicas, Quorum: s.quorum,
		TimeoutDoc: "twice the assumed bound on the message delay; doubles while views time out without a commit",
		Options:    append([]protocols.Option{leaders}, s.Options...),
		Messages:   s.messageTypes(),
		New:        func(r *kit.Replica) kit.Protocol { return engine{newChain(&s, r)} },
	}.Entry()
	if err := s.validate(); err != nil {
		entry.Messages = func() *protocols.MessageTable { panic(err) } // registration turns the panic into an error
	}
	entry.Attacks = s.attacks(entry.Messages)
	return entry
}

// quorum returns a quorum size that is at least every vote threshold. It is also large enough that a quorum shares a
// correct replica with every certificate, which recovery from a lost disk relies on.
func (s *Spec) quorum(n, f int) int {
	quorum := protocols.Quorum(n, f)
	for i := range s.Votes {
		threshold, limit := s.Votes[i].thresholds(n, f)
		quorum = max(quorum, limit, n+f+1-threshold)
	}
	return min(quorum, n-f)
}

func (s *Spec) validate() error {
	switch {
	case len(s.Votes) == 0 || len(s.Votes) > maxKinds:
		return fmt.Errorf("Spec.Votes has %d kinds of vote; declare 1 to %d", len(s.Votes), maxKinds)
	case s.Votes[0].Timeout:
		return errors.New("Spec.Votes[0] is a timeout vote; declare the vote for a proposal first")
	case len(s.Rules) == 0 || slices.ContainsFunc(s.Rules, func(r Rule) bool { return r == nil }):
		return errors.New("Spec.Rules is empty or contains nil; list the functions that implement the protocol")
	}
	for i, v := range s.Votes {
		if v.Name == "" {
			return fmt.Errorf("Spec.Votes[%d] has no Name", i)
		}
		if slices.ContainsFunc(v.Excludes, func(k Kind) bool { return int(k) == i || int(k) >= len(s.Votes) }) {
			return fmt.Errorf("%s excludes kinds %v; list only other kinds below %d", v.Name, v.Excludes, len(s.Votes))
		}
		if v.Evidence != nil && v.Evidence.States == nil {
			return fmt.Errorf("the Evidence of %s has no States function", v.Name)
		}
	}
	return nil
}
