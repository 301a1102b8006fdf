// SPDX-License-Identifier: Apache-2.0

package export

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"sort"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
)

var update = flag.Bool("update", false, "rewrite the golden files")

var voteType = &protocols.MessageType{Name: "VOTE"}

// recordSampleTrace records a short trace in the simulator's order. Replica 0 starts and sends a vote to two replicas;
// one copy is received and handled, and the other is lost. Then a client's message is rejected.
func recordSampleTrace(s netsim.TraceSink) {
	send := netsim.Record{Kind: netsim.RecordSend, At: 1000, End: 1000, Ready: 1000, Step: 1, Node: 0, Peer: protocols.Nobody, Type: voteType, Path: "a", Size: 99, Message: 0xabc, Copies: 2}
	s.Record(&send)
	ev := protocols.Event{Kind: protocols.EventCommitted, View: 1, Seq: 7, Digest: protocols.Digest{0xde, 0xad}, Note: "first \"line\"\nsecond"}
	s.Record(&netsim.Record{Kind: netsim.RecordEvent, At: 1000, End: 1000, Ready: 1000, Step: 1, Node: 0, Peer: protocols.Nobody, Event: &ev})
	ev = protocols.Event{} // the simulator reuses its event, so exporters must copy it
	s.Record(&netsim.Record{Kind: netsim.RecordStart, At: 1000, End: 1500, Ready: 1000, Step: 1, Node: 0, Peer: protocols.Nobody, Key: 1, Waiting: 3, Sending: 1700})
	s.Record(&netsim.Record{Kind: netsim.RecordFault, At: 1600, End: 1600, Ready: 1600, Process: -1, Node: protocols.Nobody, Peer: protocols.Nobody, Note: "partition"})
	s.Record(&netsim.Record{Kind: netsim.RecordReceive, At: 1850, End: 1990, Ready: 1800, Process: 1, Node: 1, Peer: 0, Type: voteType, Path: "a", Size: 99, Key: 2, Message: 0xabc, Content: 0x10})
	s.Record(&netsim.Record{Kind: netsim.RecordMessage, At: 2000, End: 2100, Ready: 1990, Step: 2, Process: 1, Node: 1, Lane: 2, Peer: 0, Type: voteType, Path: "a", Size: 99, Key: 2, Message: 0xabc, Content: 0x10})
	s.Record(&netsim.Record{Kind: netsim.RecordDrop, At: 2200, End: 2200, Ready: 2200, Process: 2, Node: 2, Peer: 0, Type: voteType, Path: "a", Size: 99, Message: 0xabc, Drop: netsim.DropLoss})
	s.Record(&netsim.Record{Kind: netsim.RecordTimer, At: 3001, End: 3001, Ready: 3001, Step: 3, Process: 1, Node: 1, Peer: protocols.Nobody, Key: 3})
	s.Record(&netsim.Record{Kind: netsim.RecordReject, At: 4000, End: 4000, Ready: 4000, Step: 4, Process: 1, Node: 1, Peer: protocols.FirstClient + 5, Type: voteType, Size: 12, Key: 4, Message: 0xdef})
}

var formats = map[string]func(io.Writer, Options) Exporter{"story.jsonl": JSONLines, "story.json": Perfetto, "story.shiviz": ShiViz}

func TestFormatsMatchGoldenFiles(t *testing.T) {
	for name, format := range formats {
		t.Run(name, func(t *testing.T) {
			var b bytes.Buffer
			e := format(&b, Options{Title: "a \"story\""})
			recordSampleTrace(e)
			require.NoError(t, e.Close())
			require.NoError(t, e.Close())
			require.Zero(t, e.Omitted())
			path := filepath.Join("testdata", name)
			if *update {
				require.NoError(t, os.WriteFile(path, b.Bytes(), 0o644))
			}
			want, err := os.ReadFile(path)
			require.NoError(t, err)
			require.Equal(t, string(want), b.String())
		})
	}
}

// decodeJSONLines decodes a JSON Lines trace.
func decodeJSONLines(t *testing.T, r io.Reader) (out []map[string]any) {
	s := bufio.NewScanner(r)
	for s.Scan() {
		var m map[string]any
		require.NoError(t, json.Unmarshal(s.Bytes(), &m), s.Text())
		out = append(out, m)
	}
	return out
}

// chromeEvent is an event of a Chrome trace.
type chromeEvent struct {
	Ph, Name, ID string
	Ts, Dur      float64
	Pid, Tid     int64
	Args         struct {
		Name   string
		Copies int
	}
}

// microsToNanos converts a Chrome trace timestamp to nanoseconds.
func microsToNanos(us float64) int64 { return int64(math.Round(us * 1000)) }

// checkTracks validates a Chrome trace and returns the number of flows that pass through a reception. Slices of a lane
// may overlap only by nesting, and slices of a NIC not at all. Each flow must connect two slices through at most one
// reception. Each "receiving" counter must end at 0.
func checkTracks(t *testing.T, events []chromeEvent) (receptions int) {
	t.Helper()
	type track struct{ pid, tid int64 }
	type span struct{ from, to int64 }
	tracks, flows, copies := map[track][]span{}, map[string][]chromeEvent{}, map[int64]int{}
	for _, e := range events {
		at := track{e.Pid, e.Tid}
		switch e.Ph {
		case "X":
			tracks[at] = append(tracks[at], span{microsToNanos(e.Ts), microsToNanos(e.Ts) + microsToNanos(e.Dur)})
		case "s", "t", "f":
			flows[e.ID] = append(flows[e.ID], e)
		case "C":
			if e.Name == "receiving" {
				require.GreaterOrEqual(t, e.Args.Copies, 0)
				copies[e.Pid] = e.Args.Copies
			}
		}
	}
	for at, spans := range tracks {
		sort.Slice(spans, func(i, j int) bool {
			return spans[i].from < spans[j].from || spans[i].from == spans[j].from && spans[i].to > spans[j].to
		})
		var open []span
		for _, s := range spans {
			for len(open) > 0 && open[len(open)-1].to <= s.from {
				open = open[:len(open)-1]
			}
			if len(open) > 0 {
				require.Less(t, at.tid, int64(nicThread), "overlapping NIC slices: %v during %v", s, open)
				require.LessOrEqual(t, s.to, open[len(open)-1].to, "track %v: %v overlaps %v", at, s, open)
			}
			open = append(open, s)
		}
	}
	within := func(e chromeEvent) bool {
		for _, s := range tracks[track{e.Pid, e.Tid}] {
			if s.from <= microsToNanos(e.Ts) && microsToNanos(e.Ts) < s.to || s.from == microsToNanos(e.Ts) {
				return true
			}
		}
		return false
	}
	for id, f := range flows {
		require.True(t, len(f) == 2 || len(f) == 3, "arrow %s has %d ends", id, len(f))
		require.Equal(t, "s", f[0].Ph)
		require.Equal(t, "f", f[len(f)-1].Ph)
		for i, e := range f {
			require.True(t, within(e), "arrow %s touches no slice at %v", id, e)
			require.Equal(t, f[0].Name, e.Name)
			require.Equal(t, len(f) == 3 && i == 1, e.Ph == "t")
			require.Equal(t, e.Ph == "t", e.Tid == receiveThread)
			if i > 0 {
				require.LessOrEqual(t, f[i-1].Ts, e.Ts)
			}
		}
		receptions += len(f) - 2
		if len(f) == 3 {
			require.Equal(t, f[1].Pid, f[2].Pid, "the receiving process handles the copy")
		}
	}
	for pid, n := range copies {
		require.Zero(t, n, "process %d", pid)
	}
	return receptions
}

func decodeChromeTrace(t *testing.T, data []byte) (events []chromeEvent, omitted string) {
	var doc struct {
		TraceEvents []chromeEvent
		OtherData   struct {
			Omitted string `json:"omitted_records"`
		}
	}
	require.NoError(t, json.Unmarshal(data, &doc))
	return doc.TraceEvents, doc.OtherData.Omitted
}

// pinger multicasts a REPLY to its peers for each message that it receives, until the shared send budget is used up.
type pinger struct {
	env            protocols.Env
	peers          protocols.Group
	remainingSends *int
}

func (p *pinger) Start(env protocols.Env, _ protocols.Boot) {
	p.env = env
	if env.Self() == 0 {
		env.SetTimer(time.Millisecond, 1, 0)
	}
}

func (p *pinger) Timeout(protocols.Timer) { p.env.Multicast(p.peers, &protocols.Reply{Timestamp: 1}) }

func (p *pinger) Receive(_ *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	p.env.Emit(protocols.Event{Kind: protocols.EventExecuted, Index: m.(*protocols.Reply).Timestamp})
	if *p.remainingSends > 0 {
		*p.remainingSends--
		p.env.Multicast(p.peers, &protocols.Reply{Timestamp: m.(*protocols.Reply).Timestamp + 1})
	}
}

// simulate runs pingers in the simulator.
func simulate(t *testing.T, sink netsim.TraceSink) {
	topo, err := topology.Load("lan")
	require.NoError(t, err)
	sim, err := netsim.New(netsim.Config{Seed: 3, Topology: topo, Table: protocols.NewMessageTable([]protocols.MessageType{protocols.ReplyType()}), Sink: sink})
	require.NoError(t, err)
	left := 50
	for i := range protocols.NodeID(4) {
		host, err := sim.AddHost(netsim.HostSpec{})
		require.NoError(t, err)
		_, err = sim.AddNode(netsim.NodeSpec{ID: i, Host: host, New: func() []protocols.Node {
			return []protocols.Node{&pinger{peers: protocols.Replicas(4), remainingSends: &left}}
		}})
		require.NoError(t, err)
	}
	require.NoError(t, sim.Run(protocols.Time(time.Second)))
}

// The trace of a simulated run is well formed and in causal order in every format.
func TestSimulatedRunIsExportedInCausalOrder(t *testing.T) {
	var jsonl, perfetto, shiviz bytes.Buffer
	a, b, c := JSONLines(&jsonl, Options{}), Perfetto(&perfetto, Options{}), ShiViz(&shiviz, Options{})
	simulate(t, Tee(a, b, c))
	for _, e := range []Exporter{a, b, c} {
		require.NoError(t, e.Close())
		require.Zero(t, e.Omitted())
	}

	sentAt, received := map[string]float64{}, 0
	for _, l := range decodeJSONLines(t, &jsonl) {
		switch l["kind"] {
		case "send":
			sentAt[l["msg"].(string)] = l["t"].(float64)
		case "message":
			at, ok := sentAt[l["msg"].(string)]
			require.True(t, ok, "received before sent: %v", l)
			require.Less(t, at, l["t"].(float64))
			received++
		}
	}
	require.Equal(t, 51*3, received)

	events, omitted := decodeChromeTrace(t, perfetto.Bytes())
	require.Equal(t, "0", omitted)
	count, open := map[string]int{}, map[string]chromeEvent{}
	for _, e := range events {
		count[e.Ph]++
		switch e.Ph {
		case "s":
			open[e.ID] = e
		case "f":
			s, ok := open[e.ID]
			require.True(t, ok)
			require.Less(t, s.Ts, e.Ts)
			require.NotEqual(t, s.Pid, e.Pid)
		case "X":
			require.Positive(t, e.Dur)
		}
	}
	require.Equal(t, received, checkTracks(t, events), "every message has a reception slice")
	require.Equal(t, received, count["s"])
	require.Equal(t, received, count["f"])
	require.Equal(t, received, count["i"], "one executed event per message")

	// ShiViz: each event increments its host's clock entry by one, and no entry exceeds the number of events that the
	// entry's host has logged so far.
	done := map[string]float64{}
	text := strings.Split(strings.TrimSpace(shiviz.String()), "\n")[2:]
	require.Zero(t, len(text)%2)
	for i := 0; i < len(text); i += 2 {
		host, rest, _ := strings.Cut(text[i], " ")
		var clock map[string]float64
		require.NoError(t, json.Unmarshal([]byte(rest), &clock))
		done[host]++
		require.Equal(t, done[host], clock[host])
		for other, v := range clock {
			require.LessOrEqual(t, v, done[other])
		}
	}
	require.Len(t, done, 4)
}

// ShiViz reads the first line of a file as the regular expression for the log, and the second as the delimiter between
// executions. Parsed that way, every record must yield an event with a vector clock.
func TestShiVizFileMatchesItsOwnPattern(t *testing.T) {
	var file bytes.Buffer
	e := ShiViz(&file, Options{})
	simulate(t, e)
	require.NoError(t, e.Close())
	lines := strings.SplitN(file.String(), "\n", 3)
	require.Empty(t, lines[1])
	parser, err := regexp.Compile("(?m)^" + lines[0] + "$") // ShiViz adds these anchors
	require.NoError(t, err)
	events := parser.FindAllStringSubmatch(strings.TrimSpace(lines[2]), -1)
	require.Len(t, events, (strings.Count(lines[2], "\n")+1)/2, "each event takes two lines")
	for _, m := range events {
		var clock map[string]int
		require.NoError(t, json.Unmarshal([]byte(m[parser.SubexpIndex("clock")]), &clock))
		require.Positive(t, clock[m[parser.SubexpIndex("host")]])
		require.NotEmpty(t, m[parser.SubexpIndex("event")])
	}
}

// oneWayClient sends one message per operation, and completes the operation without waiting for a reply.
type oneWayClient struct{ pinger }

func (c *oneWayClient) Invoke(id uint64, _ []byte) {
	c.env.Send(0, &protocols.Reply{Timestamp: id})
	c.env.Emit(protocols.Event{Kind: protocols.EventInvoked, Timestamp: id})
	c.env.Complete(protocols.Completion{ID: id})
}
func (c *oneWayClient) Timeout(protocols.Timer) {}
func (c *oneWayClient) Receive(*protocols.Envelope, protocols.Message, protocols.Verdicts) {
}

// openLoopLoad invokes an operation on every client once per millisecond.
type openLoopLoad struct {
	env     protocols.LoadEnv
	clients int
	lastID  uint64
}

func (l *openLoopLoad) Start(env protocols.LoadEnv, clients int) {
	l.env, l.clients = env, clients
	env.WakeAt(protocols.Time(time.Millisecond))
}

func (l *openLoopLoad) Wake(now protocols.Time) {
	for i := range l.clients {
		l.lastID++
		l.env.Invoke(i, l.lastID, nil)
	}
	if l.lastID < 30 {
		l.env.WakeAt(now.Add(time.Millisecond))
	}
}
func (l *openLoopLoad) Completed(int, protocols.Completion) {}

// Clients that share a process appear as one process in the trace. The sends of a step follow the record of that step,
// whichever client made them.
func TestClientsOfOneProcessShareATrack(t *testing.T) {
	var jsonl, perfetto, shiviz bytes.Buffer
	a, b, c := JSONLines(&jsonl, Options{}), Perfetto(&perfetto, Options{}), ShiViz(&shiviz, Options{})
	topo, err := topology.Load("lan")
	require.NoError(t, err)
	costs, err := profile.Load("server")
	require.NoError(t, err)
	sim, err := netsim.New(netsim.Config{Seed: 3, Topology: topo, Profile: costs, Table: protocols.NewMessageTable([]protocols.MessageType{protocols.ReplyType()}), Sink: Tee(a, b, c)})
	require.NoError(t, err)
	slow := *costs
	slow.ScalePermille = 100_000
	host, err := sim.AddHost(netsim.HostSpec{Cores: 1, Profile: &slow, Link: &topology.Link{Down: 5e6}}) // slow enough for its inbox and downlink to queue
	require.NoError(t, err)
	left := 0
	_, err = sim.AddNode(netsim.NodeSpec{ID: 0, Host: host, Lanes: []string{"everything"}, New: func() []protocols.Node { return []protocols.Node{&pinger{remainingSends: &left}} }})
	require.NoError(t, err)
	host, err = sim.AddHost(netsim.HostSpec{Cores: 1, Link: &topology.Link{Up: 2e7}}) // slow enough for its uplink to queue
	require.NoError(t, err)
	require.NoError(t, sim.AddClients(netsim.ClientsSpec{Host: host, First: protocols.FirstClient, Count: 3, Load: &openLoopLoad{}, New: func(protocols.NodeID) protocols.Client { return &oneWayClient{} }}))
	require.NoError(t, sim.Run(protocols.Time(time.Second)))
	for _, e := range []Exporter{a, b, c} {
		require.NoError(t, e.Close())
	}

	loads, sends := 0, 0
	for _, l := range decodeJSONLines(t, &jsonl) {
		switch l["kind"] {
		case "load":
			loads++
		case "send":
			require.Equal(t, sends/3, loads-1, "a load step precedes its sends")
			sends++
		}
	}
	require.Equal(t, 30, sends)

	events, _ := decodeChromeTrace(t, perfetto.Bytes())
	names, counters, arrows, sending, receiving, maxCopies := map[string]bool{}, map[string]int{}, 0, 0.0, 0.0, 0
	for _, e := range events {
		switch e.Ph {
		case "M":
			names[e.Args.Name] = true
		case "C":
			counters[e.Name]++
			maxCopies = max(maxCopies, e.Args.Copies)
		case "X":
			switch e.Tid {
			case nicThread:
				require.Equal(t, "load", e.Name)
				sending += e.Dur
			case receiveThread:
				require.Equal(t, "REPLY", e.Name)
				receiving += e.Dur
			}
		case "s", "f":
			arrows++
			found := false
			for _, x := range events {
				found = found || x.Ph == "X" && x.Pid == e.Pid && x.Tid == e.Tid && x.Ts <= e.Ts && e.Ts <= x.Ts+x.Dur
			}
			require.True(t, found, "an arrow without a slice: %+v", e)
		}
	}
	require.Equal(t, 60, arrows)
	require.Equal(t, map[string]bool{"replica-0": true, "everything": true, "client-0-to-2": true, "lane0": true, "NIC": true, "receive": true}, names)
	require.Equal(t, 30, checkTracks(t, events))
	require.Len(t, counters, 2)
	require.Positive(t, counters["inbox of everything"])
	require.Equal(t, 60, counters["receiving"], "one increment and one decrement per copy")
	require.Greater(t, maxCopies, 1, "copies wait for the link")
	st := sim.Stats()
	wire := st.Node(protocols.FirstClient).Sent[protocols.ClassClient].Wire
	require.InEpsilon(t, float64(wire)*8/20, sending, 0.05, "20 Mbit/s, in microseconds")
	require.InEpsilon(t, float64(wire)*8/5, receiving, 0.001, "5 Mbit/s")
	require.Contains(t, shiviz.String(), "client-0-to-2 {")
	require.Contains(t, shiviz.String(), "send REPLY to replica-0 of client-1 at ")
	require.NotContains(t, shiviz.String(), "client-1 {")
}

func TestRecordsBeyondLimitAreOmittedAndCounted(t *testing.T) {
	for name, format := range formats {
		t.Run(name, func(t *testing.T) {
			var b bytes.Buffer
			e := format(&b, Options{Limit: 3000})
			for range 20 {
				recordSampleTrace(e)
			}
			require.NoError(t, e.Close())
			require.Positive(t, e.Omitted())
			require.Less(t, b.Len(), 3400)
			switch name {
			case "story.jsonl":
				all := decodeJSONLines(t, &b)
				last := all[len(all)-1]
				require.Equal(t, map[string]any{"end": true, "records": float64(len(all) - 2), "omitted": float64(180 - (len(all) - 2))}, last)
			case "story.json":
				events, omitted := decodeChromeTrace(t, b.Bytes())
				require.NotEmpty(t, events)
				require.NotEqual(t, "0", omitted)
			default:
				require.Contains(t, b.String(), "trace {\"trace\":1}\ncapped: ")
			}
		})
	}
}

func TestShiVizNodesAreBounded(t *testing.T) {
	var b bytes.Buffer
	e := ShiViz(&b, Options{})
	for i := range protocols.NodeID(MaxShiVizNodes + 10) {
		e.Record(&netsim.Record{Kind: netsim.RecordTimer, Process: int(i), Node: i})
	}
	require.NoError(t, e.Close())
	require.Equal(t, int64(10), e.Omitted())
}

func TestInFlightTableIsBounded(t *testing.T) {
	f := newInFlightTable[int]()
	for i := range 5 * maxInFlight {
		f.put(uint64(i+1), 1, i)
	}
	require.LessOrEqual(t, len(f.messages), 2*maxInFlight)
	require.LessOrEqual(t, len(f.insertionOrder), 2*maxInFlight)
	v, ok := f.take(5 * maxInFlight)
	require.True(t, ok)
	require.Equal(t, 5*maxInFlight-1, v)
	_, ok = f.take(5 * maxInFlight)
	require.False(t, ok)
	_, ok = f.take(1)
	require.False(t, ok)
}

func TestCreateCompressesAndRejectsInvalidPaths(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "t.jsonl.zst")
	f, err := Create(path, Options{})
	require.NoError(t, err)
	recordSampleTrace(f)
	require.NoError(t, f.Close())
	file, err := os.Open(path)
	require.NoError(t, err)
	defer file.Close()
	z, err := zstd.NewReader(file)
	require.NoError(t, err)
	defer z.Close()
	require.Len(t, decodeJSONLines(t, z), 9+2)

	_, err = Create(path, Options{})
	require.ErrorIs(t, err, os.ErrExist)
	_, err = Create(filepath.Join(dir, "t.csv"), Options{})
	require.ErrorContains(t, err, "must end in .html, .jsonl, .json (Perfetto) or .shiviz")
	_, err = Create(filepath.Join(dir, "missing", "t.json"), Options{})
	require.ErrorIs(t, err, os.ErrNotExist)
}

// fullDisk is a writer that always fails.
type fullDisk struct{}

var errFull = errors.New("disk is full")

func (fullDisk) Write([]byte) (int, error) { return 0, errFull }

func TestCloseReturnsWriteError(t *testing.T) {
	for _, format := range formats {
		e := format(fullDisk{}, Options{})
		for range 2000 {
			recordSampleTrace(e)
		}
		require.ErrorIs(t, e.Close(), errFull)
	}
}

func BenchmarkExport(b *testing.B) {
	for name, format := range formats {
		b.Run(name, func(b *testing.B) {
			e := format(io.Discard, Options{Limit: 1 << 60})
			r := rand.New(rand.NewPCG(1, 1))
			rec := netsim.Record{Kind: netsim.RecordMessage, Type: voteType, Size: 99, Path: "a"}
			b.ReportAllocs()
			for b.Loop() {
				rec.At += 100
				rec.End, rec.Ready = rec.At+50, rec.At
				rec.Key, rec.Node = r.Uint64(), protocols.NodeID(r.IntN(4))
				e.Record(&rec)
			}
		})
	}
}
