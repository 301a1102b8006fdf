// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"strings"

	"github.com/edgebft/edgebft/abstract/composition"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/cluster/portalkey"
	"github.com/edgebft/edgebft/internal/consensus/edge"
)

// Load reads a scenario file and applies the overrides. The returned scenario is not resolved yet.
func Load(path string, overrides ...string) (*Scenario, error) {
	doc, err := strict.Read(path)
	if err != nil {
		return nil, err
	}
	return FromDocument(doc, overrides...)
}

// Parse is like Load, but for text in memory. The parameter file is the name for error messages, and relative paths are
// looked up in that file's directory.
func Parse(file string, data []byte, overrides ...string) (*Scenario, error) {
	doc, err := strict.Parse(file, data)
	if err != nil {
		return nil, err
	}
	return FromDocument(doc, overrides...)
}

// displacedKeys lists {prefix, key} pairs: an override that starts with prefix removes key from the document.
var displacedKeys = [][2]string{
	{"duration=", "window.measure"},
	{"window.measure=", "duration"},
	{"devices=", "clients"},
	{"clients=", "devices"},
	{"radios=", "client_hosts"},
	{"client_hosts=", "radios"},
	{"portals=", "gateways.count"},
	{"portals=0", "gateways"},
	{"gateways=", "portals"},
	{"interval=", "workload.rate"},
	{"interval=", "workload.kind"},
	{"workload.rate=", "interval"},
	{"workload.trace=", "interval"},
	{"workload.kind=closed", "interval"},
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
	key, _, _ := strings.Cut(override, "=")
	keys := portalkey.Displaced(key)
	for _, x := range displacedKeys {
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
	if err := expandShorthand(doc, "duration", "window.measure", "5s"); err != nil {
		return nil, err
	}
	if err := expandShorthand(doc, "devices", "clients", "1000"); err != nil {
		return nil, err
	}
	if err := expandPortalSection(doc); err != nil {
		return nil, err
	}
	if doc.Has(edge.Name) {
		return nil, doc.Errorf(edge.Name, "unknown key %q; did you mean %q?", edge.Name, EdgeKey)
	}
	s := Default()
	if err := doc.Decode(s); err != nil {
		return nil, err
	}
	s.doc = doc
	if (s.Portals > 0 || s.Federation != nil) && !doc.Has("workload.app") { // portals serve only the marketplace
		s.Workload.App = "market"
	}
	if len(s.Compose) > 0 && s.Protocol == "" {
		s.Protocol = composition.Name(s.compositionParts())
	}
	return s, nil
}

// expandShorthand moves the value of a shorthand to the key that it stands for.
func expandShorthand(doc *strict.Document, shorthand, key, example string) error {
	v := doc.At(shorthand)
	switch {
	case v == nil:
		return nil
	case doc.Has(key):
		return doc.Errorf(shorthand, "%s is shorthand for %s; give one of the two", shorthand, key)
	case v.IsMap() || v.IsList():
		return doc.Errorf(shorthand, "one value is needed, for example %s", example)
	}
	doc.Delete(shorthand)
	return doc.SetNode(key, v.Node, "")
}
