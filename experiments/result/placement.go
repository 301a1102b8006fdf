// SPDX-License-Identifier: Apache-2.0

package result

// Placement describes the sites of a run's hosts.
type Placement struct {
	Order  string   `json:"order" doc:"assignment of replicas to sites: round-robin, grouped or explicit"`
	Sites  []Site   `json:"sites" doc:"sites with hosts, in the order of their first replica"`
	Unused []string `json:"unused,omitempty" doc:"sites without any host; only selected ones if the scenario has sites"`
}

// Site is a place of the topology with its hosts.
type Site struct {
	Name     string `json:"name"`
	Replicas []int  `json:"replicas" doc:"numbers of its replicas"`
	Clients  int    `json:"clients" doc:"number of its clients"`
}
