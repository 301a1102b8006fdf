// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"encoding/json"
	"errors"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/abstract/backup"
	"github.com/edgebft/edgebft/abstract/composition"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/protocols"
)

// Instance is one kind of instance in a composition. In a file it is a plain name or, if it has parameters, a mapping
// such as {backup: {over: pbft, k: 1}}.
type Instance struct{ composition.Part }

// backupParams holds the parameters of a backup instance in a scenario file.
type backupParams struct {
	Over   string `key:"over" doc:"name of the underlying total-order protocol; pbft if left out"`
	K      int    `key:"k" min:"1" max:"1048576" doc:"requests that the first instance of a consecutive series commits before it ends; 1 if left out"`
	Growth int    `key:"growth" min:"1" max:"1024" doc:"factor by which the quota grows with each further instance of the series; 2 if left out"`
	Cap    int    `key:"cap" min:"1" max:"1048576" doc:"maximum number of requests that one instance commits; 2048 if left out"`
}

// backupSpec is the file format of an Instance with parameters.
type backupSpec struct {
	Backup backupParams `key:"backup" doc:"instance that always commits a quota of requests through another protocol and then aborts"`
}

func (i Instance) backupSpec() backupSpec {
	return backupSpec{backupParams{Over: i.Over, K: int(i.Quota.First), Growth: int(i.Quota.Growth), Cap: int(i.Quota.Cap)}}
}

// DecodeNode implements strict.NodeDecoder.
func (i *Instance) DecodeNode(v *strict.Value) error {
	if !v.IsMap() {
		name, err := v.Text()
		if err != nil {
			return err
		}
		i.Kind = name // Scenario.Resolve validates the name later
		return nil
	}
	pairs, err := v.Pairs()
	if err != nil {
		return err
	}
	if len(pairs) != 1 {
		return v.Errorf("an instance has one name, not %d; write for example quorum, or {backup: {over: pbft}}", len(pairs))
	}
	if i.Kind = pairs[0].Key; i.Kind != "backup" {
		return v.Errorf("%s takes no parameters; write %s alone", i.Kind, i.Kind)
	}
	var w backupSpec
	if err := v.Decode(&w); err != nil {
		return err
	}
	p := &w.Backup
	i.Over, i.Quota = p.Over, backup.Quota{First: uint64(p.K), Growth: uint64(p.Growth), Cap: uint64(p.Cap)}
	return nil
}

// isParameterless reports whether the instance has no parameters, so that its name describes it fully.
func (i Instance) isParameterless() bool { return i.Over == "" && i.Quota == backup.Quota{} }

// Base implements strict.Based.
func (i Instance) Base() any {
	if i.isParameterless() {
		return i.Kind
	}
	return i.backupSpec()
}

// EncodeText implements strict.TextEncoder.
func (i Instance) EncodeText() any {
	if i.isParameterless() {
		return i.Kind
	}
	return strict.Text(i.backupSpec(), nil)
}

// JSONSchema implements strict.Schematic.
func (i Instance) JSONSchema() map[string]any {
	with := strict.JSONSchema(backupSpec{}, "", "")
	for _, key := range []string{"$schema", "title", "description"} {
		delete(with, key)
	}
	with["required"] = []any{"backup"}
	return map[string]any{"anyOf": []any{map[string]any{"enum": InstanceNames()}, with}}
}

// InstanceNames lists the instance kinds that the JSON schema allows.
func InstanceNames() (names []any) {
	for _, k := range composition.Kinds() {
		names = append(names, k)
	}
	return names
}

// Entry returns the protocol of a resolved scenario: either a registered protocol or the scenario's composition.
func (s *Scenario) Entry() *protocols.Entry { return s.entry }

// resolveProtocol looks up the scenario's protocol in the registry, or builds it from the instances in s.Compose.
func (s *Scenario) resolveProtocol(c *Catalog) error {
	r := c.Registry
	if s.doc.HasKey("compose") || len(s.Compose) > 0 {
		if s.doc.HasKey("protocol") {
			return s.doc.Errorf("compose", "compose and protocol are mutually exclusive; leave one of the two out")
		}
		return s.buildComposition(c)
	}
	if s.Protocol == "" {
		return s.doc.Errorf("protocol", "a scenario needs a protocol; known: %s; or compose: [quorum, chain, backup]", strings.Join(r.Names(), ", "))
	}
	var err error
	if s.entry, err = r.Lookup(s.Protocol); err != nil {
		return s.doc.Errorf("protocol", "%v", err)
	}
	if !s.entry.Complete {
		return s.doc.Errorf("protocol", "%s is an instance that works only inside a composition", s.Protocol)
	}
	return nil
}

func (s *Scenario) compositionParts() []composition.Part {
	parts := make([]composition.Part, len(s.Compose))
	for i := range s.Compose {
		parts[i] = s.Compose[i].Part
	}
	return parts
}

func (s *Scenario) buildComposition(c *Catalog) error {
	parts := s.compositionParts()
	e, err := composition.Source{Lookup: c.Registry.Lookup, Own: c.Instances}.New(parts)
	var at *composition.PartError
	switch {
	case errors.As(err, &at):
		return s.doc.Errorf("compose["+strconv.Itoa(at.Part)+"]", "%v", at.Err)
	case err != nil:
		return s.doc.Errorf("compose", "%v", err)
	}
	// Pass the entry through a temporary registry, which fills in the defaults that every entry gets.
	if s.entry, err = protocols.NewRegistry(e).Lookup(e.Name); err != nil {
		return err
	}
	withDefaults := make([]Instance, len(parts))
	for i := range parts {
		withDefaults[i].Part = parts[i].Settled()
	}
	s.Compose, s.Protocol = withDefaults, e.Name
	return nil
}

// Selection encodes the scenario's protocol as one command-line argument: a protocol name, or a composition as a list
// in brackets. Select parses it.
func (s *Scenario) Selection() string {
	if len(s.Compose) == 0 {
		return s.Protocol
	}
	parts := make([]any, len(s.Compose))
	for i, p := range s.Compose {
		parts[i] = p.EncodeText()
	}
	b, err := json.Marshal(parts)
	if err != nil { // unreachable: parts holds only strings and numbers
		panic("scenario: " + err.Error())
	}
	return string(b)
}

// Select parses the output of [Scenario.Selection] and returns the protocol. For a composition it also returns the
// instances.
func Select(r *protocols.Registry, selection string) (*protocols.Entry, []Instance, error) {
	return (&Catalog{Registry: r}).Select(selection)
}

// Select is like the package-level Select, but also accepts the catalog's custom instances.
func (c *Catalog) Select(selection string) (*protocols.Entry, []Instance, error) {
	s := Default()
	s.Protocol = selection
	if strings.HasPrefix(selection, "[") {
		var err error
		if s, err = Parse("", []byte("{}"), "compose="+selection); err != nil {
			return nil, nil, err
		}
	}
	if err := s.resolveProtocol(c); err != nil {
		return nil, nil, err
	}
	return s.entry, s.Compose, nil
}
