// SPDX-License-Identifier: Apache-2.0

package run

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/safecsv"
	"github.com/edgebft/edgebft/workloads/arrival"
	"github.com/edgebft/edgebft/workloads/replay"
)

// doubleClients doubles the load, and the CPU speed of the hosts that generate it.
func (x *run) doubleClients() resourceDoubling {
	d := resourceDoubling{resource: clientsResource, description: "clients", changeScenario: doubleLoad}
	d.changeHardware = func(a *assembly.Assembly) { a.Costs.Client = modifiedProfiles(a.Costs.Client, halveCPUCosts) }
	switch w := &x.s.Workload; {
	case w.Rate > 0:
		d.description = "clients, workload.rate"
	case w.Trace != "":
		d.description = "clients, requests of the trace"
	case w.Kind == "open":
		d.description = "clients, workload.arrivals"
	}
	return d
}

// doubleLoad doubles the number of clients and the request rate. It then resolves the scenario again, because the size
// of a marketplace is derived from its load.
func doubleLoad(c *scenario.Catalog, s *scenario.Scenario) error {
	doubled, err := unresolvedCopy(s)
	if err != nil {
		return err
	}
	doubled.Window, doubled.Seed, doubled.ClientHosts = s.Window, s.Seed, s.ClientHosts
	doubled.Clients, doubled.Radios = 2*s.Clients, 0
	if doubled.Interval == 0 { // otherwise, the rate follows from the number of clients
		doubled.Workload.Rate = 2 * s.Workload.Rate
	}
	for i := range doubled.Workload.Phases {
		doubled.Workload.Phases[i].Clients *= 2
	}
	doubled.Workload.Arrivals = doubleArrivals(doubled.Workload.Arrivals)
	if hasClientFaults(s) { // a fault affects a whole process, so the processes keep their size
		doubled.ClientHosts *= 2
	}
	own := *c
	if trace := s.Spec().Trace; trace != nil {
		data, err := doubleTrace(trace, s.Clients)
		if err != nil {
			return err
		}
		name := doubled.Workload.Trace
		own.Files = make(map[string]*scenario.File)
		maps.Copy(own.Files, c.Files)
		own.Files[name] = scenario.NewFile(name, name, data)
		doubled.Workload.TraceSpeed = 0 // the times are already compressed
	}
	*s = *doubled
	return s.Resolve(&own)
}

// unresolvedCopy returns an unresolved copy of a scenario, whether it was parsed or constructed in code.
func unresolvedCopy(s *scenario.Scenario) (*scenario.Scenario, error) {
	if s.Document() != nil {
		return s.Clone()
	}
	text, err := s.MarshalJSON()
	if err != nil {
		return nil, err
	}
	return scenario.Parse("rerun", text)
}

// hasClientFaults reports whether a fault names a client.
func hasClientFaults(s *scenario.Scenario) bool {
	isClient := func(n scenario.Node) bool {
		_, ok := n.Client()
		return ok
	}
	return slices.ContainsFunc(s.Faults, func(f scenario.Fault) bool {
		return slices.ContainsFunc(slices.Concat(f.Nodes, f.From, f.To, slices.Concat(f.Groups...)), isClient)
	})
}

// doubleArrivals doubles the amounts that the text of an arrival process states itself: the rates of its steps, and the
// devices of its waves.
func doubleArrivals(text string) string {
	kind, rest, hasOptions := strings.Cut(text, ":")
	if !hasOptions {
		return text
	}
	options := strings.Split(rest, ",")
	for i, option := range options {
		key, value, _ := strings.Cut(option, "=")
		if count, err := strconv.Atoi(value); err == nil && key == "devices" {
			options[i] = fmt.Sprintf("%s=%d", key, 2*count)
		} else if rate, err := arrival.ParseRate(value); err == nil && kind == arrival.Piecewise {
			options[i] = fmt.Sprintf("%s=%v", key, 2*rate)
		}
	}
	return kind + ":" + strings.Join(options, ",")
}

// doubleTrace returns a trace file with each request twice. The copies belong to the added clients, whose numbers start
// at "clients". Replaying the trace faster instead would move other requests into the window, or none.
func doubleTrace(t *replay.Trace, clients int) ([]byte, error) {
	field := func(value, offset int) string {
		if value == replay.Left {
			return ""
		}
		return strconv.Itoa(value + offset)
	}
	rows := [][]string{{"t_ms", "client", "class", "key", "size"}}
	for _, e := range t.Events {
		at := fmt.Sprintf("%d.%06d", e.At.Milliseconds(), int64(e.At%time.Millisecond))
		for _, offset := range []int{0, clients} {
			rows = append(rows, []string{at, field(e.Client, offset), e.Class, field(e.Key, 0), field(e.Size, 0)})
		}
	}
	var file bytes.Buffer
	w := safecsv.NewWriter(&file)
	for _, row := range rows {
		if err := w.Write(row); err != nil {
			return nil, err
		}
	}
	w.Flush()
	return file.Bytes(), w.Error()
}
