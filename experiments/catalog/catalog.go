// SPDX-License-Identifier: Apache-2.0

// Package catalog provides edgebft's protocols by name. [Own] holds the protocols that another program adds. The list
// of built-in protocols is in package internal/cluster/registry.
package catalog

import (
	"github.com/edgebft/edgebft/internal/cluster/registry"
	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/protocols"
)

// Protocols returns the registry of all protocols.
func Protocols() *protocols.Registry { return new(Own).Registry() }

// IsSingleInstance reports whether e is the built-in protocol quorum, chain or zlight. Each of these protocols combines
// a Backup instance with just one of the fast instances that make up aliph or azyzzyva. The result is false for a
// custom protocol with the same name.
func IsSingleInstance(e *protocols.Entry) bool { return registry.IsSingleInstance(e) }

// IsRival reports whether a protocol is a BFT baseline for comparisons. Programs for edge nodes omit the baselines.
func IsRival(name string) bool { return registry.IsRival(name) }

// Mistakes returns the protocol variants with an injected bug.
func Mistakes() []zoo.Mistake { return registry.Mistakes() }

// WithMistakes returns a registry of all protocols and their variants with an injected bug. Use it only to search for
// violations.
func WithMistakes() *protocols.Registry { return new(Own).WithMistakes() }
