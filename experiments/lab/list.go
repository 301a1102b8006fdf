// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/choose"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/experiments/sweep"
	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/follow/relay"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// listEntry is one line of edgebft list.
type listEntry struct {
	Name string `json:"name"`
	Doc  string `json:"doc"`
	// The following fields are set only for protocols.
	Replicas   string   `json:"replicas,omitempty"`
	FaultModel string   `json:"fault_model,omitempty"`
	Finality   string   `json:"finality,omitempty"`
	Hosts      []string `json:"hosts,omitempty"`
	Paper      string   `json:"paper,omitempty"`
	// Throughput is nil if the protocol does not declare a guaranteed share of throughput.
	Throughput *throughputShare `json:"throughput,omitempty"`
	// For injected bugs only: Of is the correct protocol, and Breaks is the property that the bug violates.
	Of     string `json:"of,omitempty"`
	Breaks string `json:"breaks,omitempty"`
	// Question is set only for suites.
	Question string         `json:"question,omitempty"`
	Options  []listedOption `json:"options,omitempty"`
	// Keys is set only for faults.
	Keys []faultKey `json:"keys,omitempty"`
	// Source is the file content of a topology or profile, which users can edit and pass to other commands.
	Source string `json:"source,omitempty"`
}

// throughputShare is protocols.ThroughputShare with the keys of the JSON output.
type throughputShare struct {
	AfterGST  int    `json:"after_gst_percent"`
	Byzantine int    `json:"byzantine_percent,omitempty"`
	Reason    string `json:"reason,omitempty"`
}

type listedOption struct {
	Name    string `json:"name"`
	Default string `json:"default"`
	Allowed string `json:"allowed"`
	Doc     string `json:"doc"`
	// AtLeast is the lower bound of a topology-dependent timeout, as formulas in the delays R, C, B and P of
	// docs/concepts/timeouts.md.
	AtLeast string `json:"at_least,omitempty"`
	// Tune lists the values that edgebft tune tries.
	Tune []string `json:"tune,omitempty"`
}

// Listable are the possible arguments of List.
var Listable = []string{"protocols", "attacks", "member-attacks", "faults", "points", "workloads", "topologies", "profiles", "suites", "metrics", "mistakes"}

// List prints the entries of one category (see Listable), one line each. If name is not empty, it prints the details of
// that entry.
func List(w IO, what, name string) error {
	if what == "topologies" && strings.ContainsAny(name, `./\`) {
		return ListTopology(w, name)
	}
	var all []listEntry
	switch what {
	case "protocols":
		all = listProtocols(w.catalog().Registry)
	case "attacks":
		var err error
		if all, name, err = listAttacks(w.catalog(), name); err != nil {
			return err
		}
	case "member-attacks":
		for _, g := range []scenario.Gossip{{Way: scenario.WayPAG, Roster: "signed"}, {Way: scenario.WayPush}} {
			all = append(all, describeAttacks(g.Attacks())...)
		}
		all = append(all, describeAttacks(relay.ValidatorAttacks(nil))...)
	case "faults":
		all = listFaults()
	case "points":
		all = listFailpoints(w.catalog())
	case "mistakes":
		all = listInjectedBugs()
	case "workloads":
		for _, a := range w.catalog().Apps {
			all = append(all, listEntry{Name: a.Name, Doc: a.Doc, Options: describeOptions(a.Options)})
		}
	case "topologies":
		for _, n := range topology.Names() {
			t, err := topology.Load(n)
			if err != nil {
				return err
			}
			source, err := topology.Source(n)
			if err != nil {
				return err
			}
			all = append(all, listEntry{Name: n, Doc: t.Doc, Source: string(source)})
		}
		for _, t := range w.Own.Named() {
			all = append(all, listEntry{Name: t.Name, Doc: t.Doc, Source: string(t.Source)})
		}
	case "profiles":
		return listProfiles(w, name)
	case "metrics":
		for _, m := range stats.Metrics() {
			all = append(all, listEntry{Name: m.Name, Doc: m.Axis()})
		}
	case "suites":
		for _, n := range suite.Names() {
			s, err := suite.Load(n, "")
			if err != nil {
				return err
			}
			all = append(all, listEntry{Name: n, Doc: s.Doc, Question: s.Question})
		}
	default:
		return exit.Errorf(exit.Usage, "cannot list %q%s", what, protocols.Suggest(what, Listable))
	}
	if name != "" {
		var names []string
		for _, l := range all {
			if names = append(names, l.Name); l.Name == name {
				return printDetails(w, l)
			}
		}
		return exit.Errorf(exit.Usage, "no %q among the %s%s", name, what, protocols.Suggest(name, names))
	}
	if w.JSON {
		for i := range all {
			all[i].Source = "" // the source is printed only for a single entry
		}
		return w.printJSON(all)
	}
	return writeList(w, what, all)
}

// writeList prints the table of a category.
func writeList(w IO, what string, all []listEntry) error {
	footer, total := "", len(all)
	if w.Brief {
		all = mainEntries(what, all, w.Own)
	}
	wide := what == "protocols" && !w.Brief
	if wide {
		footer = protocolsLegend
	} else if len(all) < total {
		footer = fmt.Sprintf("%d more: edgebft list %s --all\n", total-len(all), what)
	}
	rows := make([][]string, len(all))
	header := []string{"name", "description"}
	for i, l := range all {
		rows[i] = []string{l.Name, l.Doc}
		if wide {
			rows[i] = []string{l.Name, l.Replicas, l.FaultModel, l.Finality, strings.Join(l.Hosts, ", "), l.Doc}
			header = []string{"name", "replicas", "faults", "finality", "hosts", "description"}
		} else if what == "protocols" {
			rows[i] = []string{l.Name, l.Replicas, l.Doc}
			header = []string{"name", "replicas", "description"}
		}
		if what == "mistakes" {
			rows[i] = []string{l.Name, l.Breaks, l.Paper, l.Doc}
			header = []string{"name", "breaks", "source", "injected bug"}
		}
		if what == "suites" {
			rows[i] = []string{l.Name, l.Question}
			header = []string{"name", "question"}
		}
	}
	if err := sweep.WriteTable(w.Out, header, rows); err != nil {
		return err
	}
	_, err := fmt.Fprint(w.Out, footer)
	return err
}

// protocolsLegend explains the columns of the table of protocols.
const protocolsLegend = `faults: crash: replicas stop; byzantine: arbitrary faults; cross-fault: arbitrary faults while a majority is correct and synchronous
finality: immediate: execution is final; speculative: a replica may roll back, but never a request that a client has completed
`

// listFailpoints lists the failpoints of all protocols and of the hosts, without duplicates.
func listFailpoints(c *scenario.Catalog) []listEntry {
	found := slices.Clone(c.Points)
	for _, name := range c.Registry.Names() {
		if e, err := c.Registry.Lookup(name); err == nil {
			found = append(found, e.Points...)
		}
	}
	slices.SortFunc(found, func(a, b protocols.Point) int { return strings.Compare(a.Name, b.Name) })
	found = slices.CompactFunc(found, func(a, b protocols.Point) bool { return a.Name == b.Name })
	all := make([]listEntry, len(found))
	for i, p := range found {
		all[i] = listEntry{Name: p.Name, Doc: p.Doc}
	}
	return all
}

func listProtocols(reg *protocols.Registry) []listEntry {
	var all []listEntry
	for _, name := range reg.Names() {
		e, err := reg.Lookup(name)
		if err != nil {
			continue
		}
		l := listEntry{Name: name, Doc: e.Doc, FaultModel: e.FaultModel.String(), Finality: e.Finality.String(), Paper: e.Paper, Options: describeOptions(e.Options)}
		if e.Throughput.AfterGST > 0 {
			l.Throughput = (*throughputShare)(&e.Throughput)
		}
		// The number of replicas is linear in f.
		per := e.Replicas(2) - e.Replicas(1)
		l.Replicas = fmt.Sprintf("%df+%d", per, e.Replicas(1)-per)
		for _, h := range []struct {
			bit  protocols.Hosts
			name string
		}{{protocols.OnSimulator, "sim"}, {protocols.OnTCP, "tcp"}, {protocols.Native, "native"}} {
			if e.Hosts&h.bit != 0 {
				l.Hosts = append(l.Hosts, h.name)
			}
		}
		all = append(all, l)
	}
	return all
}

func describeOptions(decl []protocols.Option) []listedOption {
	var out []listedOption
	for _, d := range decl {
		o := listedOption{Name: d.Name, Default: d.Format(d.Default), Doc: d.Doc, Allowed: d.Format(d.Min) + " to " + d.Format(d.Max)}
		switch d.Kind {
		case protocols.OptionBool:
			o.Allowed = "true, false"
		case protocols.OptionChoice:
			o.Allowed = strings.Join(d.Choices, ", ")
		}
		var terms []string
		if d.Hops > 0 {
			terms = append(terms, fmt.Sprintf("%dR", d.Hops))
		}
		if d.ClientHops > 0 {
			terms = append(terms, fmt.Sprintf("%dC", d.ClientHops))
		}
		o.AtLeast = strings.Join(terms, "+")
		if d.Batches > 0 {
			o.AtLeast += fmt.Sprintf(", %dB", d.Batches)
		}
		if d.Passes > 0 {
			o.AtLeast += fmt.Sprintf(", %dP", d.Passes)
		}
		for _, v := range d.Tune {
			o.Tune = append(o.Tune, d.Format(v))
		}
		out = append(out, o)
	}
	return out
}

func printDetails(w IO, l listEntry) error {
	if w.JSON {
		return w.printJSON(l)
	}
	if l.Source != "" {
		_, err := io.WriteString(w.Out, l.Source)
		return err
	}
	fmt.Fprintf(w.Out, "%s: %s\n", l.Name, l.Doc)
	if l.Question != "" {
		fmt.Fprintln(w.Out, l.Question)
	}
	if l.Of != "" {
		_, err := fmt.Fprintf(w.Out, "variant of %s; breaks %s; source: %s\n", l.Of, l.Breaks, l.Paper)
		return err
	}
	if l.Paper != "" {
		fmt.Fprintf(w.Out, "%s; %s replicas, fault model %s, %s finality\n", l.Paper, l.Replicas, l.FaultModel, l.Finality)
		fmt.Fprintf(w.Out, "throughput: %s\n", protocols.ThroughputShare(*cmp.Or(l.Throughput, new(throughputShare))))
	}
	if len(l.Keys) > 0 {
		return sweep.WriteTable(w.Out, []string{"key", "required", "description"}, faultKeyRows(l.Keys))
	}
	if len(l.Options) == 0 {
		return nil
	}
	rows, legend, passLegend := make([][]string, len(l.Options)), "", ""
	for i, o := range l.Options {
		if o.AtLeast != "" {
			o.Default = fmt.Sprintf("max(%s, %s)", o.Default, o.AtLeast)
			legend = "R and C are the topology's worst-case message delays between replicas, and between a client and a replica.\n"
		}
		if strings.ContainsAny(o.AtLeast, "BP") {
			passLegend = "B is the time to transmit a batch, and P the latency of a request that passes through all replicas with one.\n"
		}
		if len(o.Tune) > 0 {
			o.Doc += "; tunable: " + strings.Join(o.Tune, ", ")
		}
		rows[i] = []string{o.Name, o.Default, o.Allowed, o.Doc}
	}
	if err := sweep.WriteTable(w.Out, []string{"option", "default", "allowed", "description"}, rows); err != nil {
		return err
	}
	_, err := io.WriteString(w.Out, legend+passLegend)
	return err
}

// UnknownFlag adds a suggestion of the most similar flag to an unknown-flag error.
func UnknownFlag(err error, name string, known []string) error {
	return fmt.Errorf("%w%s", err, protocols.Suggest(name, known))
}

// Schema prints a JSON Schema.
func Schema(w IO, what string) error {
	switch what {
	case "scenario":
		return w.printJSON(w.withCustomInstances(scenario.JSONSchema()))
	case "suite":
		return w.printJSON(w.withCustomInstances(suite.JSONSchema()))
	case "result":
		return w.printJSON(result.JSONSchema())
	case "choose":
		return w.printJSON(choose.JSONSchema())
	case "topology":
		return w.printJSON(topology.JSONSchema())
	case "cluster":
		return w.printJSON(strict.JSONSchema(node.Cluster{}, "edgebft cluster", "A cluster of real processes: "+node.ClusterFile+"."))
	case "node":
		return w.printJSON(strict.JSONSchema(node.Node{}, "edgebft node", "One process of a cluster: "+node.NodeFile+"."))
	case "genesis":
		return w.printJSON(strict.JSONSchema(founding.File{}, "edgebft genesis", "The initial state of a marketplace: "+founding.Name+"."))
	case "founders":
		return w.printJSON(strict.JSONSchema(founders.Description{}, "edgebft founders", "Description of a new marketplace, from which its genesis is built."))
	case "entry":
		return w.printJSON(strict.JSONSchema(founders.Entry{}, "edgebft entry", "One party's signed entry for a marketplace genesis."))
	}
	return exit.Errorf(exit.Usage, "unknown schema %q%s", what, protocols.Suggest(what, []string{"scenario", "suite", "result", "topology", "choose", "cluster", "node", "genesis", "founders", "entry"}))
}

// withCustomInstances adds the custom protocol instances of the program to each enum in a JSON Schema that lists the
// instances available to a composition.
func (w IO) withCustomInstances(schema map[string]any) map[string]any {
	if w.Own == nil {
		return schema
	}
	var walk func(x any)
	walk = func(x any) {
		switch x := x.(type) {
		case []any:
			for _, v := range x {
				walk(v)
			}
		case map[string]any:
			if names, ok := x["enum"].([]any); ok && slices.Equal(names, scenario.InstanceNames()) {
				for i := range w.Own.Instances {
					names = append(names, w.Own.Instances[i].Name)
				}
				x["enum"] = names
				return
			}
			for _, v := range x { //lint:allow determinism the entries are independent of each other
				walk(v)
			}
		}
	}
	walk(schema)
	return schema
}
