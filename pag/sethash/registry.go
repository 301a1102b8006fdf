// SPDX-License-Identifier: Apache-2.0

package sethash

import (
	"fmt"
	"strings"
)

const (
	// ModelledPrefix begins the names of schemes that only cost what others do.
	ModelledPrefix = "modelled-"
	pooledPrefix   = "pooled-"
)

// schemes lists what there is. New makes a fresh one, so that nobody pays for what another one
// uses.
var schemes = []struct {
	name string
	new  func(name string) Scheme
}{
	{"ristretto255", func(string) Scheme { return ristretto{} }},
	{"modexp-512", func(name string) Scheme { return newModexp(name, rsa155) }},
	{"modexp-1024", func(name string) Scheme { return newModexp(name, rsa1024) }},
	{"modexp-2048", func(name string) Scheme { return newModexp(name, rsa2048) }},
}

// Names lists the schemes that New knows, in an order that does not change, for an option of a
// protocol. With "modelled-" before its name each is replaced by Modelled. With "pooled-" the
// modexp ones take their secrets from a fixed set of primes that everybody knows, because
// finding new ones takes most of the time of a simulation; nothing else changes.
func Names() []string {
	var names []string
	for _, prefix := range []string{"", pooledPrefix, ModelledPrefix} {
		for _, s := range schemes {
			if prefix != pooledPrefix || strings.HasPrefix(s.name, "modexp") {
				names = append(names, prefix+s.name)
			}
		}
	}
	return names
}

// New returns the scheme with this name.
func New(name string) (Scheme, error) {
	base, modelled := strings.CutPrefix(name, ModelledPrefix)
	base, pooled := strings.CutPrefix(base, pooledPrefix)
	for _, e := range schemes {
		if e.name != base || modelled && pooled {
			continue
		}
		s := e.new(base)
		if modelled {
			return Modelled(s), nil
		}
		if !pooled {
			return s, nil
		}
		if m, ok := s.(*modexp); ok {
			m.pool = newPool()
			m.name = name
			return m, nil
		}
	}
	return nil, fmt.Errorf("unknown homomorphic hash %q; choose one of %s", name, strings.Join(Names(), ", "))
}
