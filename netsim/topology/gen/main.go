// SPDX-License-Identifier: Apache-2.0

// Command gen writes the quantile tables of package topology. It is run by hand
// (go generate) and its output is committed, because floating point differs in
// the last bit between architectures and one rounded nanosecond would change
// every trace.
//
// For each ratio r of a 99th percentile to its median it tabulates the tail of a
// delay of median 1: J(p) = a*exp(s*z(p)) with a = 1/2, z the standard normal
// quantile and s chosen so that (1-a) + J(0.99) = r. The file holds 4,096 values
// for p = i/4095 in units of 2^-32: the first as a varint, then the differences.
// The infinite ends are truncated at half a step. The table for normal jitter holds z itself, shifted to start at 0.
//
//lint:allow determinism floats are confined to generating committed data
package main

import (
	"encoding/binary"
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
)

const (
	entries     = 4096
	jitterShare = 0.5 // the share of the median that varies; called a in the package comment
)

// Ratios lists the ratio of 99th percentile to median of each generated table, in per mille.
var Ratios = []int{1200, 1500, 2000, 2500, 3000, 3333, 4000, 5000, 6000, 8000, 10000, 12000, 15000, 18000, 22000}

// logNormalTable returns the jitter table for one ratio of 99th percentile to median.
func logNormalTable(ratioPermille int) []uint64 {
	s := math.Log((float64(ratioPermille)/1000-(1-jitterShare))/jitterShare) / normalQuantile(0.99)
	out := make([]uint64, entries)
	for i := range out {
		out[i] = uint64(math.Round(jitterShare * math.Exp(s*normalQuantile(probability(i))) * (1 << 32)))
	}
	return out
}

// normalTable returns the table of normal jitter.
func normalTable() []uint64 {
	out := make([]uint64, entries)
	for i := range out {
		out[i] = uint64(math.Round((normalQuantile(probability(i)) - normalQuantile(probability(0))) * (1 << 32)))
	}
	return out
}

// probability returns the cumulative probability of table entry i.
func probability(i int) float64 {
	p := float64(i) / (entries - 1)
	return min(max(p, 0.5/(entries-1)), 1-0.5/(entries-1))
}

// normalQuantile is the quantile function of the standard normal distribution.
func normalQuantile(p float64) float64 { return math.Sqrt2 * math.Erfinv(2*p-1) }

// encode returns an ascending table as varint differences.
func encode(table []uint64) []byte {
	var out []byte
	last := uint64(0)
	for _, v := range table {
		out = binary.AppendUvarint(out, v-last)
		last = v
	}
	return out
}

func main() {
	dir := flag.String("o", "shapes", "directory to write to")
	flag.Parse()
	write := func(name string, table []uint64) {
		if err := os.WriteFile(filepath.Join(*dir, name), encode(table), 0o644); err != nil {
			fmt.Fprintln(os.Stderr, "gen:", err)
			os.Exit(1)
		}
	}
	for _, r := range Ratios {
		write(fmt.Sprintf("lognormal-%05d.bin", r), logNormalTable(r))
	}
	write("normal.bin", normalTable())
}
