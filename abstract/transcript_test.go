// SPDX-License-Identifier: Apache-2.0

package abstract_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/chain"
	"github.com/edgebft/edgebft/abstract/zlight"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// TestTranscripts runs the scenarios in testdata and compares their messages with the recorded transcripts; -rewrite
// updates them. Every message takes 1 ms. Each line shows the time, sender, receivers and message, and indented lines
// are events. The inner protocol's messages are omitted.
//
// "c0" is a client and "c0/1" its first request. "i" is an instance, "p" the length of a history, and "h" its digest,
// numbered by first appearance. "+" marks an attached proof.
//
//	run protocol=aliph clients=2 ops=1 [crash=(3)] [silent=(0)] [late=(c0,2,3)] [option=value ...]
//
// late delays messages from the first listed node to the others by 0.5 ms. silent drops a replica's messages to other
// replicas. switching=1 selects adaptive switching.
func TestTranscripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		if !strings.HasSuffix(path, ".txt") { // transcripts have no extension
			datadriven.RunTest(t, path, transcript)
		}
	})
}

func nodeName(id protocols.NodeID) string {
	if id.IsClient() {
		return fmt.Sprintf("c%d", id-c0)
	}
	return fmt.Sprint(id)
}

type transcriber struct {
	strings.Builder
	histories map[protocols.Digest]int
	// head, body and to buffer the current line, so that a multicast is printed once with all its receivers.
	head, body string
	to         []string
}

func (x *transcriber) flush() {
	if len(x.to) > 0 {
		fmt.Fprintf(x, "%s>%s %s\n", x.head, strings.Join(x.to, ","), x.body)
	}
	x.to = nil
}

func (x *transcriber) historyLabel(d protocols.Digest) string {
	if _, ok := x.histories[d]; !ok {
		x.histories[d] = len(x.histories)
	}
	return fmt.Sprintf("h%d", x.histories[d])
}

func proofSuffix(proof []abstract.Abort) string {
	if len(proof) == 0 {
		return ""
	}
	return "+"
}

func (x *transcriber) describe(m protocols.WireMessage) string {
	request := func(r *protocols.Request) string { return fmt.Sprintf(" %s/%d", nodeName(r.Client), r.Timestamp) }
	switch m := m.(type) {
	case *abstract.Req:
		return fmt.Sprintf("REQ%s i%d%s", proofSuffix(m.Init), m.Instance, request(&m.Request))
	case *abstract.Resp:
		return fmt.Sprintf("RESP i%d p%d %s", m.Instance, m.Position, x.historyLabel(m.History))
	case *abstract.Panic:
		return fmt.Sprintf("PANIC%s i%d", proofSuffix(m.Init), m.Instance)
	case *abstract.Abort:
		s := fmt.Sprintf("ABORT i%d %s:", m.Instance, abstract.ReasonName(m.Reason))
		for _, e := range m.History.Entries {
			s += fmt.Sprintf(" %s/%d", nodeName(e.Client), e.Timestamp)
		}
		return s
	case *chain.Chain:
		s := fmt.Sprintf("CHAIN%s i%d p%d %s", proofSuffix(m.Init), m.Instance, m.Position, x.historyLabel(m.History))
		for i := range m.Items {
			s += request(&m.Items[i].Request.Request)
		}
		return s
	case *chain.Resp:
		return fmt.Sprintf("RESP i%d p%d %s", m.Instance, m.Position, x.historyLabel(m.History))
	case *abstract.Here:
		return fmt.Sprintf("HERE%s i%d", proofSuffix(m.Init), m.Instance)
	case *probe.Probe:
		return "PROBE"
	case *probe.Busy:
		return map[bool]string{false: "BUSY", true: "BUSY stalled"}[m.Stalled]
	case *zlight.Order:
		s := fmt.Sprintf("ORDER%s i%d p%d", proofSuffix(m.Init), m.Instance, m.Position)
		for i := range m.Requests {
			s += request(&m.Requests[i].Request)
		}
		return s
	}
	return strings.ToUpper(strings.TrimPrefix(fmt.Sprintf("%T", m), "*abstract."))
}

func (x *transcriber) tap(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
	if env.Path() != "" {
		return m
	}
	head, body := fmt.Sprintf("%v %s", time.Duration(env.Now()), nodeName(env.Self())), x.describe(m)
	if head != x.head || body != x.body {
		x.flush()
	}
	x.head, x.body, x.to = head, body, append(x.to, nodeName(to))
	return m
}

// Observe implements protocols.Observer.
func (x *transcriber) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	what := ""
	switch {
	case ev.Path != "" || at == 0:
	case ev.Kind == protocols.EventProtocol:
		what = fmt.Sprintf("i%d p%d %s", ev.View, ev.Index, ev.Note)
	case ev.Kind == protocols.EventAccepted:
		what = fmt.Sprintf("i%d p%d committed", ev.View, ev.Index)
	}
	if what != "" {
		x.flush()
		fmt.Fprintf(x, "  %v %s %s\n", time.Duration(at), nodeName(node), what)
	}
}

// Finish implements protocols.Observer.
func (x *transcriber) Finish(protocols.Time) []protocols.Violation { return nil }

func transcript(t *testing.T, d *datadriven.TestData) string {
	x := &transcriber{histories: map[protocols.Digest]int{{}: 0}}
	s := setup{Taps: adversaries{}, Options: map[string]int64{}, Config: func(c *netsim.Config) { c.Observers = append(c.Observers, x) }}
	id := func(v string) protocols.NodeID {
		i, err := strconv.Atoi(strings.TrimPrefix(v, "c"))
		require.NoError(t, err, d.Pos)
		if strings.HasPrefix(v, "c") {
			i += int(c0)
		}
		return protocols.NodeID(i)
	}
	ids := func(values []string) (out nodes) {
		for _, v := range values {
			out = append(out, id(v))
		}
		return out
	}
	for i := range protocols.NodeID(4) {
		s.Taps[i], s.Taps[c0+i] = hook(x.tap), hook(x.tap)
	}
	var plan []netsim.Fault
	for _, a := range d.CmdArgs {
		switch a.Key {
		case "protocol":
			s.Entry = map[string]func() protocols.Entry{"aliph": aliph, "azyzzyva": azyzzyva, "chain-backup": chainBackup}[a.Vals[0]]()
		case "clients":
			s.Clients = int(id(a.Vals[0]))
		case "ops":
			s.PerClient = int(id(a.Vals[0]))
		case "crash":
			plan = append(plan, netsim.Fault{Kind: netsim.FaultCrash, Nodes: ids(a.Vals)})
		case "silent":
			for _, who := range ids(a.Vals) {
				s.Taps[who] = hook(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
					if x.tap(env, to, m); to.IsReplica() && env.Path() == "" {
						return nil
					}
					return m
				})
			}
		case "late":
			who := ids(a.Vals)
			plan = append(plan, delayLinks(hop/2, who[:1], who[1:]))
		default:
			s.Options[a.Key] = int64(id(a.Vals[0]))
		}
	}
	own := s.Config
	s.Config = func(c *netsim.Config) { own(c); faults(plan...)(c) }
	w := newTestCluster(t, s)
	w.finish(t, time.Minute)
	x.flush()
	return x.String()
}
