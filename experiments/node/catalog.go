// SPDX-License-Identifier: Apache-2.0

package node

import (
	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/cluster/registry"
)

// Catalog returns the catalog for the scenario of a cluster: protocols and applications. Topologies and machine
// profiles are known by name only, because a daemon does not use their contents.
func Catalog() *scenario.Catalog { return CatalogOf(nil) }

// CatalogOf is like [Catalog], but includes the protocols, applications and topologies that a program adds.
func CatalogOf(own *catalog.Own) *scenario.Catalog {
	return cluster.Catalog(own.Registry(), (*registry.Own)(own))
}

// Add adds a program's custom protocol instances, applications and topologies to a catalog. The catalog must already
// contain the program's custom protocols.
func Add(c *scenario.Catalog, own *catalog.Own) { cluster.Extend(c, (*registry.Own)(own)) }
