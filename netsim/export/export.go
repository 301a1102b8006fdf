// SPDX-License-Identifier: Apache-2.0

package export

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/klauspost/compress/zstd"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// DefaultLimit caps a trace file, in bytes before compression.
const DefaultLimit = 100 << 20

// Options configure an exporter.
type Options struct {
	// Limit caps the output in bytes before compression; 0 means DefaultLimit.
	Limit int64
	// Title is written into the file.
	Title string
	// Look is the virtual time that an HTML page shows when it is opened; 0 is the start of the trace.
	Look protocols.Time
}

// Exporter writes a trace.
type Exporter interface {
	netsim.TraceSink
	// Close writes the buffered records and the trailer, and returns the first write error. It does not close the
	// underlying writer.
	Close() error
	// Omitted returns the number of records that were discarded because of a limit.
	Omitted() int64
}

// format encodes records in one file format.
type format interface {
	// begin, record and end append the file's header, one record and the file's trailer to w.buf.
	begin(w *cappedWriter)
	record(w *cappedWriter, r *netsim.Record)
	end(w *cappedWriter)
}

// cappedWriter writes whole records until a size limit is reached.
type cappedWriter struct {
	writer         *bufio.Writer
	buf            []byte // the record being written
	bytesWritten   int64
	limit          int64
	recordsWritten int64
	omittedRecords int64
	err            error
}

// full reports whether the size limit has been reached.
func (o *cappedWriter) full() bool { return o.limit <= 0 }

// flushRecord writes the record in buf, or counts it as omitted. After the first record that exceeds the limit, all
// further records are omitted, so that the file is a prefix of the trace.
func (o *cappedWriter) flushRecord() {
	if len(o.buf) == 0 {
		return
	}
	if int64(len(o.buf)) > o.limit-o.bytesWritten {
		o.limit = 0
	}
	if o.full() {
		o.omittedRecords++
	} else {
		o.flushUncapped()
		o.recordsWritten++
	}
	o.buf = o.buf[:0]
}

// flushUncapped writes buf regardless of the size limit.
func (o *cappedWriter) flushUncapped() {
	if o.err == nil {
		n, err := o.writer.Write(o.buf)
		o.bytesWritten += int64(n)
		o.err = err
	}
	o.buf = o.buf[:0]
}

// exporter puts records in causal order and passes them to a format.
type exporter struct {
	out           cappedWriter
	format        format
	pending       []netsim.Record // sends, drops and events of the current step, held until the step's own record
	pendingEvents []protocols.Event
	closed        bool
}

func newExporter(w io.Writer, o Options, f format) *exporter {
	if o.Limit <= 0 {
		o.Limit = DefaultLimit
	}
	e := &exporter{format: f, out: cappedWriter{writer: bufio.NewWriterSize(w, 64<<10), limit: o.Limit}}
	f.begin(&e.out)
	e.out.flushUncapped()
	return e
}

// maxPendingRecords bounds the records that are held until the record of their step arrives.
const maxPendingRecords = 1 << 14

// Record implements netsim.TraceSink.
func (e *exporter) Record(r *netsim.Record) {
	if e.closed {
		return
	}
	if len(e.pending) > 0 && (e.pending[0].Step != r.Step || len(e.pending) >= maxPendingRecords) {
		e.writePending()
	}
	switch {
	case r.Step != 0 && (r.Kind == netsim.RecordSend || r.Kind == netsim.RecordEvent || r.Kind == netsim.RecordDrop):
		c := *r
		if r.Event != nil { // the simulator reuses the event after this call
			e.pendingEvents = append(e.pendingEvents, *r.Event)
		}
		c.Event = nil
		e.pending = append(e.pending, c)
	default:
		e.write(r)
		e.writePending()
	}
}

// Introduce implements netsim.TraceIntroducer.
func (e *exporter) Introduce(nodes []netsim.NodeInfo) {
	if f, ok := e.format.(netsim.TraceIntroducer); ok {
		f.Introduce(nodes)
	}
}

// writePending writes the held records of the current step.
func (e *exporter) writePending() {
	k := 0
	for i := range e.pending {
		r := &e.pending[i]
		if r.Kind == netsim.RecordEvent {
			r.Event = &e.pendingEvents[k]
			k++
		}
		e.write(r)
	}
	clear(e.pending)
	e.pending, e.pendingEvents = e.pending[:0], e.pendingEvents[:0]
}

func (e *exporter) write(r *netsim.Record) {
	e.format.record(&e.out, r)
	e.out.flushRecord()
}

// Omitted implements Exporter.
func (e *exporter) Omitted() int64 { return e.out.omittedRecords }

// Close implements Exporter.
func (e *exporter) Close() error {
	if e.closed {
		return e.out.err
	}
	e.writePending()
	e.closed = true
	e.format.end(&e.out)
	e.out.flushUncapped()
	if e.out.err == nil {
		e.out.err = e.out.writer.Flush()
	}
	return e.out.err
}

// File is an Exporter that owns its output file.
type File struct {
	Exporter
	file       *os.File
	compressor *zstd.Encoder
}

// Create creates a trace file. The extension selects the format: .html, .jsonl, .json (Perfetto) or .shiviz. Appending
// .zst to one of the last three enables compression. Create returns an error if the file exists.
func Create(path string, o Options) (*File, error) {
	name, compress := strings.CutSuffix(path, ".zst")
	var newFormat func(io.Writer, Options) Exporter
	switch {
	case strings.HasSuffix(name, ".jsonl"):
		newFormat = JSONLines
	case strings.HasSuffix(name, ".json"):
		newFormat = Perfetto
	case strings.HasSuffix(name, ".shiviz"):
		newFormat = ShiViz
	case strings.HasSuffix(path, ".html"):
		newFormat = Page
	default:
		return nil, fmt.Errorf("trace %s: the name must end in .html, .jsonl, .json (Perfetto) or .shiviz; "+
			"append .zst to any of the last three to compress", path)
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return nil, fmt.Errorf("trace: %w", err)
	}
	t := &File{file: f}
	var w io.Writer = f
	if compress {
		if t.compressor, err = zstd.NewWriter(f, zstd.WithEncoderConcurrency(1)); err != nil {
			return nil, errors.Join(fmt.Errorf("trace: %w", err), f.Close())
		}
		w = t.compressor
	}
	t.Exporter = newFormat(w, o)
	return t, nil
}

// Introduce implements netsim.TraceIntroducer.
func (f *File) Introduce(nodes []netsim.NodeInfo) {
	if in, ok := f.Exporter.(netsim.TraceIntroducer); ok {
		in.Introduce(nodes)
	}
}

// Close implements Exporter and closes the file.
func (f *File) Close() error {
	err := f.Exporter.Close()
	if f.compressor != nil {
		err = errors.Join(err, f.compressor.Close())
	}
	return errors.Join(err, f.file.Close())
}

// Tee returns a sink that passes every record to all the given sinks.
func Tee(sinks ...netsim.TraceSink) netsim.TraceSink { return tee(sinks) }

type tee []netsim.TraceSink

func (t tee) Record(r *netsim.Record) {
	for _, s := range t {
		s.Record(r)
	}
}

// Introduce implements netsim.TraceIntroducer.
func (t tee) Introduce(nodes []netsim.NodeInfo) {
	for _, s := range t {
		if in, ok := s.(netsim.TraceIntroducer); ok {
			in.Introduce(nodes)
		}
	}
}
