// SPDX-License-Identifier: Apache-2.0

package export

import (
	"io"
	"strconv"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// MaxShiVizNodes bounds the processes in a ShiViz log, because a diagram of more than a few dozen is unreadable. The
// records of further processes are omitted.
const MaxShiVizNodes = 64

// ShiVizPattern is the regular expression by which ShiViz finds hosts, clocks and events.
const ShiVizPattern = `(?<host>\S*) (?<clock>{.*})\n(?<event>.*)`

// ShiViz writes a file that the ShiViz web page loads without configuration. Its first line is ShiVizPattern. The
// second line, the delimiter between executions, is empty because there is only one execution. Each record then takes
// two lines: the process (a "host" in ShiViz) with its vector clock, and a description with the virtual time. Sends,
// handled messages, events and timers advance the clock.
func ShiViz(w io.Writer, o Options) Exporter {
	return newExporter(w, o, &shiviz{hostByProcess: map[int]int{}, sendClocks: newInFlightTable[[]uint32]()})
}

type shiviz struct {
	processes
	hostByProcess map[int]int // index into hostNames and clocks
	hostNames     []string
	clocks        [][]uint32 // vector clock of each host
	sendClocks    *inFlightTable[[]uint32]
}

func (s *shiviz) begin(o *cappedWriter) { o.buf = append(o.buf, ShiVizPattern+"\n\n"...) }

// end reports the number of omitted records, as an event of an extra host named "trace".
func (s *shiviz) end(o *cappedWriter) {
	if o.omittedRecords > 0 {
		o.buf = append(o.buf, "trace {\"trace\":1}\ncapped: "...)
		o.buf = strconv.AppendInt(o.buf, o.omittedRecords, 10)
		o.buf = append(o.buf, " records omitted\n"...)
	}
}

// hostIndex returns the host index of a record's process, assigning one if necessary. It returns -1 for a new process
// if there are already MaxShiVizNodes hosts.
func (s *shiviz) hostIndex(r *netsim.Record) int {
	if h, ok := s.hostByProcess[r.Process]; ok {
		return h
	}
	if len(s.hostNames) >= MaxShiVizNodes {
		return -1
	}
	h := len(s.hostNames)
	s.hostByProcess[r.Process] = h
	s.hostNames = append(s.hostNames, s.processName(r))
	s.clocks = append(s.clocks, make([]uint32, MaxShiVizNodes))
	return h
}

func (s *shiviz) record(o *cappedWriter, r *netsim.Record) {
	b := o.buf
	verb := ""
	switch r.Kind {
	case netsim.RecordMessage, netsim.RecordReject:
		verb = "receive "
		if r.Kind == netsim.RecordReject {
			verb = "reject "
		}
	case netsim.RecordSend:
		verb = "send "
	case netsim.RecordEvent, netsim.RecordTimer, netsim.RecordStart, netsim.RecordLoad:
	case netsim.RecordDrop:
		s.sendClocks.take(r.Message)
		return
	default:
		return // local steps do not affect the causal order between nodes
	}
	h := s.hostIndex(r)
	if h < 0 || o.full() {
		o.omittedRecords++
		return
	}
	clock := s.clocks[h]
	if r.Kind == netsim.RecordMessage || r.Kind == netsim.RecordReject {
		if from, ok := s.sendClocks.take(r.Message); ok {
			for i, v := range from {
				clock[i] = max(clock[i], v)
			}
		}
	}
	clock[h]++
	if r.Kind == netsim.RecordSend {
		s.sendClocks.put(r.Message, r.Copies, append([]uint32(nil), clock[:len(s.hostNames)]...))
	}
	b = append(b, s.hostNames[h]...)
	b = append(b, " {"...)
	first := true
	for i, v := range clock[:len(s.hostNames)] {
		if v == 0 {
			continue
		}
		if !first {
			b = append(b, ", "...)
		}
		first = false
		b = appendString(b, s.hostNames[i])
		b = append(b, ':')
		b = strconv.AppendUint(b, uint64(v), 10)
	}
	b = append(b, "}\n"...)
	b = append(b, verb...)
	b = append(b, firstLine(recordName(r))...)
	switch {
	case r.Kind == netsim.RecordSend && r.Copies > 1:
		b = append(b, " to "...)
		b = strconv.AppendInt(b, int64(r.Copies), 10)
		b = append(b, " nodes"...)
	case r.Kind == netsim.RecordSend && r.Peer != protocols.Nobody:
		b = append(append(b, " to "...), nodeName(r.Peer)...)
	case verb != "" && r.Peer != protocols.Nobody:
		b = append(append(b, " from "...), nodeName(r.Peer)...)
	}
	if ev := r.Event; ev != nil {
		for _, f := range []struct {
			key string
			v   uint64
		}{{" view ", ev.View}, {" seq ", ev.Seq}, {" index ", ev.Index}} {
			if f.v != 0 {
				b = strconv.AppendUint(append(b, f.key...), f.v, 10)
			}
		}
		if ev.Note != "" {
			b = append(append(b, ": "...), firstLine(ev.Note)...)
		}
	}
	if s.hasSeveralClients(r) {
		b = append(append(b, " of "...), nodeName(r.Node)...)
	}
	b = append(b, " at "...)
	b = appendMicros(b, int64(r.At))
	o.buf = append(b, " us\n"...)
}

// firstLine returns s up to its first line break.
func firstLine(s string) string {
	for i := 0; i < len(s); i++ {
		if s[i] == '\n' || s[i] == '\r' {
			return s[:i]
		}
	}
	return s
}
