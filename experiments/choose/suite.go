// SPDX-License-Identifier: Apache-2.0

package choose

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/internal/capacity"
	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/internal/topofile"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
)

// Candidate is one configuration of a protocol that the cluster could run.
type Candidate struct {
	// Name is the protocol's name, followed by the option that this candidate enables, if any.
	Name  string
	Entry *protocols.Entry
	// N is the number of replicas needed.
	N int
	// Options holds the candidate's protocol options in scenario syntax. Timeouts are derived as in any scenario.
	Options map[string]string
	// Boards, if set, holds the place of each machine, starting with replica 0. It is set if their radios differ.
	Boards []string
}

// Unfit is a protocol that the cluster cannot run, whatever the load.
type Unfit struct {
	Protocol, Why string
}

// Candidates divides the protocols of a registry into candidates and unfit protocols.
func Candidates(n *Need, r *protocols.Registry) ([]Candidate, []Unfit, error) {
	top, err := topofile.LoadSites(n.Topology, nil, n.Sites)
	if err != nil {
		return nil, nil, err
	}
	return CandidatesAt(n, r, top)
}

// CandidatesAt is like [Candidates], but takes a topology that the caller has already read.
func CandidatesAt(n *Need, r *protocols.Registry, top *topology.Topology) ([]Candidate, []Unfit, error) {
	lossy := hasLossyClientLinks(top)
	var in []Candidate
	var out []Unfit
	for _, name := range r.Names() {
		e, err := r.Lookup(name)
		if err != nil {
			return nil, nil, err
		}
		switch replicas := e.Replicas(n.Survive); {
		case !e.Complete || e.Hosts&protocols.OnSimulator == 0 || e.Hosts&protocols.OnTCP == 0 || catalog.IsRival(name) && !n.Rivals:
		case name == "azyzzyva" && n.Devices > 0: // the same composition as zlight
		case e.FaultModel < n.faultModel() && e.FaultModel == protocols.CrossFault:
			out = append(out, Unfit{name, "tolerates Byzantine faults only while a majority is correct and synchronous"})
		case e.FaultModel < n.faultModel():
			out = append(out, Unfit{name, fmt.Sprintf("tolerates %s faults only", e.FaultModel)})
		case replicas > n.Nodes:
			out = append(out, Unfit{name, fmt.Sprintf("needs %d nodes for f = %d, but the cluster has %d", replicas, n.Survive, n.Nodes)})
		case n.Devices > 0 && !canCertifyBlocks(e):
			out = append(out, Unfit{name, "does not certify blocks, which portals need"})
		default:
			in = append(in, Candidate{Name: name, Entry: e, N: replicas})
			if len(top.Channels) > 0 && scenario.HasEdge(e) {
				on := map[string]string{edge.Name: "true"}
				in = append(in, Candidate{Name: display.WithEdge(name, true), Entry: e, N: replicas, Options: on})
			}
			if lossy && slices.ContainsFunc(e.Options, func(o protocols.Option) bool { return o.Name == askAllOption }) {
				in = append(in, Candidate{Name: name + " " + askAllOption, Entry: e, N: replicas, Options: map[string]string{askAllOption: "true"}})
			}
		}
	}
	for i := range in {
		in[i].Boards = orderBoards(top, n.Nodes)
	}
	return in, out, nil
}

func canCertifyBlocks(e *protocols.Entry) bool {
	return e.FaultModel != protocols.Crash &&
		slices.ContainsFunc(e.Options, func(o protocols.Option) bool { return o.Name == scenario.BlockOption })
}

// askAllOption is the option that makes clients send requests to all replicas instead of one. On lossy links this
// option determines the tail latency. The option is off by default because links may be metered, so both settings are
// measured.
const askAllOption = "ask_all"

// significantLossPPM is the packet loss, in parts per million, at which 1 % of the requests may wait for a
// retransmission. The loss rate is lower than 1 % because each request involves several packets.
const significantLossPPM = 1000

// hasLossyClientLinks reports whether any path from a client to a replica has significant packet loss.
func hasLossyClientLinks(t *topology.Topology) bool {
	for _, i := range t.Replicas {
		for _, j := range t.Clients {
			if _, loss := t.Route(j, i, 0); loss >= significantLossPPM {
				return true
			}
		}
	}
	return false
}

// Timing of the crash run: the leader crashes at crashAt, and must be replaced within maxRecoveryTime.
const (
	warmup          = 5 * time.Second
	crashAt         = 10 * time.Second
	maxRecoveryTime = 40 * time.Second
)

// Maximum lengths of the measurement windows. The search for the peak load needs a longer window, so that a single
// episode of high delay does not end the search. The longer window is affordable because the search runs only one seed.
const maxWindow, maxPeakWindow = 20 * time.Second, time.Minute

// windowLength returns a measurement window with enough requests at the expected load for a 99th percentile. It is at
// least 5 s, so that a backlog becomes visible, and at most limit.
func (n *Need) windowLength(limit time.Duration) time.Duration {
	const requests = 2500
	enough := time.Duration(requests * 1e6 / float64(n.Rate) * float64(time.Second))
	return min(max(enough.Round(time.Second), 5*time.Second), limit)
}

// maxPeakLoadFactor bounds the search for the peak load, as a multiple of the expected load. A cluster with that much
// headroom needs no exact figure, and finding the exact peak would dominate the run time.
const maxPeakLoadFactor = 4

// requestTimeoutFactor is the request timeout in the search for the peak load, as a multiple of the latency limit.
// Later replies are useless, and overload is slow to simulate. Unanswered requests do not fail these runs.
const requestTimeoutFactor = 4

// clientsNeeded returns the number of clients needed to sustain the given rate, clamped to between 64 and 8192. The
// parameter "late" is the assumed latency of each request. With too few clients, the clients would be the bottleneck.
func (c *Candidate) clientsNeeded(rate strict.Rate, late time.Duration) int {
	waiting := float64(rate) / 1e6 * late.Seconds() / float64(max(c.Entry.Outstanding, 1))
	return int(min(max(waiting, 64), 8192))
}

// Suite writes the suite that measures the candidates.
func Suite(n *Need, candidates []Candidate) ([]byte, error) {
	return yaml.Marshal(suiteFile(n, candidates))
}

func suiteFile(n *Need, candidates []Candidate) map[string]any {
	type m = map[string]any
	write := rateSuite
	if n.Devices > 0 {
		write = siteSuite
	}
	file := write(n, candidates)
	if boards := candidates[0].Boards; boards != nil {
		file["base"].(m)["replica_sites"] = boards
	}
	if n.Tune {
		file["tune"] = m{
			"objective": "latency_p99", "by": []string{"variant"}, "where": m{"run": ""},
			"set": m{"window.warmup": "2s", "window.cooldown": "0s"},
		}
	}
	return file
}

// variantKeysOf returns the scenario keys of each candidate.
func variantKeysOf(candidates []Candidate) map[string]any {
	triesEdge := slices.ContainsFunc(candidates, func(c Candidate) bool { return c.Options[edge.Name] != "" })
	all := map[string]any{}
	for _, c := range candidates {
		v, options := map[string]any{"protocol": c.Entry.Name}, map[string]string{}
		if triesEdge && scenario.HasEdge(c.Entry) {
			// Disable the option "edge" explicitly, so that tuning cannot enable it for the candidate that stands for the
			// protocol as published.
			options[edge.Name] = "false"
		}
		if maps.Copy(options, c.Options); len(options) > 0 {
			v["options"] = options
		}
		all[c.Name] = v
	}
	return all
}

func commonFigures() []map[string]any {
	type m = map[string]any
	return []m{
		{"kind": "latency-cdf", "by": "variant", "where": m{"run": ""}, "title": "Latency under the expected load"},
		{"kind": "fault-timeline", "by": "variant", "where": m{"run": "crash"}, "title": "The leader crashes"},
	}
}

func rateSuite(n *Need, candidates []Candidate) map[string]any {
	type m = map[string]any
	latency, top := n.Latency.Std(), min(maxPeakLoadFactor*n.Rate, 1_000_000_000_000)
	// variants returns the candidates' variants, with enough clients for the given rate and reply delay.
	variants := func(rate strict.Rate, late time.Duration) m {
		all := variantKeysOf(candidates)
		for _, c := range candidates {
			all[c.Name].(m)["clients"] = cmp.Or(n.Clients, c.clientsNeeded(rate, late))
		}
		return all
	}
	window := m{"warmup": strict.Duration(warmup).String(), "measure": strict.Duration(n.windowLength(maxWindow)).String(), "cooldown": "1s"}
	peakWindow := m{"warmup": "2s", "measure": strict.Duration(n.windowLength(maxPeakWindow)).String(), "cooldown": "1s"}
	peakWindow["precision"] = capacity.Precision.String()
	base := m{
		"protocol": candidates[0].Entry.Name, "f": n.Survive, "topology": n.Topology, "transport": "tcp", "window": window,
		"workload": m{"app": n.Workload, "kind": "open", "rate": n.Rate.String(), "timeout": "30s"},
		"checks":   m{"linearizability": false},
	}
	if n.Sites != nil {
		base["sites"] = n.Sites
	}
	if n.Costs != "" {
		base["costs"] = n.Costs
	}
	crashed := make([]int, n.Survive)
	for i := range crashed {
		crashed[i] = i
	}
	return m{
		"suite": n.Name,
		"doc":   fmt.Sprintf("which protocol fits %d nodes on %s that must survive %d (%s) and answer %s within %s", n.Nodes, n.Topology, n.Survive, n.Faults, n.Rate, n.Latency),
		"base":  base, "matrix": m{"variant": variants(n.Rate, requestTimeoutFactor*latency), "seed": m{"count": 3}},
		"runs": []m{
			{"name": "peak", "set": m{"window": peakWindow, "workload.timeout": strict.Duration(requestTimeoutFactor * latency).String(), "checks.liveness": false}, "matrix": m{"variant": variants(top, requestTimeoutFactor*latency), "workload.rate": []string{"auto"}}},
			{"name": "crash", "set": m{"faults": []m{{"kind": "crash", "nodes": crashed, "at": strict.Duration(crashAt).String()}}, "window": m{"warmup": strict.Duration(warmup).String(), "measure": strict.Duration(crashAt - warmup + maxRecoveryTime).String(), "cooldown": "1s"}}, "matrix": m{"variant": variants(n.Rate, 30*time.Second)}},
		},
		"auto": m{"cap": n.Latency.String(), "metric": "latency_p99", "from": n.Rate.String(), "to": top.String(), "precision": capacity.Precision.String()},
		"figures": append([]m{
			{"kind": "tput-latency", "by": "variant", "where": m{"run": "peak"}, "y": "latency_p50", "band": "latency_p99", "title": "On the way to the highest load that keeps the latency"},
		}, commonFigures()...),
	}
}

// Cluster writes a scenario for edgebft cluster up.
func Cluster(n *Need, c *Candidate) ([]byte, error) {
	type m = map[string]any
	s := m{
		"mode": "local", "protocol": c.Entry.Name, "f": n.Survive, "topology": n.Topology,
		"workload": m{"app": n.Workload, "kind": "open", "rate": n.Rate.String()},
	}
	if n.Devices > 0 {
		s = n.siteScenario(c)
	}
	makePathsAbsolute(s)
	if n.Sites != nil {
		s["sites"] = n.Sites
	}
	if c.Boards != nil {
		s["replica_sites"] = c.Boards
	}
	if len(c.Options) > 0 {
		s["options"] = c.Options
	}
	if n.Clients > 0 {
		s["clients"] = n.Clients
	}
	return yaml.Marshal(s)
}
