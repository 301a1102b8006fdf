// SPDX-License-Identifier: Apache-2.0

package zoo

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// recordingEnv is an Env that implements the optional host interfaces and records the calls to it.
type recordingEnv struct {
	protocols.Env
	calls *[]string
}

func (h recordingEnv) recordCall(s string) { *h.calls = append(*h.calls, s) }

func (h recordingEnv) Auth() protocols.Auth                             { h.recordCall("auth"); return nil }
func (h recordingEnv) Send(protocols.NodeID, protocols.WireMessage)     { h.recordCall("send") }
func (h recordingEnv) Multicast(protocols.Group, protocols.WireMessage) { h.recordCall("multicast") }
func (h recordingEnv) Log(protocols.WireMessage)                        { h.recordCall("log") }
func (h recordingEnv) LogLazily(protocols.WireMessage)                  { h.recordCall("lazily") }
func (h recordingEnv) Compact(protocols.WireMessage)                    { h.recordCall("compact") }
func (h recordingEnv) Emit(protocols.Event)                             { h.recordCall("emit") }
func (h recordingEnv) Sub(string) protocols.Env                         { return h }
func (h recordingEnv) NewState() protocols.State                        { h.recordCall("state"); return nil }

func (h recordingEnv) Points() *protocols.Points {
	return protocols.NewPoints(func(*protocols.Point) bool { return true })
}

func (h recordingEnv) MulticastBad(protocols.Group, protocols.WireMessage, func(protocols.NodeID) bool) {
	h.recordCall("bad")
}

// envCallingNode is a test node that calls the methods of Env as a nested protocol instance would.
type envCallingNode struct {
	calls *[]string
	env   protocols.Env
	boot  protocols.Boot
}

func (s *envCallingNode) Start(env protocols.Env, boot protocols.Boot) {
	s.env, s.boot = env.Sub("x"), boot
}

func (s *envCallingNode) Receive(_ *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	*s.calls = append(*s.calls, "receive")
	r := m.(*protocols.Request)
	s.env.Auth()
	s.env.Send(1, r)
	s.env.Multicast(protocols.Replicas(4), r)
	s.env.Log(r)
	s.env.LogLazily(r)
	s.env.Compact(r)
	s.env.Emit(protocols.Event{})
	protocols.NewState(s.env)
	s.env.(protocols.Tamper).MulticastBad(nil, r, nil)
}

func (s *envCallingNode) Timeout(protocols.Timer) { *s.calls = append(*s.calls, "timeout") }

func (s *envCallingNode) Invoke(uint64, []byte) { *s.calls = append(*s.calls, "invoke") }

func (s *envCallingNode) Bounds(dst []protocols.Bound) []protocols.Bound {
	return append(dst, protocols.Bound{Max: 7})
}

var allCalls = []string{"receive", "auth", "send", "multicast", "log", "lazily", "compact", "emit", "state", "bad"}

// With an empty rule, a node behaves as it does without the decorator, and all its calls reach the host.
func TestEmptyRuleForwardsAllCalls(t *testing.T) {
	var did []string
	s := &envCallingNode{calls: &did}
	n := Replica(Rule{}, s)[0]
	n.Start(recordingEnv{calls: &did}, protocols.Boot{Incarnation: 3})
	require.EqualValues(t, 3, s.boot.Incarnation)
	n.Receive(nil, new(protocols.Request), protocols.Verdicts{})
	require.Equal(t, allCalls, did)
	require.True(t, protocols.PointsOf(s.env).Hit(new(protocols.Point)))
	require.Equal(t, []protocols.Bound{{Max: 7}}, n.(protocols.Bounded).Bounds(nil))
	c := Client(Rule{}, s)
	c.Invoke(1, nil)
	c.Timeout(protocols.Timer{})
	require.Equal(t, append(allCalls, "invoke", "timeout"), did)
}

// Each hook of a Rule must intercept the corresponding calls of the node, including those of nested protocol instances.
func TestRules(t *testing.T) {
	var did []string
	note := func(s string) { did = append(did, "rule: "+s) }
	s := &envCallingNode{calls: &did}
	n := Replica(Rule{
		Start: func(_ protocols.Env, b protocols.Boot) protocols.Boot { b.Incarnation++; return b },
		Receive: func(_ *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
			note("receive")
			next(m)
		},
		After: func() { note("after") },
		Auth:  func(a protocols.Auth) protocols.Auth { note("auth"); return a },
		Send: func(_ protocols.Env, to protocols.Group, m protocols.WireMessage) protocols.WireMessage {
			if len(to) == 1 {
				return nil
			}
			return m
		},
		Log:  func(protocols.Env, protocols.WireMessage) protocols.WireMessage { return nil },
		Emit: func(protocols.Env, *protocols.Event) { note("emit") },
	}, s)[0]
	n.Start(recordingEnv{calls: &did}, protocols.Boot{})
	require.EqualValues(t, 1, s.boot.Incarnation)
	n.Receive(nil, new(protocols.Request), protocols.Verdicts{})
	require.Equal(t, []string{"rule: after", "rule: receive", "receive", "auth", "rule: auth", "multicast", "rule: emit", "emit", "state", "bad", "rule: after"}, did)
}
