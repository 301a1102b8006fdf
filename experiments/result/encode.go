// SPDX-License-Identifier: Apache-2.0

package result

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
)

// Encode returns the summary as indented JSON. Empty lists are encoded as [], not null.
func (r *Result) Encode() ([]byte, error) {
	c := *r
	c.Classes = append([]Class{}, c.Classes...)
	c.markMissingValues()
	c.Switches = orEmpty(c.Switches)
	c.Faults = orEmpty(c.Faults)
	c.Safety.Violations = orEmpty(c.Safety.Violations)
	c.Validity.Reasons = orEmpty(c.Validity.Reasons)
	c.Labels = orEmpty(c.Labels)
	if c.Counters == nil {
		c.Counters = map[string]uint64{}
	}
	if c.Sim != nil {
		sim := *c.Sim
		sim.Profiles = orEmpty(sim.Profiles)
		c.Sim = &sim
	}
	b, err := json.MarshalIndent(&c, "", "  ")
	if err != nil {
		return nil, err
	}
	return append(b, '\n'), nil
}

func orEmpty[T any](s []T) []T {
	if s == nil {
		return []T{}
	}
	return s
}

// Decode parses a summary. It rejects unknown keys and trailing data.
func Decode(data []byte) (*Result, error) {
	var r Result
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if err := d.Decode(&r); err != nil {
		return nil, fmt.Errorf("summary: %w", err)
	}
	if _, err := d.Token(); err != io.EOF {
		return nil, fmt.Errorf("summary: unexpected data after the JSON object")
	}
	if r.Schema != Schema {
		return nil, fmt.Errorf("summary: schema %d is not known; this program reads %d", r.Schema, Schema)
	}
	r.markMissingValues()
	if r.GoodputTPS == 0 { // older summaries lack the key
		r.GoodputTPS = r.goodput()
	}
	return &r, nil
}

// markMissingValues sets undefined latencies and costs to None. Earlier versions wrote 0 instead, and wrote the total
// cost as the cost per request if no request was answered.
func (r *Result) markMissingValues() {
	for i := range r.Classes {
		if l := &r.Classes[i].LatencyMS; l.Count == 0 {
			*l = noLatency
		}
	}
	if r.LatencyMS.Count == 0 {
		r.LatencyMS = noLatency
	}
	if r.Committed == 0 {
		r.Cost.clearPerRequest()
	}
}

// clearPerRequest marks all per-request costs as missing.
func (c *Cost) clearPerRequest() {
	cores := c.CPUBusiestCores
	*c = Cost{MsgsPerReq: None, BytesPerReq: None, MACOpsBottleneckPerReq: None, SignPerReq: None, VerifyPerReq: None, CPUBusiestCores: cores}
}

// WithoutWallTimes returns r without the values that depend on the speed of the machine that ran the simulation, so
// that a scenario always produces the same summary.
func (r *Result) WithoutWallTimes() *Result {
	if r.Sim == nil {
		return r
	}
	c, sim := *r, *r.Sim
	sim.WallS, sim.EventsPerS = 0, 0
	c.Sim = &sim
	return &c
}
