// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"reflect"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
)

// faultKey is a key that a kind of fault accepts.
type faultKey struct {
	Name     string `json:"name"`
	Required bool   `json:"required"`
	Doc      string `json:"doc"`
}

func listFaults() (all []listEntry) {
	for _, kind := range scenario.FaultKinds() {
		l, accepted := listEntry{Name: kind.Name, Doc: kind.Doc}, slices.Concat(kind.Need, kind.May, []string{"at", "on"})
		if !kind.Instant {
			accepted = append(accepted, "for")
		}
		for field := range reflect.TypeFor[scenario.Fault]().Fields() {
			if key := field.Tag.Get("key"); slices.Contains(accepted, key) {
				l.Keys = append(l.Keys, faultKey{key, slices.Contains(kind.Need, key), field.Tag.Get("doc")})
			}
		}
		all = append(all, l)
	}
	return all
}

func describeAttacks(attacks []protocols.Attack) (all []listEntry) {
	for _, a := range attacks {
		all = append(all, listEntry{Name: a.Name, Doc: a.Doc, Options: describeOptions(a.Options)})
	}
	return all
}

// listAttacks resolves the argument of "list attacks": a generic attack, PROTOCOL or PROTOCOL/ATTACK. It returns the
// attacks in scope and the name of the requested attack, if any. Different protocols may use the same name for
// different attacks.
func listAttacks(c *scenario.Catalog, argument string) (all []listEntry, name string, err error) {
	requested := func(a protocols.Attack) bool { return a.Name == argument }
	if argument == "" || slices.ContainsFunc(c.Attacks, requested) {
		return describeAttacks(c.Attacks), argument, nil
	}
	protocol, attack, qualified := strings.Cut(argument, "/")
	e, err := c.Registry.Lookup(protocol)
	if err == nil {
		return describeAttacks(slices.Concat(e.Attacks, c.Attacks)), attack, nil
	}
	if qualified {
		return nil, "", exit.Wrap(exit.Usage, err)
	}
	var candidates []string
	for _, protocol := range c.Registry.Names() {
		if e, err := c.Registry.Lookup(protocol); err == nil && slices.ContainsFunc(e.Attacks, requested) {
			candidates = append(candidates, protocol+"/"+argument)
		}
	}
	if len(candidates) > 0 {
		return nil, "", exit.Errorf(exit.Usage, "attack %q needs its protocol: %s", argument, strings.Join(candidates, ", "))
	}
	return describeAttacks(c.Attacks), argument, nil
}

func faultKeyRows(keys []faultKey) (rows [][]string) {
	for _, k := range keys {
		required := ""
		if k.Required {
			required = "yes"
		}
		rows = append(rows, []string{k.Name, required, k.Doc})
	}
	return rows
}
