// SPDX-License-Identifier: Apache-2.0

package result

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/klauspost/compress/zstd"

	"github.com/edgebft/edgebft/internal/base/safecsv"
)

// LoadRow holds the clients' measurements for one second and one operation class. Class "" is the total of all classes.
// Latencies are in ns and cover the requests that ended in that second. If no request ended, they are 0 here and empty
// in the file.
type LoadRow struct {
	Second                                         int
	Class                                          string
	Offered, Committed, Rejected, Failed, TimedOut int64
	P50, P99, Max                                  int64
}

// ReplicaRow holds the measurements of one replica for one second.
type ReplicaRow struct {
	Second, Replica int
	// The field Committed counts the requests executed for the first time in this second. It excludes requests that were
	// replayed after a restart, or skipped by a state transfer. View is the view at the end of the second.
	Committed int64
	View      uint64
	// Up is false if the replica is down or paused at the end of the second.
	Up bool
	// CPU is the busy time of all cores in ns.
	CPU int64
	// The Out fields count sent messages, and the In fields count messages that reached a handler. Bytes include framing.
	MessagesOut, MessagesIn, BytesOut, BytesIn int64
	// Queued is the total queueing time, in ns, of the work items that the lanes (event loops) handled in this second.
	// Divided by one second, it gives the average queue length. It is NotRecorded in older tables.
	Queued int64
}

// NotRecorded stands for a column that a table does not have.
const NotRecorded = -1

var loadHeader = []string{"second", "class", "offered", "committed", "rejected", "failed", "timed_out", "p50_ns", "p99_ns", "max_ns"}

// Columns may only be appended. Memory use is not recorded: the simulator does not model it, and a process that runs
// many replicas cannot attribute its heap to them.
var replicaHeader = []string{"second", "replica", "committed", "view", "up", "cpu_ns", "out_messages", "in_messages", "out_bytes", "in_bytes", "queued_ns"}

// minReplicaColumns is the number of columns in the oldest timeline format.
const minReplicaColumns = 10

// EncodeLoad returns load.csv.zst.
func EncodeLoad(rows []LoadRow) ([]byte, error) {
	return encodeTable(loadHeader, len(rows), func(i int) []string {
		r := &rows[i]
		out := append([]string{strconv.Itoa(r.Second), r.Class}, formatInts(r.Offered, r.Committed, r.Rejected, r.Failed, r.TimedOut, r.P50, r.P99, r.Max)...)
		if r.Committed+r.Failed+r.TimedOut+r.P50 == 0 {
			clear(out[len(out)-3:])
		}
		return out
	})
}

// DecodeLoad reads load.csv.zst.
func DecodeLoad(data []byte) ([]LoadRow, error) {
	var rows []LoadRow
	err := decodeTable("load", data, loadHeader, len(loadHeader), func(c *fieldReader) {
		var r LoadRow
		r.Second = int(c.readInt())
		r.Class = c.readString()
		for _, p := range []*int64{&r.Offered, &r.Committed, &r.Rejected, &r.Failed, &r.TimedOut} {
			*p = c.readInt()
		}
		for _, p := range []*int64{&r.P50, &r.P99, &r.Max} {
			if c.fields[c.nextField] == "" {
				c.nextField++
				continue
			}
			*p = c.readInt()
		}
		rows = append(rows, r)
	})
	return rows, err
}

// EncodeTimeline returns timeline.csv.zst.
func EncodeTimeline(rows []ReplicaRow) ([]byte, error) {
	return encodeTable(replicaHeader, len(rows), func(i int) []string {
		r := &rows[i]
		out := append(formatInts(int64(r.Second), int64(r.Replica), r.Committed), strconv.FormatUint(r.View, 10), strconv.FormatBool(r.Up))
		return append(out, formatInts(r.CPU, r.MessagesOut, r.MessagesIn, r.BytesOut, r.BytesIn, r.Queued)...)
	})
}

// DecodeTimeline reads timeline.csv.zst.
func DecodeTimeline(data []byte) ([]ReplicaRow, error) {
	var rows []ReplicaRow
	err := decodeTable("timeline", data, replicaHeader, minReplicaColumns, func(c *fieldReader) {
		r := ReplicaRow{Second: int(c.readInt()), Replica: int(c.readInt()), Committed: c.readInt()}
		r.View = c.readUint()
		r.Up = c.readBool()
		for _, p := range []*int64{&r.CPU, &r.MessagesOut, &r.MessagesIn, &r.BytesOut, &r.BytesIn} {
			*p = c.readInt()
		}
		r.Queued = NotRecorded
		if c.hasMore() {
			r.Queued = c.readInt()
		}
		rows = append(rows, r)
	})
	return rows, err
}

func formatInts(vs ...int64) []string {
	out := make([]string, len(vs))
	for i, v := range vs {
		out[i] = strconv.FormatInt(v, 10)
	}
	return out
}

func encodeTable(header []string, n int, row func(i int) []string) ([]byte, error) {
	var buf bytes.Buffer
	// Use one goroutine and a small window to save memory per cell; the default window is 8 MiB. More goroutines would
	// produce the same bytes.
	z, err := zstd.NewWriter(&buf, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(256<<10))
	if err != nil {
		return nil, err
	}
	w := safecsv.NewWriter(z)
	if err := w.Write(header); err != nil {
		return nil, err
	}
	for i := 0; i < n; i++ {
		if err := w.Write(row(i)); err != nil {
			return nil, err
		}
	}
	w.Flush()
	if err := w.Error(); err != nil {
		return nil, err
	}
	if err := z.Close(); err != nil {
		return nil, err
	}
	return buf.Bytes(), nil
}

// maxTableBytes limits the size of a decompressed table.
const maxTableBytes = 1 << 30

// decodeTable reads a table whose columns are a prefix of header, with at least minColumns columns.
func decodeTable(name string, data []byte, header []string, minColumns int, row func(*fieldReader)) error {
	z, err := zstd.NewReader(bytes.NewReader(data), zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxTableBytes))
	if err != nil {
		return fmt.Errorf("%s table: %w", name, err)
	}
	defer z.Close()
	r := csv.NewReader(io.LimitReader(z, maxTableBytes))
	r.FieldsPerRecord = 0 // as many as the first line has
	r.ReuseRecord = true
	for line := 0; ; line++ {
		rec, err := r.Read()
		if err == io.EOF {
			if line == 0 {
				return fmt.Errorf("%s table: the header is missing", name)
			}
			return nil
		}
		if err != nil {
			return fmt.Errorf("%s table: %w", name, err)
		}
		if line == 0 {
			if n := len(rec); n < minColumns || n > len(header) || !slices.Equal(rec, header[:n]) {
				return fmt.Errorf("%s table: columns are %s, not %s", name, strings.Join(rec, ","), strings.Join(header, ","))
			}
			continue
		}
		for i := range rec {
			rec[i] = safecsv.Unescape(rec[i])
		}
		c := &fieldReader{fields: rec}
		row(c)
		if c.err != nil {
			return fmt.Errorf("%s table, line %d: %w", name, line+1, c.err)
		}
	}
}

// fieldReader reads the fields of a CSV record in order, and keeps the first error.
type fieldReader struct {
	fields    []string
	nextField int
	err       error
}

func (c *fieldReader) fail(err error) {
	if c.err == nil {
		c.err = err
	}
}

// hasMore reports whether the record has unread fields.
func (c *fieldReader) hasMore() bool { return c.nextField < len(c.fields) }

func (c *fieldReader) readString() string {
	c.nextField++
	return c.fields[c.nextField-1]
}

func (c *fieldReader) readInt() int64 {
	v, err := strconv.ParseInt(c.readString(), 10, 64)
	if err != nil {
		c.fail(err)
	}
	return v
}

func (c *fieldReader) readUint() uint64 {
	v, err := strconv.ParseUint(c.readString(), 10, 64)
	if err != nil {
		c.fail(err)
	}
	return v
}

func (c *fieldReader) readBool() bool {
	v, err := strconv.ParseBool(c.readString())
	if err != nil {
		c.fail(err)
	}
	return v
}
