// SPDX-License-Identifier: Apache-2.0

package export

import (
	"io"
	"strconv"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// Perfetto writes Chrome trace JSON, with timestamps in microseconds with three decimals:
//
//   - pid is the process, numbered from 1 in the order of creation; 0 is the network. tid is the lane.
//   - A slice is a step. An instant is an event, a drop or a fault.
//   - A flow leads from the step that sent a message, through its reception, to a step that handled a copy.
//   - The thread "NIC" shows when the process's host was transmitting. Each slice is named after the sending step.
//   - The thread "receive" shows the copies that the process received over a link with a limited rate.
//   - Counters show the length of each lane's inbox, and the copies that are queued at the link or being received.
func Perfetto(w io.Writer, o Options) Exporter {
	return newExporter(w, o, &perfetto{
		title: o.Title, namedTracks: map[[2]int64]bool{}, inboxLengths: map[[2]int64]int{},
		nicBusyUntil: map[int]protocols.Time{}, origins: newInFlightTable[messageOrigin](),
		receptions: newInFlightTable[reception](), receptionEnds: map[int][]protocols.Time{},
	})
}

type perfetto struct {
	processes
	title        string
	inboxLengths map[[2]int64]int       // last counter value written, by process and lane
	nicBusyUntil map[int]protocols.Time // end of the last slice on the NIC thread, by process
	namedTracks  map[[2]int64]bool
	origins      *inFlightTable[messageOrigin]
	// receptions holds the message copies that a NIC has received but no lane has handled yet, by Record.Key.
	receptions    *inFlightTable[reception]
	receptionEnds map[int][]protocols.Time // end times of the unfinished receptions, by process
	lastFlowID    uint64
	needsComma    bool
}

// messageOrigin is the time, process and lane at which a message was sent.
type messageOrigin struct {
	at            protocols.Time
	process, lane int
}

// reception is the time and process at which a NIC began to receive a copy of a message.
type reception struct {
	at      protocols.Time
	process int
}

func (p *perfetto) begin(o *cappedWriter) {
	o.buf = append(o.buf, `{"displayTimeUnit":"ns","traceEvents":[`...)
}

func (p *perfetto) end(o *cappedWriter) {
	o.buf = append(o.buf, "\n],\"otherData\":{\"title\":"...)
	o.buf = appendString(o.buf, p.title)
	o.buf = appendKey(o.buf, "omitted_records")
	o.buf = appendString(o.buf, strconv.FormatInt(o.omittedRecords, 10))
	o.buf = append(o.buf, "}}\n"...)
}

// beginEvent appends the common fields of a trace event. The caller closes the JSON object.
func (p *perfetto) beginEvent(b []byte, phase byte, name string, at protocols.Time, process, lane int) []byte {
	if p.needsComma {
		b = append(b, ',')
	}
	p.needsComma = true
	b = append(b, "\n{\"ph\":\""...)
	b = append(b, phase, '"')
	b = appendKey(b, "name")
	b = appendString(b, name)
	b = appendKey(b, "ts")
	b = appendMicros(b, int64(at))
	b = appendIntField(b, "pid", int64(process)+1)
	return appendIntField(b, "tid", int64(lane))
}

// appendMicros appends a time in nanoseconds as microseconds with three decimals.
func appendMicros(b []byte, ns int64) []byte {
	if ns < 0 {
		b, ns = append(b, '-'), -ns
	}
	b = strconv.AppendInt(b, ns/1000, 10)
	r := ns % 1000
	return append(b, '.', byte('0'+r/100), byte('0'+r/10%10), byte('0'+r%10))
}

// appendTrackNames appends the metadata events that name a process and a thread, unless they were written before.
func (p *perfetto) appendTrackNames(b []byte, r *netsim.Record, tid int, thread string) []byte {
	if key := [2]int64{int64(r.Process), -1}; !p.namedTracks[key] && len(p.namedTracks) < maxTracks {
		p.namedTracks[key] = true
		b = p.beginEvent(b, 'M', "process_name", 0, r.Process, 0)
		b = append(b, `,"args":{"name":`...)
		b = append(appendString(b, p.processName(r)), "}}"...)
	}
	if key := [2]int64{int64(r.Process), int64(tid)}; !p.namedTracks[key] && len(p.namedTracks) < maxTracks {
		p.namedTracks[key] = true
		b = p.beginEvent(b, 'M', "thread_name", 0, r.Process, tid)
		b = append(b, `,"args":{"name":`...)
		b = append(appendString(b, thread), "}}"...)
	}
	return b
}

// nicThread is the thread ID for a NIC's transmissions. Lower IDs belong to lanes, of which a node has at most 256.
const nicThread = 256

// appendQueueEvents appends the inbox length and the NIC activity that the record of a step reports.
func (p *perfetto) appendQueueEvents(b []byte, r *netsim.Record) []byte {
	b = p.finishReceptions(b, r, r.At)
	lane := [2]int64{int64(r.Process), int64(r.Lane)}
	if old := p.inboxLengths[lane]; old != r.Waiting && len(p.inboxLengths) < maxTracks {
		p.inboxLengths[lane] = r.Waiting
		b = p.beginEvent(b, 'C', "inbox of "+p.laneName(r), r.At, r.Process, r.Lane)
		b = append(b, `,"args":{"items":`...)
		b = strconv.AppendInt(b, int64(r.Waiting), 10)
		b = append(b, "}}"...)
	}
	if from := max(p.nicBusyUntil[r.Process], r.At); r.Sending > from && len(p.nicBusyUntil) < maxTracks {
		p.nicBusyUntil[r.Process] = r.Sending
		b = p.appendTrackNames(b, r, nicThread, "NIC")
		b = p.beginEvent(b, 'X', recordName(r), from, r.Process, nicThread)
		b = appendKey(b, "dur")
		b = append(appendMicros(b, int64(r.Sending-from)), '}')
	}
	return b
}

// receiveThread is the thread ID for a NIC's receptions.
const receiveThread = nicThread + 1

// beginReceptionSlice begins the slice in which a NIC receives a copy of a message.
func (p *perfetto) beginReceptionSlice(b []byte, r *netsim.Record) []byte {
	b = p.appendTrackNames(b, r, receiveThread, "receive")
	b = p.beginEvent(b, 'X', recordName(r), r.At, r.Process, receiveThread)
	b = appendKey(b, "dur")
	b = appendMicros(b, max(int64(r.End-r.At), 1))
	p.receptions.put(r.Key, 1, reception{r.At, r.Process})
	return b
}

// enqueueReception increments a process's "receiving" counter at the arrival of a message copy's first packet.
// finishReceptions decrements it when the copy is complete.
func (p *perfetto) enqueueReception(b []byte, r *netsim.Record) []byte {
	b = p.finishReceptions(b, r, r.Ready)
	ends, known := p.receptionEnds[r.Process]
	if !known && len(p.receptionEnds) >= maxTracks || len(ends) >= maxInFlight {
		return b
	}
	p.receptionEnds[r.Process] = append(ends, r.End)
	return p.appendReceiveCounter(b, r, r.Ready)
}

// finishReceptions decrements the "receiving" counter of a record's process for each reception that has ended by the
// given time. The end times are sorted, because a NIC receives copies in sequence.
func (p *perfetto) finishReceptions(b []byte, r *netsim.Record, until protocols.Time) []byte {
	for ends := p.receptionEnds[r.Process]; len(ends) > 0 && ends[0] <= until; {
		at := ends[0]
		ends = ends[1:]
		p.receptionEnds[r.Process] = ends
		b = p.appendReceiveCounter(b, r, at)
	}
	return b
}

func (p *perfetto) appendReceiveCounter(b []byte, r *netsim.Record, at protocols.Time) []byte {
	b = p.beginEvent(b, 'C', "receiving", at, r.Process, receiveThread)
	b = append(b, `,"args":{"copies":`...)
	b = strconv.AppendInt(b, int64(len(p.receptionEnds[r.Process])), 10)
	return append(b, "}}"...)
}

// maxTracks bounds the processes and threads for which the exporter keeps state.
const maxTracks = 1 << 16

func (p *perfetto) record(o *cappedWriter, r *netsim.Record) {
	if o.full() {
		o.buf = append(o.buf, ' ') // a placeholder, so that flushRecord counts this record as omitted
		return
	}
	b := o.buf
	switch r.Kind {
	case netsim.RecordSend:
		p.origins.put(r.Message, r.Copies, messageOrigin{r.At, r.Process, r.Lane})
		return // a send is drawn only as the start of the arrows to its receivers
	case netsim.RecordEvent, netsim.RecordDrop, netsim.RecordFault:
		name := recordName(r)
		if r.Kind != netsim.RecordEvent {
			name = r.Kind.String() + " " + name
		}
		if r.Kind == netsim.RecordFault {
			name = "fault"
		}
		if r.Kind == netsim.RecordDrop {
			p.origins.take(r.Message)
		}
		b = p.appendTrackNames(b, r, r.Lane, p.laneName(r))
		b = p.beginEvent(b, 'i', name, r.At, r.Process, r.Lane)
		scope := "t"
		if r.Kind == netsim.RecordFault {
			scope = "g"
		}
		b = appendKey(b, "s")
		b = appendString(b, scope)
	case netsim.RecordReceive:
		b = p.beginReceptionSlice(b, r)
	default:
		b = p.appendTrackNames(b, r, r.Lane, p.laneName(r))
		name := recordName(r)
		if r.Kind == netsim.RecordReject {
			name = "reject " + name
		}
		b = p.beginEvent(b, 'X', name, r.At, r.Process, r.Lane)
		b = appendKey(b, "dur")
		b = appendMicros(b, max(int64(r.End-r.At), 1)) // a flow cannot attach to a slice of zero duration
	}
	b = append(b, `,"args":{"kind":`...)
	b = appendString(b, r.Kind.String())
	if p.hasSeveralClients(r) || r.Process < 0 && r.Node != protocols.Nobody {
		b = appendIntField(b, "node", int64(r.Node))
	}
	if r.Ready < r.At {
		b = appendIntField(b, "queued_ns", int64(r.At-r.Ready))
	}
	b = appendDetails(b, r)
	b = append(b, "}}"...)
	if r.Kind == netsim.RecordMessage || r.Kind == netsim.RecordReject {
		if from, ok := p.origins.take(r.Message); ok {
			p.lastFlowID++
			b = p.appendFlowEvent(b, 's', from.at, from.process, from.lane, recordName(r))
			if in, ok := p.receptions.take(r.Key); ok {
				b = p.appendFlowEvent(b, 't', in.at, in.process, receiveThread, recordName(r))
			}
			b = p.appendFlowEvent(b, 'f', r.At, r.Process, r.Lane, recordName(r))
		}
	}
	switch r.Kind {
	case netsim.RecordEvent, netsim.RecordDrop, netsim.RecordFault:
	case netsim.RecordReceive:
		b = p.enqueueReception(b, r)
	default:
		b = p.appendQueueEvents(b, r)
	}
	o.buf = b
}

func (p *perfetto) appendFlowEvent(b []byte, phase byte, at protocols.Time, process, lane int, name string) []byte {
	b = p.beginEvent(b, phase, name, at, process, lane)
	b = append(b, `,"cat":"message","id":"`...)
	b = strconv.AppendUint(b, p.lastFlowID, 10)
	b = append(b, '"')
	if phase == 'f' {
		b = append(b, `,"bp":"e"`...)
	}
	return append(b, '}')
}
