// SPDX-License-Identifier: Apache-2.0

package node

import (
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/edgebft/edgebft/experiments/version"
	"github.com/edgebft/edgebft/nettcp"
)

const metricsContentType = "text/plain; version=0.0.4; charset=utf-8"

// metricsWriter writes metrics in the text format of Prometheus.
type metricsWriter struct {
	io.Writer
	labels string
}

func (x metricsWriter) writeFamily(name, kind, help string) {
	fmt.Fprintf(x, "# HELP edgebft_%s %s\n# TYPE edgebft_%s %s\n", name, help, name, kind)
}

func (x metricsWriter) writeSample(name, value string, label ...string) {
	more := ""
	for i := 0; i < len(label); i += 2 {
		more += fmt.Sprintf(",%s=%q", label[i], label[i+1])
	}
	fmt.Fprintf(x, "edgebft_%s{%s%s} %s\n", name, x.labels, more, value)
}

func (x metricsWriter) writeUint(name string, v uint64, label ...string) {
	x.writeSample(name, formatDecimal(v), label...)
}

// writeBool writes a boolean sample as 1 or 0.
func (x metricsWriter) writeBool(name string, v bool, label ...string) {
	value := "0"
	if v {
		value = "1"
	}
	x.writeSample(name, value, label...)
}

func (x metricsWriter) writeGauge(name, help string, v uint64) {
	x.writeFamily(name, "gauge", help)
	x.writeUint(name, v)
}

func (x metricsWriter) writeCounter(name, help string, v uint64) {
	x.writeFamily(name, "counter", help)
	x.writeUint(name, v)
}

func (x metricsWriter) writeBuildInfo(name string) {
	program := version.Read()
	x.writeFamily(name, "gauge", "build information; always 1")
	x.writeUint(name, 1, "version", program.Version, "revision", program.Revision, "go", program.Go)
}

// writeTime writes a time in Unix seconds.
func (x metricsWriter) writeTime(name string, t time.Time, label ...string) {
	x.writeSample(name, strconv.FormatFloat(float64(t.UnixMilli())/1000, 'f', -1, 64), label...)
}

// writeHistogram writes durations in seconds. The parameter step is the number of d's duration classes that are merged
// into each bucket.
func (x metricsWriter) writeHistogram(name string, d *nettcp.Durations, step int, label ...string) {
	sum := uint64(0)
	for i, n := range d.Classes {
		sum += n
		bound := "+Inf"
		if i < len(nettcp.DurationBounds) {
			if i%step != 0 {
				continue
			}
			bound = formatSeconds(nettcp.DurationBounds[i])
		}
		x.writeUint(name+"_bucket", sum, append(label, "le", bound)...)
	}
	x.writeSample(name+"_sum", formatSeconds(d.Sum), label...)
	x.writeUint(name+"_count", sum, label...)
}

func formatSeconds(d time.Duration) string { return strconv.FormatFloat(d.Seconds(), 'f', -1, 64) }
