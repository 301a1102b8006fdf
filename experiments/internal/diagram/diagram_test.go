// SPDX-License-Identifier: Apache-2.0

package diagram

import (
	"encoding/xml"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

const (
	ms     = protocols.Time(1e6)
	client = protocols.FirstClient
)

// fakeRun feeds a Recorder with the records of a run with three replicas and 100 clients. Replica 2 is Byzantine.
type fakeRun struct {
	*Recorder
	t             *testing.T
	lastMessageID uint64
}

func newFakeRun(t *testing.T, o Options) *fakeRun {
	r, err := NewRecorder(o)
	require.NoError(t, err)
	r.Introduce([]netsim.NodeInfo{{ID: 0}, {ID: 1}, {ID: 2, Byzantine: true}, {ID: client, Clients: 100}})
	return &fakeRun{Recorder: r, t: t}
}

// send records a message that takes 1 ms. A name of the form TYPE@PATH sets the instance path.
func (r *fakeRun) send(at protocols.Time, from, to protocols.NodeID, name string) {
	name, path, _ := strings.Cut(name, "@")
	r.lastMessageID++
	rec := netsim.Record{
		Kind: netsim.RecordSend, At: at, Node: from, Type: &protocols.MessageType{Name: name}, Path: path,
		Message: r.lastMessageID, Altered: from == 2,
	}
	r.Record(&rec)
	rec.Kind, rec.At, rec.Node = netsim.RecordMessage, at+ms, to
	r.Record(&rec)
}

func (r *fakeRun) emit(at protocols.Time, node protocols.NodeID, kind protocols.EventKind, note string) {
	r.Record(&netsim.Record{Kind: netsim.RecordEvent, At: at, Node: node, Event: &protocols.Event{Kind: kind, Note: note}})
}

func (r *fakeRun) recordFault(at protocols.Time, prefix string, f netsim.Fault) {
	r.Record(&netsim.Record{Kind: netsim.RecordFault, At: at, Note: prefix + f.String()})
}

// recordRequest records one request of client 0, which takes 3 ms.
func (r *fakeRun) recordRequest(at protocols.Time) *fakeRun {
	r.emit(at, client, protocols.EventInvoked, "")
	r.send(at, client, 0, "REQUEST")
	r.send(at+ms, 0, 1, "ORDER")
	r.emit(at+2*ms, 1, protocols.EventProtocol, "locks: slot 1")
	r.send(at+2*ms, 1, client, "REPLY")
	r.emit(at+3*ms, client, protocols.EventAccepted, "")
	return r
}

type parsedSVG struct {
	Width  int      `xml:"width,attr"`
	Title  string   `xml:"title"`
	Texts  []string `xml:"text"`
	Source string   `xml:",innerxml"`
}

func (r *fakeRun) draw() (doc parsedSVG) {
	r.t.Helper()
	svg, err := r.SVG()
	require.NoError(r.t, err)
	require.NoError(r.t, xml.Unmarshal(svg, &doc))
	return doc
}

func (r *fakeRun) requireError(want string) {
	r.t.Helper()
	_, err := r.SVG()
	require.ErrorContains(r.t, err, want)
}

func TestOptionsSelectContents(t *testing.T) {
	all := []string{"REQUEST", "ORDER", "REPLY", "invoked", "locks: slot 1", "accepts", "replica 2"}
	for _, c := range []struct {
		options Options
		want    string
	}{
		{Options{}, "REQUEST, ORDER, REPLY, locks: slot 1, accepts, replica 2"},
		{Options{From: 1, To: 3 * ms}, "ORDER, locks: slot 1, replica 2"},
		{Options{Nodes: []string{"0", "c0"}}, "REQUEST, accepts"},
		{Options{Messages: []string{"REPLY"}, Events: []string{"none"}}, "REPLY, replica 2"},
		{Options{Events: []string{"invoked", "protocol"}}, "REQUEST, ORDER, REPLY, invoked, locks: slot 1, replica 2"},
		{Options{Hide: []string{"ORDER", "locks"}}, "REQUEST, REPLY, accepts, replica 2"},
	} {
		doc := newFakeRun(t, c.options).recordRequest(0).draw()
		var got []string
		for _, text := range all {
			if strings.Contains(doc.Source, ">"+text+"<") {
				got = append(got, text)
			}
		}
		require.Equal(t, c.want, strings.Join(got, ", "), "%+v", c.options)
	}
}

func TestInvalidSelectionsAreRejected(t *testing.T) {
	for want, o := range map[string]Options{
		`"primary" is not a valid node`: {Nodes: []string{"primary"}},
		`"-1" is not a valid node`:      {Nodes: []string{"-1"}},
		"the limit is 32":               {Nodes: []string{"m0-1000000000"}},
		"not a valid window":            {From: 2, To: 1},
	} {
		_, err := NewRecorder(o)
		require.ErrorContains(t, err, want)
	}
	for want, o := range map[string]Options{
		"this run has no client c100": {Nodes: []string{"c99", "c100"}},
		`did you mean "REPLY"?`:       {Messages: []string{"reply"}},
		`did you mean "accepted"?`:    {Events: []string{"accepts"}},
		`did you mean "locks"?`:       {Hide: []string{"lock"}},
		"nothing to draw":             {From: 9 * ms},
	} {
		newFakeRun(t, o).recordRequest(0).requireError(want)
	}
}

func TestOversizedSelectionsAreRejected(t *testing.T) {
	for _, c := range []struct {
		want   string
		count  protocols.Time
		record func(r *fakeRun, i protocols.Time)
	}{
		{"401 messages", maxArrows + 1, func(r *fakeRun, i protocols.Time) { r.send(i, 0, 1, "A") }},
		{"401 events", maxEventsAndFaults + 1, func(r *fakeRun, i protocols.Time) { r.emit(i, 0, protocols.EventAccepted, "") }},
		{"33 nodes", maxNodes, func(r *fakeRun, i protocols.Time) { r.send(i, client+protocols.NodeID(i), 0, "A") }},
		{"a width", 200, func(r *fakeRun, i protocols.Time) { r.send(i*ms, 0, 1, "A") }},
		{"more than", maxRecordedEntries + 9, func(r *fakeRun, i protocols.Time) { r.send(i, 0, 1, "A") }},
	} {
		r := newFakeRun(t, Options{})
		for i := range c.count {
			c.record(r, i)
		}
		r.requireError("too much to draw: " + c.want)
		require.LessOrEqual(t, len(r.sends), maxRecordedEntries)
	}
}

func TestFocusNarrowsTheWindow(t *testing.T) {
	r := newFakeRun(t, Options{Focus: "violation", FocusAt: 450 * ms})
	for i := range protocols.Time(300) {
		r.recordRequest(3 * i * ms)
	}
	doc := r.draw()
	require.Subset(t, doc.Texts, []string{"violation", "420", "480"})
	require.Equal(t, arrowsPerExcerpt+1, strings.Count(doc.Source, "marker-end"))
}

func TestLongWaitIsCutFromTheAxis(t *testing.T) {
	short := newFakeRun(t, Options{}).recordRequest(0).recordRequest(103 * ms).draw()
	long := newFakeRun(t, Options{}).recordRequest(0).recordRequest(50_003 * ms).draw()
	require.Contains(t, short.Texts, "+100ms")
	require.Contains(t, long.Texts, "+50s")
	require.Equal(t, short.Width, long.Width)
}

func TestOnlyParallelInstancesGetPanels(t *testing.T) {
	r := newFakeRun(t, Options{})
	for _, name := range []string{"VOTE@i0", "VOTE@i1", "PROBE", "PROBE@inner", "PROBE@inner/o"} {
		r.send(0, 0, 1, name)
	}
	doc := r.draw()
	require.Subset(t, doc.Texts, []string{"instance i0", "instance i1"})
	require.NotContains(t, doc.Source, "inner")
}

func TestCoincidingArrowOfAnotherTypeIsCurved(t *testing.T) {
	r := newFakeRun(t, Options{})
	for _, name := range []string{"A", "B", "A"} {
		r.send(0, 0, 1, name)
	}
	require.Equal(t, 1, strings.Count(r.draw().Source, "Q"), "quadratic curves")
}

func TestFaultsAreDrawn(t *testing.T) {
	r := newFakeRun(t, Options{From: 5 * ms})
	crash := netsim.Fault{Kind: netsim.FaultCrash, Nodes: []protocols.NodeID{0, 1}}
	pause := netsim.Fault{Kind: netsim.FaultPause, Nodes: []protocols.NodeID{2}}
	r.recordFault(ms, "begins: ", crash)
	r.recordFault(ms, "begins: ", pause)
	r.recordFault(2*ms, "ends: ", pause)
	r.send(5*ms, 2, client, "VOTE")
	r.Record(&netsim.Record{Kind: netsim.RecordDrop, At: 5 * ms, Node: 1, Message: r.lastMessageID, Drop: netsim.DropDown})
	r.recordFault(7*ms, "ends: ", crash)
	r.Record(&netsim.Record{Kind: netsim.RecordStart, At: 7 * ms, Node: 1})
	require.Equal(t, []outage{{0, ms, endOfTime}, {1, ms, 7 * ms}}, r.faults.outages)
	require.Subset(t, r.draw().Texts, []string{
		"crashed", "Byzantine", "end of crash of [0 1]", "faults from the start: crash of [0 1]",
		"message dropped (down)", "message altered by a Byzantine node",
	})
}

func TestCrowdedEventsAreAllLabelled(t *testing.T) {
	r := newFakeRun(t, Options{})
	for i := range protocols.Time(40) {
		r.emit(i*ms/20, 0, protocols.EventProtocol, fmt.Sprintf("event-%02d", i))
	}
	require.Equal(t, 40, strings.Count(r.draw().Source, "event-"))
}

func TestTextIsEscaped(t *testing.T) {
	const markup = `</text><a b="&%d">`
	r := newFakeRun(t, Options{Title: markup + "\x00\xff"})
	r.send(0, 0, 1, markup)
	r.emit(ms, 1, protocols.EventProtocol, "!"+markup)
	doc := r.draw()
	require.Contains(t, doc.Title, markup)
	require.Subset(t, doc.Texts, []string{markup, "!" + markup})
}

func TestNodeNamesRoundTrip(t *testing.T) {
	for _, name := range []string{"3", "c2", "g1", "g0.0", "g1.7", "a0", "m7", "source", "registrar"} {
		require.Equal(t, name, shortName(nodeIDs(name)[0]))
	}
}
