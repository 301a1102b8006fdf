// SPDX-License-Identifier: Apache-2.0

package raft

import (
	"testing"
	"time"

	"github.com/edgebft/edgebft/test/cluster"
)

// Replicas work with the minimum and the maximum of each option, and with all minima or all maxima together.
func TestExtremeOptions(t *testing.T) {
	near := cluster.OneHop() // the minimum election timeout of 1 ms must span several round trips
	near.Paths[0][0].Floor = int64(hop / 20)
	least, largest := make(map[string]int64), make(map[string]int64)
	try := func(name string, set map[string]int64) {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, setup{n: 3, clients: 8, perClient: 20, seed: 1, options: set, topology: near})
			w.finish(t, time.Minute)
		})
	}
	for _, o := range EtcdOptions() {
		least[o.Name], largest[o.Name] = o.Min, o.Max
		try(o.Name+"="+o.Format(o.Min), map[string]int64{o.Name: o.Min})
		try(o.Name+"="+o.Format(o.Max), map[string]int64{o.Name: o.Max})
	}
	try("least", least)
	try("largest", largest)
}
