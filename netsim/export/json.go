// SPDX-License-Identifier: Apache-2.0

package export

import (
	"encoding/hex"
	"encoding/json"
	"io"
	"strconv"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// JSONLines writes edgebft's own trace format: a header line, a line that lists the processes, one line per record, and
// a trailer line. Keys that are zero or do not apply are omitted.
//
//	{"format":"edgebft-trace","version":1,"title":"..."}
//	{"nodes":[{"id":0,"name":"replica-0","place":"lan"},{"id":1048576,"clients":16,"name":"client-0-to-15","place":"lan"}]}
//	{"t":1000,"kind":"message","node":1,"lane":0,"end":1500,"queued_ns":20,"peer":0,"type":"PREPARE","path":"x","size":99,"id":"...","msg":"..."}
//	{"end":true,"records":2,"omitted":0}
//
// The keys t, end and queued_ns are in virtual nanoseconds. The key id identifies the simulator event, msg links a send
// to its received copies, and content is the trace hash of the message. A send has the view, seq and phase of its
// message. If a Byzantine node replaced the protocol's message, altered is true and note describes the difference. In a
// file that reached the size limit, omitted is positive. A file without a trailer is truncated.
func JSONLines(w io.Writer, o Options) Exporter {
	return newExporter(w, o, &jsonLines{title: o.Title})
}

type jsonLines struct {
	processes
	title        string
	nodesWritten bool // the line that lists the processes has been written
}

func (j *jsonLines) begin(o *cappedWriter) {
	o.buf = append(o.buf, `{"format":"edgebft-trace","version":1`...)
	o.buf = appendKey(o.buf, "title")
	o.buf = appendString(o.buf, j.title)
	o.buf = append(o.buf, "}\n"...)
}

func (j *jsonLines) record(o *cappedWriter, r *netsim.Record) {
	if !j.nodesWritten && len(j.processes) > 0 {
		j.nodesWritten = true
		o.buf = append(j.appendNodes(o.buf), '\n')
		o.flushUncapped()
	}
	b := append(o.buf, `{"t":`...)
	b = strconv.AppendInt(b, int64(r.At), 10)
	b = appendKey(b, "kind")
	b = appendString(b, r.Kind.String())
	b = appendIntField(b, "node", int64(r.Node))
	if r.Lane != 0 {
		b = appendIntField(b, "lane", int64(r.Lane))
	}
	if r.End != r.At {
		b = appendIntField(b, "end", int64(r.End))
	}
	if r.Ready < r.At {
		b = appendIntField(b, "queued_ns", int64(r.At-r.Ready))
	}
	b = appendDetails(b, r)
	o.buf = append(b, "}\n"...)
}

// appendNodes appends the JSON object that lists the processes.
func (j *jsonLines) appendNodes(b []byte) []byte {
	b = append(b, `{"nodes":[`...)
	for i := range j.processes {
		n := &j.processes[i]
		if i > 0 {
			b = append(b, ',')
		}
		b = strconv.AppendInt(append(b, `{"id":`...), int64(n.ID), 10)
		if n.Clients > 0 {
			b = appendIntField(b, "clients", int64(n.Clients))
		}
		b = appendString(appendKey(b, "name"), j.nameByIndex(i))
		b = appendString(appendKey(b, "place"), n.Place)
		if n.Byzantine {
			b = append(b, `,"byzantine":true`...)
		}
		b = append(b, '}')
	}
	return append(b, "]}"...)
}

func (j *jsonLines) end(o *cappedWriter) {
	o.buf = append(o.buf, `{"end":true`...)
	o.buf = appendIntField(o.buf, "records", o.recordsWritten)
	o.buf = appendIntField(o.buf, "omitted", o.omittedRecords)
	o.buf = append(o.buf, "}\n"...)
}

// appendDetails appends the fields of a record other than its kind, times, node and lane.
func appendDetails(b []byte, r *netsim.Record) []byte {
	if r.Peer != protocols.Nobody {
		b = appendIntField(b, "peer", int64(r.Peer))
	}
	if r.Type != nil {
		b = appendKey(b, "type")
		b = appendString(b, r.Type.Name)
	}
	if r.Path != "" {
		b = appendKey(b, "path")
		b = appendString(b, r.Path)
	}
	if r.Size != 0 {
		b = appendIntField(b, "size", int64(r.Size))
	}
	if r.Copies != 0 {
		b = appendIntField(b, "copies", int64(r.Copies))
	}
	if r.Kind == netsim.RecordSend {
		for _, f := range []struct {
			key string
			v   uint64
		}{{"view", r.Round.View}, {"seq", r.Round.Seq}, {"phase", uint64(r.Round.Phase)}} {
			if f.v != 0 {
				b = strconv.AppendUint(appendKey(b, f.key), f.v, 10)
			}
		}
	}
	if r.Altered {
		b = append(b, `,"altered":true`...)
	}
	b = appendHexField(b, "id", r.Key)
	b = appendHexField(b, "msg", r.Message)
	b = appendHexField(b, "content", r.Content)
	if r.Kind == netsim.RecordDrop {
		b = appendKey(b, "drop")
		b = appendString(b, r.Drop.String())
	}
	if ev := r.Event; ev != nil {
		b = appendKey(b, "event")
		b = appendString(b, ev.Kind.String())
		for _, f := range []struct {
			key string
			v   uint64
		}{{"view", ev.View}, {"seq", ev.Seq}, {"index", ev.Index}, {"timestamp", ev.Timestamp}} {
			if f.v != 0 {
				b = appendKey(b, f.key)
				b = strconv.AppendUint(b, f.v, 10)
			}
		}
		if ev.Client != 0 {
			b = appendIntField(b, "client", int64(ev.Client))
		}
		if !ev.Digest.IsZero() {
			b = appendKey(b, "digest")
			b = appendString(b, hex.EncodeToString(ev.Digest[:8]))
		}
		switch ev.Kind {
		case protocols.EventSuspect, protocols.EventNewView, protocols.EventViewChange, protocols.EventTransfer:
			b = appendIntField(b, "about", int64(ev.Peer))
		}
		if ev.Note != "" {
			b = appendKey(b, "note")
			b = appendString(b, ev.Note)
		}
	}
	if r.Note != "" {
		b = appendKey(b, "note")
		b = appendString(b, r.Note)
	}
	return b
}

// appendKey appends a comma and an object key.
func appendKey(b []byte, key string) []byte {
	b = append(b, ',', '"')
	b = append(b, key...)
	return append(b, '"', ':')
}

func appendIntField(b []byte, key string, v int64) []byte {
	return strconv.AppendInt(appendKey(b, key), v, 10)
}

// appendHexField appends a 64-bit value as a hex string, because JSON readers round large numbers. Zero is omitted.
func appendHexField(b []byte, key string, v uint64) []byte {
	if v == 0 {
		return b
	}
	b = append(appendKey(b, key), '"')
	const digits = "0123456789abcdef"
	for s := 60; s >= 0; s -= 4 {
		b = append(b, digits[v>>s&15])
	}
	return append(b, '"')
}

// appendString appends a JSON string. Most names in a trace need no escaping, so that case has a fast path.
func appendString(b []byte, s string) []byte {
	for i := 0; i < len(s); i++ {
		if c := s[i]; c < ' ' || c > '~' || c == '"' || c == '\\' || c == '<' {
			quoted, err := json.Marshal(s)
			if err != nil { // strings always marshal
				panic("export: " + err.Error())
			}
			return append(b, quoted...)
		}
	}
	b = append(b, '"')
	b = append(b, s...)
	return append(b, '"')
}
