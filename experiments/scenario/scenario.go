// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"crypto/sha256"
	"encoding/hex"
	"path/filepath"
	"time"

	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
	"github.com/edgebft/edgebft/workloads/arrival"
	"github.com/edgebft/edgebft/workloads/replay"
)

// Schema is the version of the scenario file. It is hashed into every cell id
// and raised when a default changes.
const Schema = 1

// Values of Scenario.Mode.
const (
	Sim     = "sim"
	Local   = "local"
	Cluster = "cluster"
)

// Values of Scenario.Explain.
const (
	ExplainLatency    = "latency"
	ExplainBottleneck = "bottleneck"
)

// Scenario describes one run.
type Scenario struct {
	Schema int    `key:"schema" min:"1" max:"1" doc:"version of this file format"`
	Name   string `key:"name" hash:"-" doc:"free-form label; not part of the cell id"`
	Mode   string `key:"mode" enum:"sim,local,cluster" doc:"deterministic simulator, local processes, or remote hosts"`
	// If Compose is set, Protocol holds the name of the composition.
	Protocol string `key:"protocol" doc:"name of a registered protocol"`
	// A scenario file sets either Compose or Protocol.
	Compose []Instance `key:"compose" later:"1" doc:"instead of protocol: kinds of Abstract instance that run in a cycle, for example [quorum, chain, {backup: {over: pbft, k: 1, growth: 2, cap: 2048}}]"`
	// If the file omits them, N is 0 and F is -1 until Resolve runs.
	N int `key:"n" min:"1" max:"16384" doc:"number of replicas; the minimum that the protocol needs for f if left out"`
	F int `key:"f" min:"0" max:"8191" doc:"number of tolerated faults; 1, or the maximum that n allows, if left out"`
	// Options are specific to the protocol.
	Options Options `key:"options" doc:"options of the protocol"`
	// Timing is not hashed, because the values derived from it are hashed instead.
	Timing      string `key:"timing" later:"1" hash:"-" enum:"derived,fixed,long" doc:"timeouts and ledger periods that the scenario leaves out: raised to suit the topology (derived, if left out), the plain defaults (fixed), or derived with the timeouts of the protocol 64 times as long, as a reference in which none expires (long)"`
	Clients     int    `key:"clients" min:"1" max:"1000000" doc:"number of client nodes; if left out 16, 1 with gossip, as many as phases of the load need, or for an open load the number of requests per second, 64 to 4096"`
	ClientHosts int    `key:"client_hosts" min:"1" max:"4096" doc:"number of hosts that the clients are spread over, which on a shared channel is the number of device radios; if left out at most 4, with sites rounded up to a multiple of their number, or 64 in a topology with a channel"`
	Placement   string `key:"placement" enum:"spread,shared,controller,grouped" doc:"spread: one host per replica, assigned to the sites round-robin; grouped: like spread, but consecutive replicas share a site; shared: all nodes on one host; controller: like spread, but the client hosts are processes on one machine"`

	// Resolve replaces Radios, Portals and Interval with ClientHosts, Gateways and an open Workload.
	Radios   int             `key:"radios" later:"1" min:"1" max:"4096" doc:"number of radios that the devices share; fewer devices each have their own; replaces client_hosts"`
	Portals  int             `key:"portals" later:"1" min:"0" max:"64" doc:"number of portals, on the boards of replicas 0, 1, and so on; devices use the first and fail over to the next; with 0 or if left out, they are direct clients"`
	Interval strict.Duration `key:"interval" later:"1" min:"1000000" max:"3600000000000000" doc:"mean time between two transactions of one device, with Poisson arrivals by default; replaces workload.rate"`

	Gateways *Gateways `key:"gateways" later:"1" doc:"device gateways between the clients (devices) and the replicas; {} uses the defaults; none if left out"`

	Gossip *Gossip `key:"gossip" later:"1" doc:"dissemination to members outside the committee; {} uses the defaults; none if left out"`

	Membership *Membership `key:"membership" later:"1" doc:"reconfiguration: replicas that join and leave during the run; the first n are the initial members"`

	Federation *Federation `key:"federation" later:"1" doc:"many sites like this one, each with its own ledger, and a hub; {} uses the defaults; simulator only"`

	// Hosts, if set, holds the host number of each replica.
	Hosts []int `key:"hosts" later:"1" doc:"host of each replica, numbered from 0 without gaps, for example [0, 0, 1, 1]; left out: by placement"`

	Workload Workload `key:"workload" doc:"requests of the clients, and their times"`

	Topology  string     `key:"topology" doc:"name of a topology, or a file"`
	Transport string     `key:"transport" enum:"stream,datagram,tcp" doc:"order and loss of messages: reliable streams, datagrams, or streams with TCP's timing; if left out stream, or tcp where the topology loses packets or has a shared channel or uplink"`
	Loss      strict.PPM `key:"loss" max:"1000000" doc:"fraction of messages (datagram) or segments (tcp) lost, in addition to the packets that the topology loses"`
	Duplicate strict.PPM `key:"duplicate" max:"1000000" doc:"fraction of messages delivered twice (datagram)"`
	Reorder   strict.PPM `key:"reorder" max:"1000000" doc:"fraction of messages delayed past later ones (datagram)"`

	Sites        Sites `key:"sites" later:"1" doc:"sites of the latency table or topology to use, by name; all if left out"`
	ReplicaSites Sites `key:"replica_sites" later:"1" doc:"sites of replicas 0, 1, and so on, repeated as often as n needs; if left out those of sites, or of the topology"`

	// Uplink is not hashed, because the TopologyFile generated from it is hashed instead.
	Uplink *Uplink `key:"uplink" later:"1" hash:"-" doc:"uplink of each site, shared by its hosts; none if left out"`

	WiFi *WiFi `key:"wifi" later:"1" doc:"changes to the topology's Wi-Fi channels and radios; none if left out"`

	NIC NIC `key:"nic" later:"1" doc:"how network cards treat messages of several packets"`

	Costs  string `key:"costs" doc:"name or file of the CPU cost profile of replicas; topology for the profiles that the topology names for its places, which is the default if it names any; none for a network-only model"`
	Cores  int    `key:"cores" min:"0" max:"1024" doc:"cores per replica host; 0 takes the profile's"`
	Crypto string `key:"crypto" enum:"modelled,real" doc:"modelled or real cryptography; the trace is the same"`
	Wire   bool   `key:"wire" doc:"encode and decode every message in the simulator too"`

	// Execution applies to the simulated marketplace. Empty means "shared".
	Execution string `key:"execution" later:"1" enum:"shared,full" doc:"simulated marketplace: replicas execute each history once and model state roots (shared, if left out), or each replica executes and hashes its own state (full); the trace is the same"`

	// Fsync applies to real processes. Empty means "always".
	Fsync string `key:"fsync" later:"1" enum:"always,never,off,drill" doc:"mode local: replicas sync their logs before they send anything (always, if left out; drill also syncs, and a crash loses everything that was not synced), leave that to the operating system (never), or keep no log (off); in the simulator the cost of a sync is that of the profile"`

	Prices Prices `key:"prices" later:"1" doc:"prices of hosts, energy, traffic and storage, for the cost per transaction; 0 or left out takes those of the profiles and the topology"`

	Schedule Schedule `key:"schedule" later:"1" doc:"order of the messages, for edgebft check"`

	Window Window `key:"window" doc:"measured part of the run"`

	Faults      []Fault     `key:"faults" doc:"timed faults"`
	Adversaries []Adversary `key:"adversaries" doc:"Byzantine nodes"`
	BeyondF     bool        `key:"beyond_f" doc:"allow more adversaries than f"`
	Points      []string    `key:"points" later:"1" doc:"failpoints to enable (edgebft list points); each triggers a rare but legal event a quarter of the times it is reached; for edgebft check only, never in a measured run"`

	Seed   int64  `key:"seed" min:"0" doc:"seed of all random choices"`
	Trace  Trace  `key:"trace" doc:"data to record in addition to the summary"`
	Checks Checks `key:"checks" doc:"checks performed during the run"`

	Explain string `key:"explain" later:"1" enum:"latency,bottleneck" doc:"split the mean latency along the critical path (latency), or also rerun with each resource doubled (bottleneck); neither if left out; simulator only"`

	// TopologyFile and CostsFile hold the content when Topology and Costs name
	// files.
	TopologyFile, CostsFile *File

	doc              *strict.Document
	resolved         bool
	memberIDs        []int // Catalog.Members
	entry            *protocols.Entry
	customApp        *workloads.App // nil for a built-in application of package workloads
	model            model
	arrangedTopology *File // see EffectiveTopology
	derivedValues    map[string]string

	federated bool // the scenario is a federation or one of its ledgers
	ledgers   []*Scenario
}

// Schedule controls message delivery at the beginning of a run that searches for bugs. Fields that do not apply to its
// Kind are zero.
type Schedule struct {
	Kind string `key:"kind" enum:"delays,pctcp,rounds,forks" doc:"delays of the network (delays, if left out), random priorities that find every bug of that depth with a known probability (pctcp), one partition per round (rounds), or proposals and votes that are hidden per view (forks); only edgebft check uses it"`
	// Depth and Messages are the parameters d and k in PCTCP's probability of finding a bug.
	Depth    int             `key:"depth" min:"0" max:"8" doc:"bug depth: number of messages that must arrive in a specific order (pctcp)"`
	Messages int             `key:"messages" min:"0" max:"1000000" doc:"estimated number of messages sent while priorities apply (pctcp)"`
	Tick     strict.Duration `key:"tick" max:"3600000000000" doc:"time between two deliveries (pctcp); maximum duration of a round (rounds); maximum average duration of a view (forks)"`
	For      strict.Duration `key:"for" max:"3600000000000000" doc:"how long priorities apply; network delays apply afterwards (pctcp)"`

	Partitions string `key:"partitions" later:"1" doc:"one word per round, with one letter for each replica and then for the twin: on side a, on side b, on both (x) or on neither (o); clients alternate between a and b (rounds). One word per view, with one letter for each replica: it receives the proposal (a), the votes for it (b), both (x) or neither (o) (forks)"`
	Phases     bool   `key:"phases" later:"1" doc:"each phase of the protocol counts as a round (rounds)"`
	Silent     bool   `key:"silent" later:"1" doc:"Byzantine replicas send nothing after the last round (rounds)"`
}

// Prices overrides the prices from profiles, topologies and package cost. Zero fields override nothing.
type Prices struct {
	Host    strict.Milli `key:"host" max:"1000000000" doc:"US dollars per month of a replica's host"`
	Idle    strict.Milli `key:"idle" max:"1000000000" doc:"watts of a replica's host when it is idle"`
	Load    strict.Milli `key:"load" max:"1000000000" doc:"watts of a replica's host with all cores busy"`
	KWh     strict.Milli `key:"kwh" max:"1000000000" doc:"US dollars per kWh; 0.2 if left out"`
	Traffic strict.Milli `key:"traffic" max:"1000000000" doc:"US dollars per GB on every link"`
	Storage strict.Milli `key:"storage" max:"1000000000" doc:"US dollars per GB and month; 0.08 if left out"`
	Keep    strict.Milli `key:"keep" max:"1000000000" doc:"months that replicas keep a transaction; 12 if left out"`
	Record  strict.Bytes `key:"record" max:"1000000000" doc:"bytes that a replica stores per transaction; the request size if left out"`
}

// PCTCP is the Schedule kind that delivers messages by random priorities.
const PCTCP = "pctcp"

// NIC describes how the network cards of the hosts treat messages of several packets.
type NIC struct {
	Sched   string `key:"sched" enum:"fifo,fair" doc:"how the copies of a broadcast share the sender's NIC: in sequence (fifo, if left out), or round-robin by packet (fair)"`
	Forward string `key:"forward" enum:"cut,store" doc:"when the receiver's NIC starts on a message: at its first packet (cut, if left out), or at its last (store)"`
}

// Workload describes the requests that clients send, and their timing.
type Workload struct {
	App  string `key:"app" doc:"the replicated application and its clients"`
	Kind string `key:"kind" enum:"open,closed" doc:"open: requests arrive independently of answers; closed: each client waits for its answers"`
	// Arrivals is an arrival process in the text format of package workloads/arrival.
	Arrivals string `key:"arrivals" doc:"arrival process of an open load; poisson if left out, or that of the row of the workload table (registrations beta, channels mmpp); for example poisson, constant, mmpp:ratio=20,quiet=110s,burst=10s or beta:devices=1000,over=10s"`
	// Rate is the offered load of all clients together.
	Rate        strict.Rate     `key:"rate" min:"1" max:"1000000000000000" doc:"offered requests of all clients together (open)"`
	Outstanding int             `key:"outstanding" min:"1" max:"1000000" doc:"requests that each client keeps in flight (closed)"`
	Think       strict.Duration `key:"think" max:"3600000000000" doc:"pause of a client between an answer and its next request (closed)"`
	Pauses      string          `key:"pauses" later:"1" enum:"constant,exponential" doc:"distribution of think times: constant (if left out), or exponential with mean think (closed)"`
	Phases      []Phase         `key:"phases" later:"1" doc:"number of active clients over time, for example [{at: 0s, clients: 1}, {at: 5s, clients: 50}]; all clients if left out (closed)"`
	// RequestBytes and ReplyBytes are the payload sizes of the workload "micro".
	RequestBytes strict.Bytes    `key:"request_bytes" max:"1048000" doc:"payload of a request (micro)"`
	ReplyBytes   strict.Bytes    `key:"reply_bytes" max:"1048000" doc:"payload of a reply (micro)"`
	Timeout      strict.Duration `key:"timeout" min:"1000000" max:"3600000000000" doc:"a request without a result after this counts as timed out"`
	Mix          map[string]int  `key:"mix" doc:"weights of the classes of operations"`
	Zipf         strict.Milli    `key:"zipf" max:"2000" doc:"exponent of the key popularity; 0 is uniform; if left out 0, or for a marketplace the exponent in its row of the workload table"`
	Keys         int             `key:"keys" min:"1" max:"1048576" doc:"number of keys or devices, of all client hosts together"`
	Options      Options         `key:"options" doc:"options of the application"`

	Trace string `key:"trace" later:"1" doc:"file of recorded requests or arrival times to replay (go doc ./workloads/replay has the format), instead of rate and arrivals (open)"`

	TraceSpeed strict.Milli `key:"trace_speed" later:"1" min:"1000" max:"1000000000000" doc:"factor by which trace is compressed in time: 60 replays an hour in a minute; 1 if left out"`

	// Process is parsed from Arrivals and Rate when an open workload is resolved. TraceFile holds the content of Trace.
	Process   arrival.Config
	TraceFile *File

	trace *replay.Trace
}

// Phase sets the number of active clients of a closed-loop load, starting at a given time. The active clients are
// spread over the client hosts.
type Phase struct {
	At      strict.Duration `key:"at" max:"3600000000000000" doc:"start of the phase, relative to the start of the run"`
	Clients int             `key:"clients" min:"0" max:"1000000" doc:"active clients, spread evenly over the hosts"`
}

// Window is the measured part of a run.
type Window struct {
	// If the file omits them, Warmup and Cooldown are -1 until Resolve runs.
	Warmup   strict.Duration `key:"warmup" min:"0" max:"3600000000000000" doc:"run time before the measured window; if left out a tenth of it, at most 5s, none for a recorded load, or for a marketplace until its first sessions have ended, or with gossip until the first updates have expired"`
	Measure  strict.Duration `key:"measure" min:"1" max:"3600000000000000" doc:"length of the measured window; if left out 5s, or all of a recorded load"`
	Cooldown strict.Duration `key:"cooldown" min:"0" max:"3600000000000000" doc:"load after the measured window; if left out a fiftieth of it, at most 2s, none for a recorded load, or with gossip until the last updates have expired"`

	Precision strict.PPM `key:"precision" later:"1" max:"500000" doc:"if given, for example 5%, the window is adaptive: the other keys are minimums, and the run is lengthened until it is steady and the 95 % confidence interval of its metric is within this share, or else is undecided"`
	Metric    string     `key:"metric" later:"1" enum:"goodput,latency_p50" doc:"the figure that an adaptive window measures to its precision: the goodput (if left out) or the median latency"`
}

// Start is the beginning of the measured window, counted from the start of the
// run.
func (w Window) Start() time.Duration { return w.Warmup.Std() }

// Spread returns the number of clients in each client process, in order of client number. Each client host runs one
// process, and the processes differ in size by at most one client. A Byzantine client gets its own process and host,
// because an attack applies to a whole process.
func (s *Scenario) Spread() []int {
	byzantine := make(map[int]bool)
	for i := range s.Adversaries {
		for _, n := range s.Adversaries[i].Nodes {
			if c, ok := n.Client(); ok {
				byzantine[c] = true
			}
		}
	}
	var counts []int
	next := 0
	for i := range s.ClientHosts {
		size := s.Clients / s.ClientHosts
		if i < s.Clients%s.ClientHosts {
			size++
		}
		canExtend := false // whether the last process can take more clients
		for range size {
			switch {
			case byzantine[next]:
				counts = append(counts, 1)
			case canExtend:
				counts[len(counts)-1]++
			default:
				counts = append(counts, 1)
			}
			canExtend = !byzantine[next]
			next++
		}
	}
	return counts
}

// End is the end of the measured window.
func (w Window) End() time.Duration { return (w.Warmup + w.Measure).Std() }

// Total is how long load is offered.
func (w Window) Total() time.Duration { return (w.Warmup + w.Measure + w.Cooldown).Std() }

// Trace selects the data to record in addition to the summary.
type Trace struct {
	Record   string       `key:"record" enum:"none,events,full" doc:"nothing, protocol events only, or every message"`
	Cap      strict.Bytes `key:"cap" min:"1" doc:"size limit of the recorded trace, and of the text of the recorded requests"`
	Requests bool         `key:"requests" doc:"record every request, up to cap"`
}

// Checks enables or disables the expensive checks. Agreement, validity, integrity and the state root are always
// checked.
type Checks struct {
	Linearizability bool            `key:"linearizability" doc:"check the client histories"`
	Timeout         strict.Duration `key:"timeout" min:"1" max:"3600000000000000" doc:"budget of the linearizability check; beyond it the verdict is undecided"`
	Liveness        bool            `key:"liveness" doc:"all requests must be answered after the network stabilises (GST)"`
	LivenessBound   strict.Duration `key:"liveness_bound" max:"3600000000000000" doc:"time allowed for those answers after the load ends; in the simulator, also the longest wait of each request after GST; 0 is a minute"`
	Throughput      bool            `key:"throughput" later:"1" doc:"after the faults and a warm-up, one of 16 windows must reach the share of the fault-free rate that the protocol declares; for edgebft check only"`
	Restarts        bool            `key:"restarts" later:"1" doc:"after every handler, a copy of the replica is rebuilt from its log and must not contradict what the replica has sent; for edgebft check only"`
	Timely          bool            `key:"timely" later:"1" doc:"the timeouts are the defaults, the load is light and the network is timely after GST, so leaders must be stable and no request may wait over 30 s; for edgebft check only"`
}

// Adversary makes nodes Byzantine.
type Adversary struct {
	Nodes   []Node  `key:"nodes" doc:"replicas (0, 1, ...), clients (c0, c1, ...)"`
	Attack  string  `key:"attack" doc:"name of an attack"`
	Options Options `key:"options" doc:"options of the attack"`
}

// File is a file that a scenario refers to.
type File struct {
	// Path is the path as written in the scenario. SHA256 is the hash of the content, in hex.
	Path, SHA256 string
	// From is the absolute path that the content was read from; "" if the program embeds or generates the content.
	From string
	Data []byte
}

// NewFile returns a File with the hash of data. The path "from" is made absolute, unless it is empty.
func NewFile(path, from string, data []byte) *File {
	sum := sha256.Sum256(data)
	if abs, err := filepath.Abs(from); err == nil && from != "" {
		from = abs
	}
	return &File{Path: path, From: from, SHA256: hex.EncodeToString(sum[:]), Data: data}
}

// Default returns a scenario with the default values of all keys whose defaults do not depend on other keys.
func Default() *Scenario {
	return &Scenario{
		Schema:    Schema,
		Mode:      Sim,
		F:         -1,
		Placement: "spread",
		Transport: "stream",
		Crypto:    "modelled",
		Workload: Workload{
			App:     "micro",
			Kind:    "closed",
			Timeout: strict.Duration(10 * time.Second),
			Keys:    1000,
		},
		Window: Window{Warmup: -1, Measure: strict.Duration(5 * time.Second), Cooldown: -1},
		Trace:  Trace{Record: "none", Cap: 64 << 20},
		Checks: Checks{Linearizability: true, Timeout: strict.Duration(10 * time.Second), Liveness: true},
		Seed:   1,
	}
}

// Shorthands implements strict.Shorthands.
func (*Scenario) Shorthands() []string { return []string{"duration", "devices", "portal"} }

// Document returns the document that the scenario was read from, for error positions; nil if it was built by a
// program.
func (s *Scenario) Document() *strict.Document { return s.doc }

// JSONSchema describes a scenario file.
func JSONSchema() map[string]any {
	schema := strict.JSONSchema(Scenario{}, "edgebft scenario", "One run of edgebft.")
	schema["properties"].(map[string]any)["duration"] = map[string]any{
		"type": "string", "description": "shorthand for window.measure",
	}
	schema["properties"].(map[string]any)["devices"] = map[string]any{
		"type": "integer", "description": "number of devices; another name for clients",
	}
	schema["properties"].(map[string]any)["portal"] = portalSchema()
	return schema
}
