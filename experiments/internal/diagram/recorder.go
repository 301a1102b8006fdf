// SPDX-License-Identifier: Apache-2.0

// Package diagram draws a part of a simulated run as an SVG message diagram. Pass a [Recorder] to the simulator as the
// trace sink of the whole run, then call [Recorder.SVG].
//
// Time runs to the right, each node has a horizontal line, and each copy of a message is an arrow from the step that
// sent it to the step that handled it. Long waits are cut out of the time axis. Parallel instances of one protocol,
// such as RBFT's, get a panel each. Everything is derived from trace records, so a protocol needs no drawing code of
// its own.
//
// The layout uses only integers, so a run gives the same bytes on every machine.
package diagram

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// Limits of a readable diagram.
const (
	maxArrows          = 400
	maxEventsAndFaults = 400
	maxNodes           = 32
	maxWidth           = 6000 // pixels
)

const (
	// maxRecordedEntries bounds each list and map of a Recorder, so that its memory does not grow with the run.
	maxRecordedEntries = 1 << 16
	// arrowsPerExcerpt is the number of messages in a window that this package chooses or suggests.
	arrowsPerExcerpt = 60
)

// Options select the part of a run that is drawn.
type Options struct {
	// Title is the accessible name of the image.
	Title string
	// From and To bound the time window. If To is 0, the window extends to the end of the run. A message must be sent and
	// received inside the window.
	From, To protocols.Time
	// Focus, if not empty, is a label that is drawn at the time FocusAt. The window is then narrowed to the messages
	// around that time.
	Focus   string
	FocusAt protocols.Time
	// Nodes lists the nodes to draw from top to bottom, named as in a scenario. An empty list selects all nodes that take
	// part.
	Nodes []string
	// Messages and Events list the names of the messages and events to draw. Hide lists the names of messages and events
	// to omit. If Messages is empty, all messages are drawn. If Events is empty, all events are drawn except those in
	// routineEvents.
	Messages, Events, Hide []string
}

// arrow is one copy of a message.
type arrow struct {
	messageType, path string
	from, to          protocols.NodeID
	sentAt, arrivedAt protocols.Time
	dropReason        string // empty if the receiver handled the message
	altered           bool   // a Byzantine sender changed or invented the message
}

// event is a labelled point on the line of a node.
type event struct {
	at          protocols.Time
	node        protocols.NodeID
	path, label string
}

// Recorder is a trace sink that collects the selected messages and events. It needs the records outside the window too,
// to validate names and to find the faults that began earlier.
type Recorder struct {
	options       Options
	selectedNodes []protocols.NodeID
	processes     []netsim.NodeInfo

	pathsByType map[string][]string // instance paths on which each message type was sent during the run
	eventNames  map[string]bool     // all event kinds, and the protocol-specific events of the run

	sends     map[uint64]arrow // by message ID; the receiver's fields are not set
	arrows    []arrow
	events    []event
	faults    faultLog
	truncated bool // a selected record was discarded because of maxRecordedEntries
}

// NewRecorder returns a Recorder, or an error if the options are invalid for any run.
func NewRecorder(o Options) (*Recorder, error) {
	if o.From < 0 || o.To != 0 && o.To <= o.From {
		return nil, fmt.Errorf("--from %v and --to %v are not a valid window; 0 <= from < to is required",
			time.Duration(o.From), time.Duration(o.To))
	}
	nodes, err := parseNodes(o.Nodes)
	if err != nil {
		return nil, fmt.Errorf("--nodes: %w", err)
	}
	o.To = cmp.Or(o.To, endOfTime)
	r := &Recorder{
		options: o, selectedNodes: nodes,
		pathsByType: map[string][]string{}, eventNames: map[string]bool{"none": true}, sends: map[uint64]arrow{},
	}
	for k := protocols.EventKind(1); k.String() != protocols.EventKind(0).String(); k++ {
		r.eventNames[k.String()] = true
	}
	return r, nil
}

// Introduce stores the processes of the run.
func (r *Recorder) Introduce(nodes []netsim.NodeInfo) { r.processes = nodes }

// Record collects a trace record if the options select it.
func (r *Recorder) Record(rec *netsim.Record) {
	switch rec.Kind {
	case netsim.RecordSend:
		r.recordSend(rec)
	case netsim.RecordMessage:
		r.recordArrival(rec, "")
	case netsim.RecordReject:
		r.recordArrival(rec, "rejected")
	case netsim.RecordDrop:
		r.recordArrival(rec, rec.Drop.String())
	case netsim.RecordEvent:
		r.recordEvent(rec)
	case netsim.RecordFault:
		if rec.At < r.options.To && r.hasCapacity(len(r.faults.changes)) {
			r.faults.record(rec.At, rec.Note)
		}
	case netsim.RecordStart:
		r.faults.endOutage(rec.Node, rec.At)
	}
}

func (r *Recorder) recordSend(rec *netsim.Record) {
	name, o := rec.Type.Name, &r.options
	if paths := r.pathsByType[name]; len(paths) < maxArrows && !slices.Contains(paths, rec.Path) {
		r.pathsByType[name] = append(paths, rec.Path)
	}
	wanted := (len(o.Messages) == 0 || slices.Contains(o.Messages, name)) && !slices.Contains(o.Hide, name)
	if wanted && r.isSelected(rec) && r.hasCapacity(len(r.sends)) {
		r.sends[rec.Message] = arrow{messageType: name, path: rec.Path, from: rec.Node, sentAt: rec.At, altered: rec.Altered}
	}
}

func (r *Recorder) recordArrival(rec *netsim.Record, dropReason string) {
	if a, ok := r.sends[rec.Message]; ok && a.from != rec.Node && r.isSelected(rec) && r.hasCapacity(len(r.arrows)) {
		a.to, a.arrivedAt, a.dropReason = rec.Node, max(rec.At, a.sentAt), dropReason
		r.arrows = append(r.arrows, a)
	}
}

func (r *Recorder) recordEvent(rec *netsim.Record) {
	name, o := eventName(rec.Event), &r.options
	if len(r.eventNames) < maxRecordedEntries {
		r.eventNames[name] = true
	}
	listedIn := func(names []string) bool {
		return slices.Contains(names, name) || slices.Contains(names, rec.Event.Kind.String())
	}
	wanted := (listedIn(o.Events) || len(o.Events) == 0 && !listedIn(routineEvents)) && !listedIn(o.Hide)
	if wanted && r.isSelected(rec) && r.hasCapacity(len(r.events)) {
		label := eventLabel(rec.Node, rec.Event)
		r.events = append(r.events, event{at: rec.At, node: rec.Node, path: rec.Path, label: label})
	}
}

// isSelected reports whether a record is inside the window and belongs to a selected node.
func (r *Recorder) isSelected(rec *netsim.Record) bool {
	return r.inWindow(rec.At) && (len(r.selectedNodes) == 0 || slices.Contains(r.selectedNodes, rec.Node))
}

func (r *Recorder) inWindow(at protocols.Time) bool { return r.options.From <= at && at < r.options.To }

// hasCapacity reports whether a collection of this length may grow. If not, it marks the recording as truncated.
func (r *Recorder) hasCapacity(length int) bool {
	r.truncated = r.truncated || length >= maxRecordedEntries
	return !r.truncated
}

// SVG returns the diagram. It returns an error if the options name a node, message or event that the run does not
// have, or if the selection is empty or too large to read.
func (r *Recorder) SVG() ([]byte, error) {
	if err := r.checkNames(); err != nil {
		return nil, err
	}
	slices.SortStableFunc(r.arrows, func(a, b arrow) int { return cmp.Compare(a.sentAt, b.sentAt) })
	slices.SortStableFunc(r.events, func(a, b event) int { return cmp.Compare(a.at, b.at) })
	if r.options.Focus != "" {
		r.narrowToFocus()
	}
	markers, earlierFaults := r.faults.markersInWindow(r.options.From, r.options.To)
	if r.options.Focus != "" {
		markers = append(markers, marker{r.options.FocusAt, r.options.Focus})
	}
	nodes := r.drawnNodes()
	switch marks := len(r.events) + len(markers); {
	case r.truncated:
		return nil, r.tooLargeError(fmt.Sprintf("more than %d messages or events", maxRecordedEntries), maxArrows)
	case len(r.arrows) > maxArrows:
		return nil, r.tooLargeError(fmt.Sprintf("%d messages", len(r.arrows)), maxArrows)
	case marks > maxEventsAndFaults:
		return nil, r.tooLargeError(fmt.Sprintf("%d events", marks), maxEventsAndFaults)
	case len(nodes) > maxNodes:
		return nil, r.tooLargeError(fmt.Sprintf("%d nodes", len(nodes)), maxNodes)
	case len(r.arrows)+len(r.events) == 0:
		return nil, fmt.Errorf("nothing to draw: no selected message is both sent and received in the window from %v; "+
			"widen --from and --to, or select more nodes or messages", time.Duration(r.options.From))
	}
	f := &figure{
		title: r.options.Title, panels: r.panels(nodes), axis: newAxis(r.arrows, r.events, markers),
		markers: markers, earlierFaults: earlierFaults, outages: r.faults.outages,
		isByzantine: func(id protocols.NodeID) bool { p := r.processOf(id); return p != nil && p.Byzantine },
	}
	if f.width() > maxWidth {
		return nil, r.tooLargeError(fmt.Sprintf("a width of %d pixels", f.width()), maxWidth)
	}
	return f.draw(), nil
}

// checkNames returns an error for the first name in the options that does not occur in the run.
func (r *Recorder) checkNames() error {
	for _, id := range r.selectedNodes {
		if r.processOf(id) == nil {
			return fmt.Errorf("--nodes: this run has no %s", longName(id))
		}
	}
	types, events := slices.Sorted(maps.Keys(r.pathsByType)), slices.Sorted(maps.Keys(r.eventNames))
	for _, list := range []struct {
		flag, noun   string
		names, known []string
	}{
		{"messages", "message", r.options.Messages, types},
		{"events", "event", r.options.Events, events},
		{"hide", "message or event", r.options.Hide, slices.Concat(types, events)},
	} {
		for _, name := range list.names {
			if !slices.Contains(list.known, name) {
				hint := protocols.Suggest(name, list.known)
				return fmt.Errorf("--%s: this run has no %s %q%s", list.flag, list.noun, name, hint)
			}
		}
	}
	return nil
}

// processOf returns the process that hosts a node, or nil if the run has no such node.
func (r *Recorder) processOf(id protocols.NodeID) *netsim.NodeInfo {
	for i, p := range r.processes {
		if p.ID <= id && int(id-p.ID) < max(p.Clients, 1) {
			return &r.processes[i]
		}
	}
	return nil
}

// narrowToFocus shrinks the window to about arrowsPerExcerpt messages, half of them sent before the focus.
func (r *Recorder) narrowToFocus() {
	o := &r.options
	i, _ := slices.BinarySearchFunc(r.arrows, o.FocusAt, func(a arrow, at protocols.Time) int {
		return cmp.Compare(a.sentAt, at)
	})
	if first := i - arrowsPerExcerpt/2; first > 0 {
		o.From = r.arrows[first].sentAt
	}
	if last := i + arrowsPerExcerpt/2; last < len(r.arrows) {
		o.To = r.arrows[last].arrivedAt + 1
	}
	r.arrows = slices.DeleteFunc(r.arrows, func(a arrow) bool { return !r.inWindow(a.sentAt) || !r.inWindow(a.arrivedAt) })
	r.events = slices.DeleteFunc(r.events, func(e event) bool { return !r.inWindow(e.at) })
}

// tooLargeError returns the error for a selection that exceeds a limit. The error suggests a smaller window, and lists
// the selected message types.
func (r *Recorder) tooLargeError(size string, limit int) error {
	window := "--from and --to"
	if len(r.arrows) > arrowsPerExcerpt && r.options.Focus == "" {
		end := time.Duration(r.arrows[arrowsPerExcerpt].arrivedAt).Truncate(time.Microsecond) + time.Microsecond
		window += fmt.Sprintf(" (try --to %v)", end)
	}
	types := map[string]bool{}
	for _, a := range r.arrows {
		types[a.messageType] = true
	}
	return fmt.Errorf("too much to draw: %s, and the limit is %d; select less with %s, --nodes, --messages, --events "+
		"or --hide, or write an .html file\nselected message types: %s",
		size, limit, window, cmp.Or(strings.Join(slices.Sorted(maps.Keys(types)), ", "), "none"))
}

// drawnNodes returns the nodes from top to bottom. By default these are the nodes with a message or an event, clients
// first. If any replica is among them, the idle replicas are added too, up to maxNodes nodes in total.
func (r *Recorder) drawnNodes() []protocols.NodeID {
	if len(r.selectedNodes) > 0 {
		return r.selectedNodes
	}
	nodes := participants(r.arrows, r.events)
	if slices.ContainsFunc(slices.Sorted(maps.Keys(nodes)), protocols.NodeID.IsReplica) {
		for _, p := range r.processes {
			if p.ID.IsReplica() && len(nodes) < maxNodes {
				nodes[p.ID] = true
			}
		}
	}
	rank := func(id protocols.NodeID) int {
		if id.IsClient() || id == scenario.SourceID {
			return 0
		}
		return 1
	}
	return slices.SortedFunc(maps.Keys(nodes), func(a, b protocols.NodeID) int {
		return cmp.Or(rank(a)-rank(b), cmp.Compare(a, b))
	})
}

// participants returns the set of nodes that the arrows and events touch.
func participants(arrows []arrow, events []event) map[protocols.NodeID]bool {
	nodes := map[protocols.NodeID]bool{}
	for _, a := range arrows {
		nodes[a.from], nodes[a.to] = true, true
	}
	for _, e := range events {
		nodes[e.node] = true
	}
	return nodes
}

// instancePaths returns the paths of parallel instances: sibling paths on which the same message type was sent.
func (r *Recorder) instancePaths() map[string]bool {
	instances := map[string]bool{}
	for _, paths := range r.pathsByType {
		for i, a := range paths {
			for _, b := range paths[:i] {
				if a != "" && b != "" && path.Dir(a) == path.Dir(b) {
					instances[a], instances[b] = true, true
				}
			}
		}
	}
	return instances
}

// panels distributes the messages and events over a main panel and one panel for each parallel instance.
func (r *Recorder) panels(nodes []protocols.NodeID) []*panel {
	instances, byInstance := r.instancePaths(), map[string]*panel{}
	panelOf := func(instance string) *panel {
		if !instances[instance] {
			instance = ""
		}
		if byInstance[instance] == nil {
			byInstance[instance] = &panel{instance: instance}
		}
		return byInstance[instance]
	}
	for _, a := range r.arrows {
		p := panelOf(a.path)
		p.arrows = append(p.arrows, a)
	}
	for _, e := range r.events {
		p := panelOf(e.path)
		p.events = append(p.events, e)
	}
	var panels []*panel
	for _, instance := range slices.Sorted(maps.Keys(byInstance)) {
		p := byInstance[instance]
		active := participants(p.arrows, p.events)
		for _, id := range nodes {
			if instance == "" || id.IsReplica() || active[id] {
				p.nodes = append(p.nodes, id)
			}
		}
		panels = append(panels, p)
	}
	return panels
}
