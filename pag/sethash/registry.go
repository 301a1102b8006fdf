// SPDX-License-Identifier: Apache-2.0

package sethash

import (
	"fmt"
	"strings"
)

const (
	// ModelledPrefix is the name prefix of the simulation-only substitutes that Modelled returns.
	ModelledPrefix = "modelled-"
	pooledPrefix   = "pooled-"
)

// schemes lists the constructors of the real schemes. A scheme is constructed only when New is asked for it.
var schemes = []struct {
	name string
	new  func(name string) Scheme
}{
	{"ristretto255", func(string) Scheme { return ristretto{} }},
	{"modexp-512", func(name string) Scheme { return newModexp(name, rsa155) }},
	{"modexp-1024", func(name string) Scheme { return newModexp(name, rsa1024) }},
	{"modexp-2048", func(name string) Scheme { return newModexp(name, rsa2048) }},
}

// Names returns the names that New accepts, in a stable order. The prefix "modelled-" selects the substitute that
// Modelled returns. The prefix "pooled-" makes a modexp scheme take its secrets from a fixed, public set of primes,
// because generating primes would dominate a simulation's run time.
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
			m.pool = newPrimePool()
			m.name = name
			return m, nil
		}
	}
	return nil, fmt.Errorf("unknown homomorphic hash %q; choose one of %s", name, strings.Join(Names(), ", "))
}
