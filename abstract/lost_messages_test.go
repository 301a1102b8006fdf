// SPDX-License-Identifier: Apache-2.0

package abstract_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract/chain"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

// In these tests, each client is a device that sends a single request. Replicas normally notice a lost request when
// another client is served twice in the meantime. That never happens here, so they must detect the loss by other means.

// dropUntil drops the selected messages until a time.
func dropUntil(until time.Duration, lost func(to protocols.NodeID, m protocols.WireMessage) bool) hook {
	return func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if time.Duration(env.Now()) < until && lost(to, m) {
			return nil
		}
		return m
	}
}

// linkDown drops all messages to a node until a time.
func linkDown(until time.Duration, peer protocols.NodeID) hook {
	return dropUntil(until, func(to protocols.NodeID, _ protocols.WireMessage) bool { return to == peer })
}

// runOneShotClients runs devices for 5 s, and requires that each gets its reply within 4 s.
func runOneShotClients(t *testing.T, e protocols.Entry, taps adversaries) *testCluster {
	w := newTestCluster(t, setup{Entry: e, Plan: oneShotClientPlans(250, 20*time.Millisecond), Taps: taps})
	w.finish(t, time.Minute)
	require.Less(t, w.maxLatency(-1), 4*time.Second)
	return w
}

// The tail's first reply is lost, as happens if a client sends a request before it has connected to the tail. Chain
// repeats the reply without a switch.
func TestAdaptiveChainRepeatsALostReply(t *testing.T) {
	w := runOneShotClients(t, chainBackup(), adversaries{3: linkDown(100*time.Millisecond, c0)})
	require.EqualValues(t, 1, w.replica(0).Number())
}

// Three replicas execute the first request in Quorum, so it is in Chain's init history. Its client misses the switch.
func TestAdaptiveClientFollowsItsRequestToTheNextInstance(t *testing.T) {
	for _, replyLost := range []time.Duration{0, 300 * time.Millisecond} {
		w := runOneShotClients(t, aliph(), adversaries{
			c0: linkDown(30*time.Millisecond, 3),
			3: dropUntil(replyLost, func(to protocols.NodeID, m protocols.WireMessage) bool {
				_, reply := m.(*chain.Resp)
				return to == c0 && reply
			}),
		})
		require.EqualValues(t, 2, w.replica(0).Number())
	}
}

func TestAdaptiveColdStartWithOneLinkDown(t *testing.T) {
	testenv.Campaign(t)
	all := nodes{0, 1, 2, 3, c0}
	for _, e := range []protocols.Entry{chainBackup(), quorumBackup(), aliph(), azyzzyva()} {
		for _, until := range []time.Duration{30 * time.Millisecond, time.Second} {
			for _, from := range all {
				for _, to := range protocols.Group(all).Without(from) {
					t.Run(fmt.Sprintf("%s/%v/%d to %d", e.Name, until, from, to), func(t *testing.T) {
						runOneShotClients(t, e, adversaries{from: linkDown(until, to)})
					})
				}
			}
		}
	}
}
