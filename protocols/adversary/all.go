// SPDX-License-Identifier: Apache-2.0

package adversary

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// All returns the generic attacks for a protocol, given its message table. They are in the same order as in the
// documentation. A nil table is sufficient for listing names, options and descriptions, but building an adversary then
// panics.
func All(table *protocols.MessageTable) []protocols.Attack {
	list := []struct {
		name, doc string
		options   []protocols.Option
		make      func(c *protocols.Config, o protocols.Options) func() attacker
	}{
		{"silent", "sends no messages", nil, newSilent},
		{"silent-to", "sends nothing to its victims", victimOptions(1), newSilentTo},
		{"selective", "sends each message to a subset of the replicas: f+1 unless reach is set", selectiveOptions(), newSelective},
		{
			"delay",
			"delays outgoing messages, for example until just before a timeout (holds at most 4,096; " +
				"further messages are sent immediately)",
			delayOptions(), newDelay,
		},
		{"bad-macs", "sends messages whose authenticators do not verify at its victims", victimOptions(1), newBadMACs},
		{"equivocate", "sends conflicting messages to different nodes", equivocateOptions(), newEquivocate},
		{
			"double-vote",
			"sends both the original and a mutated copy of each message to every receiver",
			[]protocols.Option{rateOption(1000, "messages attacked per 1,000"), classOption(2)},
			newDoubleVote,
		},
		{
			"mutate",
			"sends the same mutated message to every receiver",
			[]protocols.Option{rateOption(1000, "messages attacked per 1,000"), classOption(2)},
			newMutate,
		},
		{
			"wrong-replies",
			"sends wrong replies to clients; colluding replicas send the same wrong reply",
			[]protocols.Option{rateOption(1000, "replies attacked per 1,000")},
			newWrongReplies,
		},
		{
			"byzzfuzz",
			"injects c faults in the first r rounds; " +
				"each sends a small-scope mutation to a random set of receivers (based on ByzzFuzz, OOPSLA 2023)",
			byzzfuzzOptions(), newByzzFuzz,
		},
		{"stale", "resends its own earlier messages, in addition to or instead of new ones (keeps 64)", staleOptions(), newStale},
		{
			"replay",
			"replays messages received from other nodes, resealing sealed ones as its own (keeps 64)",
			[]protocols.Option{rateOption(200, "replays per 1,000 received messages")},
			newReplay,
		},
		{"flood", "floods all replicas with copies of recent messages (keeps 16)", floodOptions(), newFlood},
		{
			"twins",
			"runs two correct replicas with one identity, each connected to a subset of the other nodes; " +
				"the subsets are redrawn every period",
			twinsOptions(), newTwins,
		},
		{
			"questions",
			"follows the protocol, but keeps querying all replicas for old and recent decisions, batches and states, " +
				"using the queries in the message table (keeps 256 for each of 16 kinds)",
			questionOptions(), newQuestions,
		},
		{
			"forge",
			"sends requests that no client signed, defective or stale certificates, " +
				"messages of other replicas as its own, and messages with a changed field (keeps 8 of each type)",
			forgeOptions(), newForger,
		},
		{"alter", "alters or withholds some message types, as drawn from a plan, and follows the protocol in all others", alterOptions(), newAlter},
	}
	out := make([]protocols.Attack, len(list))
	for i := range list {
		a := list[i]
		out[i] = protocols.Attack{
			Name: a.name, Doc: a.doc, Options: append(a.options, windowOptions()...), Copies: endpointsByAttack[a.name],
			New: func(c *protocols.Config, o protocols.Options, peers protocols.Group) protocols.Adversary {
				if table == nil {
					panic("adversary: " + a.name + " needs the message table of the protocol; call All with it")
				}
				return &attackAdapter{
					cfg: c, table: table, colluders: peers,
					after: o.Duration("after"), until: o.Duration("until"),
					newAttacker: a.make(c, o), lanes: make(map[int]*lane),
				}
			},
		}
	}
	return out
}

// endpointsByAttack holds how many endpoints (copies of the node with the same identity) an attack needs. Attacks that
// need a single endpoint are omitted.
var endpointsByAttack = map[string]int{"twins": 2}

// maxDurationOption is the maximum value of a duration option, in nanoseconds.
const maxDurationOption = int64(time.Hour)
