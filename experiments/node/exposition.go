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

// exposition writes metrics in the text format of Prometheus.
type exposition struct {
	io.Writer
	labels string
}

func (x exposition) family(name, kind, help string) {
	fmt.Fprintf(x, "# HELP edgebft_%s %s\n# TYPE edgebft_%s %s\n", name, help, name, kind)
}

func (x exposition) sample(name, value string, label ...string) {
	more := ""
	for i := 0; i < len(label); i += 2 {
		more += fmt.Sprintf(",%s=%q", label[i], label[i+1])
	}
	fmt.Fprintf(x, "edgebft_%s{%s%s} %s\n", name, x.labels, more, value)
}

func (x exposition) add(name string, v uint64, label ...string) {
	x.sample(name, decimal(v), label...)
}

// flag writes a boolean sample as 1 or 0.
func (x exposition) flag(name string, v bool, label ...string) {
	value := "0"
	if v {
		value = "1"
	}
	x.sample(name, value, label...)
}

func (x exposition) gauge(name, help string, v uint64) {
	x.family(name, "gauge", help)
	x.add(name, v)
}

func (x exposition) counter(name, help string, v uint64) {
	x.family(name, "counter", help)
	x.add(name, v)
}

func (x exposition) buildInfo(name string) {
	program := version.Read()
	x.family(name, "gauge", "build information; always 1")
	x.add(name, 1, "version", program.Version, "revision", program.Revision, "go", program.Go)
}

// date writes a time in Unix seconds.
func (x exposition) date(name string, t time.Time, label ...string) {
	x.sample(name, strconv.FormatFloat(float64(t.UnixMilli())/1000, 'f', -1, 64), label...)
}

// histogram writes durations in seconds, with one bucket for every step classes of d.
func (x exposition) histogram(name string, d *nettcp.Durations, step int, label ...string) {
	sum := uint64(0)
	for i, n := range d.Classes {
		sum += n
		bound := "+Inf"
		if i < len(nettcp.DurationBounds) {
			if i%step != 0 {
				continue
			}
			bound = seconds(nettcp.DurationBounds[i])
		}
		x.add(name+"_bucket", sum, append(label, "le", bound)...)
	}
	x.sample(name+"_sum", seconds(d.Sum), label...)
	x.add(name+"_count", sum, label...)
}

func seconds(d time.Duration) string { return strconv.FormatFloat(d.Seconds(), 'f', -1, 64) }
