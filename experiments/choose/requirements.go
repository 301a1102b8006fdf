// SPDX-License-Identifier: Apache-2.0

package choose

import (
	"embed"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/protocols"
)

// Need describes a cluster, its load, and the requirements.
type Need struct {
	Schema int    `key:"schema" min:"1" max:"1" doc:"version of this file format"`
	Name   string `key:"name" doc:"name of the results: letters, digits, '.', '_' and '-'"`

	Nodes    int    `key:"nodes" min:"1" max:"100" doc:"number of machines that can run a replica"`
	Topology string `key:"topology" doc:"topology name or file: the machines' locations and the links between them"`
	Costs    string `key:"costs" doc:"name or file of the machines' CPU profile; defaults to the topology's profile"`

	Sites *scenario.Sites `key:"sites" json:",omitempty" doc:"sites of the latency table or topology to use, by name; all by default"`

	Workload string      `key:"workload" doc:"the replicated application"`
	Clients  int         `key:"clients" min:"1" max:"100000" doc:"number of clients; defaults to as many as the load needs"`
	Rate     strict.Rate `key:"rate" min:"1" max:"1000000000000" doc:"expected total request rate"`

	// Devices specifies the load as an alternative to Clients and Rate. If it is set, [Load] fills in the defaults of
	// Radios, Portals and Interval, and derives Rate.
	Devices  int             `key:"devices" json:",omitempty" min:"1" max:"500000" doc:"number of devices, which use the marketplace through portals; replaces clients and rate"`
	Radios   int             `key:"radios" json:",omitempty" min:"1" max:"2048" doc:"number of radios that the devices share; by default one per device, up to 2000"`
	Portals  int             `key:"portals" json:",omitempty" min:"1" max:"64" doc:"number of portals, on the boards of the replicas; by default one more than survive"`
	Interval strict.Duration `key:"interval" json:",omitempty" min:"1000000" max:"3600000000000000" doc:"mean time between two transactions of one device; 10s by default"`

	Faults  string          `key:"faults" enum:"crash,cross-fault,byzantine" doc:"fault model; cross-fault tolerates Byzantine replicas while a majority is correct and synchronous"`
	Survive int             `key:"survive" min:"1" max:"33" doc:"number of simultaneous faults to tolerate"`
	Latency strict.Duration `key:"latency" min:"1000000" max:"3600000000000" doc:"maximum 99th percentile latency"`
	// A Pause or Budget of 0 means no limit.
	Pause  strict.Duration `key:"pause" max:"3600000000000" doc:"maximum outage after a leader crash; unlimited by default"`
	Budget strict.Milli    `key:"budget" max:"1000000000000" doc:"maximum cost in US dollars per million transactions; unlimited by default"`

	Rivals bool `key:"rivals" doc:"also evaluate the baseline protocols, which the edge daemon does not include"`
	Tune   bool `key:"tune" doc:"tune each protocol for the lowest 99th percentile latency at the expected load; true by default, unless the description has devices"`
}

// SetDefaults implements strict.Defaulter.
func (n *Need) SetDefaults() {
	*n = Need{Schema: 1, Name: "cluster", Nodes: 4, Topology: "lan", Workload: "market", Rate: 100_000_000, Faults: "byzantine", Survive: 1, Latency: strict.Duration(time.Second), Tune: true}
}

//go:embed examples/*.yaml
var examples embed.FS

// Examples lists the built-in example descriptions of a cluster and its requirements.
func Examples() []string {
	entries, err := examples.ReadDir("examples")
	if err != nil { // reading an embedded directory cannot fail
		panic(err)
	}
	var names []string
	for _, e := range entries {
		names = append(names, strings.TrimSuffix(e.Name(), ".yaml"))
	}
	return names
}

var conflictingLoadKeys = map[string][]string{"devices": {"rate", "clients"}, "rate": {"devices", "radios", "portals", "interval"}}

// Load reads the description of a cluster and its requirements. The parameter file is the name of an example, a path,
// or "" for the defaults. The parameter "set" holds overrides of the form key=value.
func Load(file string, set ...string) (*Need, error) {
	doc, err := strict.Parse("command line", []byte("{}"))
	switch {
	case slices.Contains(Examples(), file):
		var text []byte
		if text, err = examples.ReadFile(path.Join("examples", file+".yaml")); err == nil {
			doc, err = strict.Parse(file, text)
		}
	case file != "" && !strings.ContainsAny(file, "./"):
		return nil, fmt.Errorf("%q is neither a file nor a built-in example%s", file, strict.Suggest(file, Examples()))
	case file != "":
		doc, err = strict.Read(file)
		if err == nil && doc.Root.Line == 0 {
			err = doc.Errorf("", "the file is empty; describe the cluster (edgebft schema choose), or omit the file")
		}
	}
	if err != nil {
		return nil, err
	}
	// The load is given either as devices, or as a rate and clients. An override of one form removes the other form from
	// the file.
	for _, s := range set {
		key, _, _ := strings.Cut(s, "=")
		for _, other := range conflictingLoadKeys[key] {
			doc.Delete(other)
		}
	}
	for _, s := range set {
		if err := doc.Override(s); err != nil {
			return nil, err
		}
	}
	n := new(Need)
	n.SetDefaults()
	if err := doc.Decode(n); err != nil {
		return nil, err
	}
	if !strict.IsName(n.Name) {
		return nil, doc.Errorf("name", "%q is not a valid name: use lower-case letters, digits, '.', '_' and '-'", n.Name)
	}
	if err := n.resolveDevices(doc); err != nil {
		return nil, err
	}
	return n, nil
}

// faultModel returns the required fault model. Fault models are ordered from weakest to strongest.
func (n *Need) faultModel() protocols.FaultModel {
	for _, m := range []protocols.FaultModel{protocols.Crash, protocols.CrossFault} {
		if m.String() == n.Faults {
			return m
		}
	}
	return protocols.Byzantine
}

// JSONSchema returns the JSON Schema of [Need].
func JSONSchema() map[string]any {
	return strict.JSONSchema(new(Need), "edgebft choose", "A cluster, its load, and the requirements.")
}
