// SPDX-License-Identifier: Apache-2.0

package run

import (
	"bytes"
	"fmt"
	"strconv"

	"github.com/klauspost/compress/zstd"

	"github.com/edgebft/edgebft/experiments/internal/setup"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/safecsv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/export"
	"github.com/edgebft/edgebft/netsim/observe"
	"github.com/edgebft/edgebft/protocols"
)

// attachment is an additional result file of a cell.
type attachment interface {
	attach(out *result.Outcome) error
}

// traceFile records the trace of a run for trace.jsonl.zst, up to a size limit. A nil traceFile records nothing.
type traceFile struct {
	buf        bytes.Buffer
	out        export.Exporter
	eventsOnly bool
}

func newTraceFile(s *scenario.Scenario) (*traceFile, error) {
	if s.Trace.Record == "none" {
		return nil, nil
	}
	t := &traceFile{eventsOnly: s.Trace.Record == "events"}
	t.out = export.JSONLines(&t.buf, export.Options{Limit: int64(s.Trace.Cap), Title: s.ID()})
	return t, nil
}

// Record implements netsim.TraceSink.
func (t *traceFile) Record(r *netsim.Record) {
	if !t.eventsOnly || r.Event != nil {
		t.out.Record(r)
	}
}

func (t *traceFile) attach(out *result.Outcome) error {
	if t == nil {
		return nil
	}
	if err := t.out.Close(); err != nil {
		return fmt.Errorf("trace: %w", err)
	}
	return attachZstd(out, "trace.jsonl.zst", t.buf.Bytes())
}

// requestFile records and compresses every request for requests.csv.zst, up to a size limit. The last line counts the
// omitted requests. A nil requestFile records nothing.
type requestFile struct {
	buf             bytes.Buffer
	compressor      *zstd.Encoder
	classes         []string
	bytesLeft       int64 // uncompressed bytes until the limit
	omittedRequests int   // requests beyond the size limit
	row             []byte
}

func newRequestFile(s *scenario.Scenario, classes []string) (*requestFile, error) {
	if !s.Trace.Requests {
		return nil, nil
	}
	f := &requestFile{classes: classes, bytesLeft: int64(s.Trace.Cap)}
	var err error
	if f.compressor, err = zstd.NewWriter(&f.buf, zstd.WithEncoderConcurrency(1)); err != nil {
		return nil, fmt.Errorf("requests: %w", err)
	}
	_, err = f.compressor.Write([]byte("class,intended_ns,sent_ns,finished_ns,outcome,retransmissions\n"))
	return f, err
}

var outcomeNames = [...]string{"done", "rejected", "timed_out", "dropped"}

func (f *requestFile) add(x *protocols.Sample) {
	if f == nil {
		return
	}
	class := strconv.Itoa(int(x.Class))
	if int(x.Class) < len(f.classes) {
		class = safecsv.Cell(f.classes[x.Class])
	}
	f.row = fmt.Appendf(f.row[:0], "%s,%d,%d,%d,%s,%d\n", class, x.Intended, x.Sent, x.Finished,
		outcomeNames[x.Outcome], x.Retransmissions)
	if f.omittedRequests > 0 || int64(len(f.row)) > f.bytesLeft {
		f.omittedRequests++
		return
	}
	f.bytesLeft -= int64(len(f.row))
	_, _ = f.compressor.Write(f.row) // it writes into memory and cannot fail
}

func (f *requestFile) attach(out *result.Outcome) error {
	if f == nil {
		return nil
	}
	if f.omittedRequests > 0 {
		fmt.Fprintf(f.compressor, "# %d more requests; trace.cap is the bound\n", f.omittedRequests)
	}
	if err := f.compressor.Close(); err != nil {
		return fmt.Errorf("requests: %w", err)
	}
	out.Attachments = append(out.Attachments, result.Attachment{Name: "requests.csv.zst", Data: f.buf.Bytes()})
	return nil
}

func attachZstd(out *result.Outcome, name string, data []byte) error {
	z, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(256<<10))
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	out.Attachments = append(out.Attachments, result.Attachment{Name: name, Data: z.EncodeAll(data, nil)})
	return z.Close()
}

// KVModel is the porcupine model of the key-value application.
func KVModel() observe.Model { return setup.KVModel() }
