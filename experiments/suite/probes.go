// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strconv"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/workloads"
)

// placeholderClientCount is the placeholder for "clients: auto" in the scenario from which a search's id is computed.
// It is large enough for any value of client_hosts.
const placeholderClientCount = 4096

// SearchesClients reports whether the cell is a search over the clients of a closed loop. Other searches vary the rate.
func (c *Cell) SearchesClients() bool {
	return c.Auto != nil && c.Scenario.Workload.Kind == workloads.Closed
}

// At returns the cell that the search c runs to try the given rate.
func (c *Cell) At(rate strict.Rate) (*Cell, error) { return c.newProbe(ratePath, rate.String()) }

// WithClients returns the cell that the search c runs to try n clients, on at most n hosts. If the window is adaptive,
// w gives the minimum lengths of the warm-up, the measurement and the cool-down.
func (c *Cell) WithClients(n int, w scenario.Window) (*Cell, error) {
	set := []string{"client_hosts=" + strconv.Itoa(min(n, c.Scenario.ClientHosts))}
	if c.Scenario.Window.Precision > 0 {
		set = append(set, "window.warmup="+w.Warmup.String(), "window.measure="+w.Measure.String(),
			"window.cooldown="+w.Cooldown.String())
	}
	return c.newProbe(clientsPath, strconv.Itoa(n), set...)
}

func (c *Cell) newProbe(path, load string, overrides ...string) (*Cell, error) {
	s, err := c.Scenario.Clone(append(overrides, path+"="+load)...)
	if err != nil {
		return nil, err
	}
	if err := s.Resolve(c.catalog); err != nil {
		return nil, err
	}
	probed := func(axes []scenario.Axis) []scenario.Axis {
		axes = slices.Clone(axes)
		for i := range axes {
			if axes[i].Path == path {
				axes[i].Value = "auto:" + load
			}
		}
		return axes
	}
	p := &Cell{ID: s.ID(), Scenario: s, Run: c.Run, Axes: probed(c.Axes), Repetition: c.Repetition, catalog: c.catalog}
	for _, shared := range c.Shared {
		p.Shared = append(p.Shared, scenario.Position{Run: shared.Run, Axes: probed(shared.Axes)})
	}
	return p, nil
}

// searchID derives the id of a search from its initial scenario and its parameters.
func searchID(s *scenario.Scenario, a *Auto) string {
	rule, err := strict.Canonical(*a)
	if err != nil {
		panic(err)
	}
	sum := sha256.Sum256([]byte("auto " + s.Hash() + " " + string(rule)))
	return hex.EncodeToString(sum[:6])
}
