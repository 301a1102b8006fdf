// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"strings"

	"github.com/edgebft/edgebft/abstract/composition"
	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/internal/format/strict"
)

// Load reads a scenario file and applies overrides. It is not resolved yet.
func Load(path string, overrides ...string) (*Scenario, error) {
	doc, err := strict.Read(path)
	if err != nil {
		return nil, err
	}
	return FromDocument(doc, overrides...)
}

// Parse is Load for text that is already in memory. file is used in messages,
// and relative files are looked up beside it.
func Parse(file string, data []byte, overrides ...string) (*Scenario, error) {
	doc, err := strict.Parse(file, data)
	if err != nil {
		return nil, err
	}
	return FromDocument(doc, overrides...)
}

// exclusive: an override that begins with the first removes the second, a key.
var exclusive = [][2]string{
	{"duration=", "window.measure"},
	{"window.measure=", "duration"},
	{"protocol=", "compose"},
	{"compose=", "protocol"},
	{"workload.kind=open", "workload.outstanding"},
	{"workload.kind=open", "workload.think"},
	{"workload.kind=open", "workload.pauses"},
	{"workload.kind=open", "workload.phases"},
	{"workload.kind=closed", "workload.rate"},
	{"workload.kind=closed", "workload.arrivals"},
	{"workload.kind=closed", "workload.trace"},
	{"workload.kind=closed", "workload.trace_speed"},
	{"workload.trace=", "workload.rate"},
	{"workload.trace=", "workload.arrivals"},
}

// Displaced returns the keys that an override of the form key=value removes, because they would contradict it.
func Displaced(override string) []string {
	var keys []string
	for _, x := range exclusive {
		if strings.HasPrefix(override, x[0]) {
			keys = append(keys, x[1])
		}
	}
	return keys
}

// FromDocument decodes a document that may have been changed by overrides.
func FromDocument(doc *strict.Document, overrides ...string) (*Scenario, error) {
	doc = doc.Clone()
	for _, o := range overrides {
		for _, key := range Displaced(o) {
			doc.Delete(key)
		}
		if err := doc.Override(o); err != nil {
			return nil, err
		}
	}
	if doc.Has("duration") {
		if doc.Has("window.measure") {
			return nil, doc.Errorf("duration", "duration is shorthand for window.measure; give one of the two")
		}
		d := doc.At("duration")
		if d.IsMap() || d.IsList() {
			return nil, doc.Errorf("duration", "one value is needed, for example 5s")
		}
		if err := doc.SetNode("window.measure", d.Node, ""); err != nil {
			return nil, err
		}
		doc.Delete("duration")
	}
	if doc.Has(edge.Name) {
		return nil, doc.Errorf(edge.Name, "unknown key %q; did you mean %q?", edge.Name, EdgeKey)
	}
	s := Default()
	if err := doc.Decode(s); err != nil {
		return nil, err
	}
	s.doc = doc
	if len(s.Compose) > 0 && s.Protocol == "" {
		s.Protocol = composition.Name(s.parts())
	}
	return s, nil
}
