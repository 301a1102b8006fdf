// SPDX-License-Identifier: Apache-2.0

// Package scripted runs one lane (event loop) of a node without a network. The caller invokes the node's handlers and
// reads what they sent, logged and emitted. Tests use the package to show that a node rejects a crafted message:
//
//	h := scripted.NewHost(ring.Keys(1), table, 4)
//	node.Start(h.Env(""), protocols.Boot{})
//	h.Deliver(node, 0, "", forged)
//	require.Empty(t, scripted.Sent[*Vote](h))
package scripted

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// Host records the outputs of one lane (event loop) of a node. The caller may read and reset the exported fields
// between handlers.
type Host struct {
	Now         protocols.Time
	Lane        int
	Sends       []Send
	Posts       []Post
	Timers      []Timer // pending, the earliest first
	Events      []protocols.Event
	Completions []protocols.Completion
	Records     []protocols.Record // the log, without the records that compaction has removed

	keys                auth.Keys
	table               *protocols.MessageTable
	n                   int
	random              *rand.Rand
	lastTimerID         protocols.TimerID
	unsyncedRecordCount int // records at the end of the log that a crash may lose
}

// Send is one call of Env.Send or Env.Multicast.
type Send struct {
	To      protocols.Group
	Path    string
	Message protocols.WireMessage
}

// Post is one call of Env.Post, or the answer to Env.Check.
type Post struct {
	Lane    int
	Path    string
	Message protocols.Message
}

// Timer is a pending timer.
type Timer struct {
	protocols.Timer
	At protocols.Time
}

// NewHost returns a host for the node that owns the given keys. n is the number of replicas in the cluster.
func NewHost(keys auth.Keys, table *protocols.MessageTable, n int) *Host {
	return &Host{keys: keys, table: table, n: n, random: rand.New(rand.NewPCG(1, uint64(keys.Self())))}
}

// Env returns the Env of the instance at path.
func (h *Host) Env(path string) protocols.Env { return &env{h, path, auth.New(h.keys, path, nil)} }

// Admit verifies the MACs and signatures inside a message as a real host does, and returns the arguments for
// Node.Receive.
func (h *Host) Admit(from protocols.NodeID, path string, m protocols.WireMessage) (*protocols.Envelope, protocols.Verdicts) {
	e := &protocols.Envelope{From: from, To: h.keys.Self(), Path: path, Type: h.table.Lookup(m.Tag()), Size: m.Msgsize()}
	var v protocols.Verdicts
	if e.Type.Parts == nil {
		return e, v
	}
	a := auth.New(h.keys, "", nil)
	for i, p := range e.Type.Parts(nil, a, e, m) {
		if p.Kind == protocols.PartUnknown {
			return e, protocols.Unchecked()
		}
		if !a.VerifyPart(&p, int(e.To), h.n) {
			v = v.Fail(i)
		}
	}
	return e, v
}

// Deliver admits a message and passes it to the node.
func (h *Host) Deliver(node protocols.Node, from protocols.NodeID, path string, m protocols.WireMessage) {
	e, v := h.Admit(from, path, m)
	node.Receive(e, m, v)
}

// Advance moves the clock forward and fires the timers that become due.
func (h *Host) Advance(node protocols.Node, d time.Duration) {
	end := h.Now.Add(d)
	for len(h.Timers) > 0 && h.Timers[0].At <= end {
		t := h.Timers[0]
		h.Timers, h.Now = h.Timers[1:], max(h.Now, t.At)
		node.Timeout(t.Timer)
	}
	h.Now = end
}

// Crash discards all outputs except the durable records, and returns the Boot value with which to restart the node.
func (h *Host) Crash() protocols.Boot {
	h.Records, h.unsyncedRecordCount = h.Records[:len(h.Records)-h.unsyncedRecordCount], 0
	h.Sends, h.Posts, h.Timers, h.Events, h.Completions = nil, nil, nil, nil, nil
	return protocols.Boot{Kind: protocols.Recovered, Incarnation: 1, Records: slices.Clone(h.Records)}
}

// Sent returns the sent messages of one type.
func Sent[M protocols.WireMessage](h *Host) []M {
	var out []M
	for _, s := range h.Sends {
		if m, ok := s.Message.(M); ok {
			out = append(out, m)
		}
	}
	return out
}

type env struct {
	h    *Host
	path string
	auth *auth.Auth
}

func (e *env) Self() protocols.NodeID { return e.h.keys.Self() }
func (e *env) Lane() int              { return e.h.Lane }
func (e *env) Path() string           { return e.path }
func (e *env) Now() protocols.Time    { return e.h.Now }
func (e *env) Clock() protocols.Time  { return e.h.Now }
func (e *env) Rand() *rand.Rand       { return e.h.random }
func (e *env) Auth() protocols.Auth   { return e.auth }

func (e *env) Sub(label string) protocols.Env {
	return e.h.Env(strings.TrimPrefix(e.path+"/"+label, "/"))
}

func (e *env) Send(to protocols.NodeID, m protocols.WireMessage) {
	e.h.Sends = append(e.h.Sends, Send{protocols.Group{to}, e.path, m})
}

func (e *env) Multicast(to protocols.Group, m protocols.WireMessage) {
	if to = to.Without(e.Self()); len(to) > 0 {
		e.h.Sends = append(e.h.Sends, Send{to, e.path, m})
	}
}

func (e *env) Post(lane int, m protocols.Message) {
	e.h.Posts = append(e.h.Posts, Post{lane, e.path, m})
}

func (e *env) Check(id uint64, checks []protocols.SigCheck) {
	answer := &protocols.Checked{ID: id}
	for i, c := range checks {
		if !e.auth.VerifyApp(c) {
			answer.Bad = append(answer.Bad, i)
		}
	}
	e.Post(e.h.Lane, answer)
}

func (e *env) SetTimer(d time.Duration, kind uint32, arg uint64) protocols.TimerID {
	h := e.h
	h.lastTimerID++
	t := Timer{protocols.Timer{ID: h.lastTimerID, Path: e.path, Kind: kind, Arg: arg}, h.Now.Add(max(d, 1))}
	i := len(h.Timers)
	for i > 0 && h.Timers[i-1].At > t.At {
		i--
	}
	h.Timers = slices.Insert(h.Timers, i, t)
	return t.ID
}

func (e *env) CancelTimer(id protocols.TimerID) {
	e.h.Timers = slices.DeleteFunc(e.h.Timers, func(t Timer) bool { return t.ID == id })
}

// LogLazily stores a decoded copy, because the node may change the record afterwards.
func (e *env) LogLazily(m protocols.WireMessage) {
	body, err := m.MarshalMsg(nil)
	if err == nil {
		m, err = protocols.DecodeMessage(e.h.table.Lookup(m.Tag()), body)
	}
	if err != nil {
		panic(err)
	}
	e.h.Records = append(e.h.Records, protocols.Record{Path: e.path, Message: m})
	e.h.unsyncedRecordCount++
}

func (e *env) Log(m protocols.WireMessage) {
	e.LogLazily(m)
	e.h.unsyncedRecordCount = 0
}

func (e *env) Compact(m protocols.WireMessage) {
	e.h.Records = slices.DeleteFunc(e.h.Records, func(r protocols.Record) bool { return r.Path == e.path })
	e.Log(m)
}

func (e *env) Emit(ev protocols.Event) {
	ev.Path = e.path
	e.h.Events = append(e.h.Events, ev)
}

func (e *env) Complete(c protocols.Completion) { e.h.Completions = append(e.h.Completions, c) }
