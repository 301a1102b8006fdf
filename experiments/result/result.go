// SPDX-License-Identifier: Apache-2.0

package result

import (
	"fmt"

	"github.com/edgebft/edgebft/experiments/cost"
	"github.com/edgebft/edgebft/experiments/internal/doubt"
	"github.com/edgebft/edgebft/experiments/scenario"
)

// Schema is the version of the summary. Keys are only ever added. The version is raised if the meaning of a key
// changes.
const Schema = 1

// Result is the summary of one run. The JSON keys include their units.
type Result struct {
	Schema     int    `json:"schema" doc:"version of this format"`
	Cell       string `json:"cell" doc:"first 12 hex digits of config_hash"`
	ConfigHash string `json:"config_hash" doc:"SHA-256 of the canonical scenario and the model version"`
	Mode       string `json:"mode" doc:"sim, local or cluster"`
	Protocol   string `json:"protocol"`
	Edge       bool   `json:"edge,omitempty" doc:"the protocol ran with options.edge, and so not as published"`
	// The field Compose lists the instances of a composition that the scenario defines. It is empty for a registered
	// protocol.
	Compose   []Part  `json:"compose,omitempty" doc:"the instances of a composition that the scenario describes"`
	N         int     `json:"n" doc:"replicas"`
	F         int     `json:"f" doc:"tolerated faults"`
	Clients   int     `json:"clients"`
	Workload  string  `json:"workload" doc:"application"`
	Load      string  `json:"load" doc:"open or closed"`
	Topology  string  `json:"topology"`
	Costs     string  `json:"costs" doc:"CPU cost profile; none is a network-only model, real are real processes"`
	Seed      int64   `json:"seed"`
	DurationS Seconds `json:"duration_s" doc:"length of the measured window in seconds"`

	Shape *Shape `json:"shape,omitempty" doc:"devices, radios and portals; absent in results of earlier releases"`

	Placement *Placement `json:"placement,omitempty" doc:"sites of the hosts; absent if the topology has one site for replicas"`

	ModelVersion int `json:"model_version,omitempty" doc:"version of the network and hardware model; absent for real processes on unshaped links, and in results of version 1"`

	// OfferedTPS is the arrival rate in the window, by intended send time.
	OfferedTPS    Fixed   `json:"offered_tps" doc:"requests per second intended in the window"`
	Committed     int64   `json:"committed" doc:"requests answered in the window, refused ones included"`
	Rejected      int64   `json:"rejected" doc:"committed requests that the application's rules rejected"`
	ThroughputTPS Fixed   `json:"throughput_tps" doc:"committed per second of the window"`
	GoodputTPS    Fixed   `json:"goodput_tps" doc:"requests per second of the window that the application accepted: committed minus rejected"`
	LatencyMS     Latency `json:"latency_ms" doc:"measured from the intended send time; failed and timed-out requests are recorded as the timeout"`
	Failed        int64   `json:"failed" doc:"requests of the window that could not be submitted"`
	TimedOut      int64   `json:"timed_out" doc:"requests of the window without a result in time"`
	Classes       []Class `json:"classes" doc:"results by class of operation"`

	// LatencyBreakdownMS, Bottleneck and Traffic are nil unless the scenario key "explain" requests them.
	LatencyBreakdownMS *LatencyBreakdown `json:"latency_breakdown_ms,omitempty" doc:"parts of the mean latency along the critical path; with explain"`
	Bottleneck         *Bottleneck       `json:"bottleneck,omitempty" doc:"reruns with each resource doubled, and the bottleneck that they confirm; with explain: bottleneck"`
	Traffic            []Traffic         `json:"traffic,omitempty" doc:"cost by message type, the largest first; with explain"`

	// Layers is nil for real processes and federations.
	Layers []Layer `json:"layers,omitempty" doc:"shares of the traffic that the protocol and each layer around it cause; simulation only"`

	// Outcomes is empty for a workload that defines none, such as micro.
	Outcomes []WorkloadOutcome `json:"outcomes,omitempty" doc:"useful work that the workload completed in the window, such as auctions settled"`
	// StoryEvents is empty unless the workload option "stories" is set.
	StoryEvents []StoryEvent `json:"story_events,omitempty" doc:"events that the ledger confirmed in the window; with workload.options.stories"`

	// Counters holds the workload's counters for the whole run, for example off-ledger payments ("promises") or the
	// maximum number of arrivals queued in one process.
	Counters map[string]uint64 `json:"counters" doc:"counts of the load over the whole run, by name; most_waiting is the maximum over processes, the rest are sums"`
	// ArrivalDispersion is the index of dispersion of the offered load.
	ArrivalDispersion *Fixed `json:"arrival_dispersion" doc:"variance over mean of the requests intended per second of the window (1 for a Poisson process); null for fewer than 10 whole seconds"`

	Switches        []Switch `json:"switches" doc:"switches between instances of a composition"`
	ViewChanges     int64    `json:"view_changes" doc:"views above the first that some correct replica entered"`
	InstanceChanges int64    `json:"instance_changes" doc:"instances of a composition that ended"`
	// Instances has one entry per instance kind, in the order of the composition.
	Instances []Instance `json:"instances,omitempty" doc:"service of each kind of instance of a composition, in the whole run"`
	Ratios    []Ratio    `json:"ratios,omitempty" doc:"how a correct replica compared the instances of a protocol that runs several, at the end of each period"`
	// Faults are the intervals in which faults were active, for figures.
	Faults []FaultInterval `json:"faults" doc:"when faults were active"`
	// Outages is empty if the service never paused.
	Outages []Outage `json:"outages,omitempty" doc:"intervals of a second or more within the window in which requests waited and none was answered"`
	// LongestOutageMS is 0 in results of releases that did not measure it.
	LongestOutageMS Millis `json:"longest_outage_ms,omitempty" doc:"longest interval within the window in which requests waited and none was answered, even if shorter than a second"`
	// Spike is nil unless the load is piecewise, with its highest step inside the window.
	Spike *Spike `json:"spike,omitempty" doc:"recovery from the highest step of a piecewise open load"`
	// Recovery is nil unless simulated devices send an open load through portals, and the window covers one crash.
	Recovery *Recovery `json:"recovery,omitempty" doc:"latency of devices behind portals before and after a permanent crash"`
	// Anarchy lists the intervals with more faults than XFT tolerates. It is recorded only for protocols whose guarantees
	// do not hold in such intervals.
	Anarchy []Anarchy `json:"anarchy,omitempty" doc:"intervals with more faults than an XFT protocol tolerates: a replica was Byzantine or had lost its log, and no majority was correct and synchronous"`

	// Contention is nil in older results, which did not measure it.
	Contention *Contention `json:"contention,omitempty" doc:"contention between requests of different clients"`

	Channels []Channel `json:"channels,omitempty" doc:"use of the shared channels of the topology in the window; simulator only"`
	Radios   []Radio   `json:"radios,omitempty" doc:"use of the Wi-Fi channels by place; simulator only"`
	Uplinks  []Uplink  `json:"uplinks,omitempty" doc:"use of the shared uplinks of the sites in the window; simulator only"`

	Gossip *Gossip `json:"gossip,omitempty" doc:"dissemination of content to members outside the committee"`

	Storage *Storage `json:"storage,omitempty" doc:"disk writes per day, and growth of the state; absent for federations"`

	Federation *Federation `json:"federation,omitempty" doc:"sites, uplinks and remote payments of a federation"`

	// The field Derived holds the values that were derived from the topology, such as timeouts and the number of clients.
	// It is empty if all defaults already suited the topology.
	Derived map[string]string `json:"derived,omitempty" doc:"options that the scenario left out and that were derived from the topology, by key"`
	// Warnings do not make a run invalid.
	Warnings []string `json:"warnings,omitempty" doc:"signs that a setting distorts the result, such as a short timeout or too few client hosts, with the remedy"`

	Safety   Safety   `json:"safety"`
	Cost     Cost     `json:"cost"`
	Steady   Steady   `json:"steady" doc:"whether the window was a steady state"`
	Validity Validity `json:"validity" doc:"whether the measurement may be used"`
	Sim      *Sim     `json:"sim,omitempty" doc:"simulator only"`
	Real     *Real    `json:"real,omitempty" doc:"real processes only"`
	// Labels are caveats, such as "network-only model", that must accompany every figure of this result.
	Labels []string `json:"labels" doc:"caveats that every figure repeats"`
}

// Part is one instance of a composition. Over, K, Growth and Cap apply only to a backup instance.
type Part struct {
	Kind   string `json:"kind"`
	Over   string `json:"over,omitempty" doc:"protocol inside"`
	K      int64  `json:"k,omitempty" doc:"requests that the first instance of a consecutive series commits"`
	Growth int64  `json:"growth,omitempty" doc:"factor by which the quota grows with each further instance"`
	Cap    int64  `json:"cap,omitempty" doc:"maximum number of requests that one instance commits"`
}

// Latency summarises a latency distribution. Times are in nanoseconds, or None if the distribution is empty.
type Latency struct {
	Mean Millis `json:"mean" null:"no request"`
	P50  Millis `json:"p50" null:"no request"`
	P95  Millis `json:"p95" null:"no request"`
	P99  Millis `json:"p99" null:"no request"`
	P999 Millis `json:"p999" null:"no request"`
	Max  Millis `json:"max" null:"no request"`
	// Count is the number of requests in the distribution, including the censored (unanswered) requests.
	Count    int64 `json:"count"`
	Censored int64 `json:"censored" doc:"requests whose latency is recorded as the timeout"`
}

// Class is one class of operations.
type Class struct {
	Name          string  `json:"name"`
	Committed     int64   `json:"committed"`
	Rejected      int64   `json:"rejected"`
	ThroughputTPS Fixed   `json:"throughput_tps"`
	LatencyMS     Latency `json:"latency_ms"`
	Failed        int64   `json:"failed"`
	TimedOut      int64   `json:"timed_out"`
}

// WorkloadOutcome counts one kind of useful work that was completed in the measured window.
type WorkloadOutcome struct {
	Name  string `json:"name" doc:"devices_registered, auctions_settled, verdicts or channels_settled"`
	Count int64  `json:"count"`
	PerS  Fixed  `json:"per_s" doc:"count per second of the window"`
}

// StoryEvent counts one kind of event of a marketplace workload in the measured window.
type StoryEvent struct {
	Name  string `json:"name" doc:"for example devices_sold, winners_defaulted, providers_replaced or claims_paid_to_owners"`
	Count int64  `json:"count"`
	PerS  Fixed  `json:"per_s" doc:"count per second of the window"`
}

// Switch is a change of instance in a composition.
type Switch struct {
	AtS    Seconds `json:"at_s" doc:"when the first correct replica stopped the instance"`
	From   string  `json:"from"`
	To     string  `json:"to"`
	Reason string  `json:"reason,omitempty" doc:"reason given by that replica"`
	// Instance is numbered from 1. History counts requests since genesis.
	Instance int64 `json:"instance" doc:"number of the instance that ended"`
	History  int64 `json:"history" doc:"requests in the history of that replica, from the first one of the run"`
	// TookMS is the time until the next commit by any instance. It includes the time spent in intermediate instances that
	// commit nothing.
	TookMS *Millis `json:"took_ms" doc:"until a client had the first result of a later instance; null if none had"`
}

// Ratio is one comparison of the master instance's throughput with the throughput of the best backup instance.
type Ratio struct {
	AtS    Seconds `json:"at_s"`
	Master int64   `json:"master" doc:"requests that the master instance ordered in the period"`
	Backup int64   `json:"backup" doc:"requests that the best backup instance ordered in the period"`
	Limit  int64   `json:"limit" doc:"minimum acceptable ratio of master to backup, in thousandths"`
	View   int64   `json:"view"`
}

// Instance summarises the requests that one instance kind of a composition served.
type Instance struct {
	Kind      string `json:"kind"`
	Ended     int64  `json:"ended" doc:"instances of the kind that ended"`
	Committed int64  `json:"committed" doc:"requests that instances of this kind answered, warm-up included"`
	// Share is nil if no request was answered in the window.
	Share *Fixed `json:"share,omitempty" doc:"share of the requests answered in the window that such instances served, from 0 to 1; behind gateways, of the transactions of devices"`
}

// FaultInterval is the interval in which a fault was active. For a permanent fault, ToS is the end of the run.
type FaultInterval struct {
	Label string  `json:"label"`
	FromS Seconds `json:"from_s"`
	ToS   Seconds `json:"to_s"`
}

// Outage is an interval in which requests were waiting and no client got an answer. BeforeTPS and AfterTPS are the
// median per-second throughputs before and after the outage. Each covers the whole seconds between this outage and the
// adjacent outage, or the edge of the window.
type Outage struct {
	FromS     Seconds `json:"from_s"`
	ToS       Seconds `json:"to_s"`
	BeforeTPS Fixed   `json:"before_tps" null:"no whole second" doc:"median throughput per second since the outage before, or since the window began"`
	AfterTPS  Fixed   `json:"after_tps" null:"no whole second" doc:"the same until the next outage, or the end of the window"`
}

// Anarchy is an interval in which an XFT protocol did not guarantee consistency. The counts are from the moment with
// the most faults, and each replica counts once.
type Anarchy struct {
	FromS       Seconds `json:"from_s"`
	ToS         Seconds `json:"to_s"`
	Crashed     int     `json:"crashed" doc:"replicas that were down"`
	NonCrash    int     `json:"non_crash" doc:"replicas that were Byzantine, or had restarted without their log"`
	Partitioned int     `json:"partitioned" doc:"correct replicas outside the largest set that communicated synchronously"`
}

// Contention describes how the requests of different clients overlapped in the window; see package contention. A nil
// field means "not measured", not 0.
type Contention struct {
	Overlap  Fixed  `json:"overlap" doc:"clients with a request in flight, on average over the window"`
	Conflict *Fixed `json:"conflict" doc:"share of requests submitted while two in-flight requests did not commute; null if the application does not declare commutativity"`
	// Requests is the denominator of Divergence and Expected.
	Requests   int64  `json:"requests" doc:"requests that clients sent to several replicas; for an instance of a composition, counted up to the first divergence, which ends the instance"`
	Divergence *Fixed `json:"divergence" doc:"share of these requests that two replicas received in different orders relative to an earlier request of another client; null if that was not measured, as with real processes and where clients ask one replica"`
	Expected   *Fixed `json:"divergence_expected" doc:"expected value of this share, from the jitter of the links and the time between the requests; null if the links are not alike"`
	Aborts     *int64 `json:"aborts" doc:"instances of the first kind of a composition that ended in the window; null if there is no composition"`
}

// Safety holds the verdicts of the checks. The field Unchecked lists the disabled checks. The verdict of a disabled
// check is "undecided", but that does not make the run undecided.
type Safety struct {
	Agreement    Verdict  `json:"agreement"`
	Integrity    Verdict  `json:"integrity"`
	Validity     Verdict  `json:"validity"`
	Linearizable Verdict  `json:"linearizable"`
	Liveness     Verdict  `json:"liveness"`
	Root         Verdict  `json:"root"`
	Application  Verdict  `json:"application" doc:"the invariants of the application itself, at checkpoints and at the end; undecided for one that has none"`
	Unchecked    []string `json:"unchecked,omitempty" doc:"checks that were switched off"`
	// VoidS is nil unless the guarantees of an XFT protocol became void. The safety of other protocols does not depend on
	// the network.
	VoidS *Seconds `json:"void_s,omitempty" doc:"time from which the guarantees of an XFT protocol were void, because of anarchy or of faults too close together for a view change"`
	// The field Excused lists the invariants that held until the time VoidS. A later violation still shows in the
	// invariant's verdict, but does not fail the run.
	Excused    []string    `json:"excused,omitempty" doc:"invariants that held until void_s; a later violation or undecided check does not count against the protocol"`
	Violations []Violation `json:"violations"`
}

// Violation is a broken invariant.
type Violation struct {
	Invariant string  `json:"invariant"`
	AtS       Seconds `json:"at_s"`
	Node      int     `json:"node"`
	Detail    string  `json:"detail"`
}

// Cost is the cost per request. A nil field is unknown, for lack of a CPU profile, an energy model or prices. If no
// request was answered, the per-request fields are nil or None.
type Cost struct {
	MsgsPerReq             Fixed    `json:"msgs_per_req" null:"no request was answered"`
	BytesPerReq            Fixed    `json:"bytes_per_req" null:"no request was answered"`
	ClientBytesPerReq      *Fixed   `json:"client_bytes_per_req,omitempty" doc:"bytes on the links of clients or devices, in both directions"`
	WrittenBytesPerReq     *Fixed   `json:"written_bytes_per_req,omitempty" doc:"mean bytes that a replica wrote to disk, excluding file system overhead"`
	MACOpsBottleneckPerReq Fixed    `json:"mac_ops_bottleneck_per_req" null:"no request was answered"`
	SignPerReq             Fixed    `json:"sign_per_req" null:"no request was answered"`
	VerifyPerReq           Fixed    `json:"verify_per_req" null:"no request was answered"`
	CPUMSPerReq            *Fixed   `json:"cpu_ms_per_req" doc:"CPU time of replicas and gateways"`
	CPUBusiestCores        *Fixed   `json:"cpu_busiest_cores,omitempty" doc:"CPU time of the busiest replica per second of the window: 1 is one core"`
	EnergyJPerReq          *Fixed   `json:"energy_j_per_req" doc:"energy of the machines of replicas and gateways, idle ones included; omits their radios and the devices"`
	CPCTUSD                *Dollars `json:"cpct_usd" doc:"cost per confirmed transaction, in US dollars"`
	CPCTParts              *CPCT    `json:"cpct_parts,omitempty" doc:"parts of it"`
}

// CPCT holds the parts of the cost per confirmed transaction: see package cost.
type CPCT struct {
	HostsUSD   Dollars `json:"hosts_usd"`
	EnergyUSD  Dollars `json:"energy_usd" doc:"0 where it is part of the price of the hosts"`
	NetworkUSD Dollars `json:"network_usd"`
	StorageUSD Dollars `json:"storage_usd"`
}

// SetBill fills in the cost that package cost calculated.
func (c *Cost) SetBill(b *cost.Bill) {
	total := Dollars(b.Total())
	c.CPCTUSD = &total
	c.CPCTParts = &CPCT{HostsUSD: Dollars(b.Hosts), EnergyUSD: Dollars(b.Energy), NetworkUSD: Dollars(b.Network), StorageUSD: Dollars(b.Storage)}
	if b.Metered {
		joules := Fixed(b.Microjoules)
		c.EnergyJPerReq = &joules
	}
}

// Steady is the steady-state test of the window; see package stats.
type Steady struct {
	FirstHalfTPS  Fixed `json:"first_half_tps"`
	SecondHalfTPS Fixed `json:"second_half_tps"`
	// BacklogPerS is the slope of the backlog in requests per second.
	BacklogPerS Fixed `json:"backlog_per_s" doc:"growth of the backlog of requests"`
	Steady      bool  `json:"steady" doc:"both halves agree"`
	Saturated   bool  `json:"saturated" doc:"the backlog grows: the offered load is above the capacity"`

	// The remaining fields describe an adaptive window, whose length is Result.DurationS.
	WarmupS   Seconds `json:"warmup_s,omitempty" doc:"warm-up that an adaptive window needed"`
	CooldownS Seconds `json:"cooldown_s,omitempty" doc:"load after an adaptive window"`
	Attempts  int     `json:"attempts,omitempty" doc:"windows of increasing length that an adaptive window needed"`
	Interval  Fixed   `json:"interval,omitempty" doc:"half-width of the 95 % confidence interval of the goodput in an adaptive window, as a share of the goodput"`
	Undecided bool    `json:"undecided,omitempty" doc:"even the longest adaptive window was not steady or precise enough; figures and conclusions omit the run, unless it is only imprecise"`
	Reason    string  `json:"reason,omitempty" doc:"why the run is undecided"`

	LatencyInterval Fixed `json:"latency_interval,omitempty" doc:"half-width of the 95 % confidence interval of the median latency in an adaptive window, as a share of that median"`
	Imprecise       bool  `json:"imprecise,omitempty" doc:"the run is undecided only because it missed window.precision, and has no trend; tables and figures show it with its interval"`
}

// Validity records whether the measurement may be used.
type Validity struct {
	Valid bool `json:"valid"`
	// Reasons explains why the measurement is invalid. It is empty for a valid measurement.
	Reasons []string `json:"reasons"`
	// GeneratorLagP99MS is the 99th percentile of the delay from the intended to the actual send time (open load).
	GeneratorLagP99MS Millis `json:"generator_lag_p99_ms" null:"no request was sent"`
	// GeneratorCPUPermille is the utilisation of the busiest client host in
	// thousandths; -1 is unknown.
	GeneratorCPUPermille int `json:"generator_cpu_permille" doc:"-1 is unknown"`
	// BottleneckPermille is the utilisation of the busiest resource of any replica (a lane, all cores of its host, its
	// disk or its link), in thousandths of the window; -1 is unknown.
	BottleneckPermille int `json:"bottleneck_permille" doc:"utilisation of the busiest lane, host, disk or link of a replica, or of a shared channel; for portal-window, the share of time that it was full; -1 is unknown"`
	// Bottleneck is empty where BottleneckPermille is unknown.
	Bottleneck string `json:"bottleneck,omitempty" doc:"the busiest resource, which need not be the limit (see the top-level key bottleneck): core (one single-threaded lane), cpu (all cores of a host, or a replica or portal that runs or waits for a core), disk, uplink, downlink, bus (to the Wi-Fi radio), channel (shared), site-uplink (shared, in either direction), or portal-window (transactions waited behind a portal's full window for 90 % of the time, and no other resource was that busy)"`
	// GeneratorLimited is set if the load generator, and not the protocol, limited the throughput. The run is still
	// valid.
	GeneratorLimited bool `json:"generator_limited,omitempty" doc:"the workload left clients of a closed loop idle, so the throughput is a limit of the generator and not of the protocol"`
	// Throttled is set if a host was throttled or changed its CPU frequency.
	Throttled bool `json:"throttled"`
	// OneWay is set if the measurement uses one-way times between hosts. ClockOffsetMS bounds the offset between their
	// clocks.
	OneWay        bool   `json:"one_way"`
	ClockOffsetMS Millis `json:"clock_offset_ms"`
}

// Sim describes the simulation itself.
type Sim struct {
	VirtualS   Seconds `json:"virtual_s"`
	WallS      Seconds `json:"wall_s,omitempty" doc:"wall-clock duration of the run; stored results keep it in the manifest"`
	Events     int64   `json:"events"`
	EventsPerS Fixed   `json:"events_per_s,omitempty" doc:"events per wall-clock second; omitted from stored results"`
	TraceHash  string  `json:"trace_hash"`
	// Mode and Streams describe how the simulator kernel ran. The trace does not depend on them.
	Mode    string `json:"mode" doc:"kernel mode: exact, fast or mixed; the trace is the same"`
	Streams bool   `json:"streams" doc:"broadcasts were one queue entry per place; the trace is the same"`
	// TopologyHash identifies the content of the topology. Profiles lists the CPU profiles of the hosts.
	TopologyHash string    `json:"topology_hash" doc:"identifies the content of the topology"`
	Profiles     []Profile `json:"profiles" doc:"CPU profiles of the hosts; none in a network-only model"`
}

// Profile is a CPU profile that some host of the run had.
type Profile struct {
	Name string `json:"name"`
	// Hash identifies the content.
	Hash   string `json:"hash" doc:"identifies the content"`
	Origin string `json:"origin" doc:"measured, emulated, assumed or none"`
	// The field Assumed lists the keys of the profile whose values are assumptions, regardless of Origin.
	Assumed []string `json:"assumed" doc:"keys of the profile that are assumed"`
	// ClientsOnly is set if no replica uses the profile.
	ClientsOnly bool `json:"clients_only" doc:"only client hosts use the profile"`
}

// Real describes a run on real processes.
type Real struct {
	Fsync string `json:"fsync" doc:"when replicas sync their logs: always (before sending), drill (the same, and a crash loses unsynced data), never (left to the operating system), off (no log); mixed if they differ"`
	// LogFS is the file system that stores the logs. It matters because a sync is free on an in-memory file system.
	LogFS     string `json:"log_fs" doc:"file system of the logs; empty is unknown"`
	MAC       string `json:"mac" doc:"algorithm of all MACs"`
	Transport string `json:"transport" doc:"how messages travel"`
	// Links describes the traffic shaping between the processes.
	Links string `json:"links" doc:"how links were shaped: none, or userspace with topology and faults"`
	// Cores is the number of cores that this process may use.
	Cores int `json:"cores" doc:"cores of the machine that all processes share"`
	// Threads is the number of threads that each replica may run at once.
	Threads int `json:"threads" doc:"threads that one replica may run at once; the maximum if they differ"`
	// HostPermille is the CPU utilisation of the machine in the window. OthersPermille is the part caused by processes
	// outside the run. -1 is unknown.
	HostPermille   int `json:"host_cpu_permille" doc:"share of the cores of the machine that was used in the window, by all processes; -1 is unknown"`
	OthersPermille int `json:"others_cpu_permille" doc:"share used by processes outside the run; -1 is unknown"`
	// PortalCPURatio is nil without portals.
	PortalCPURatio *Fixed `json:"portal_cpu_ratio,omitempty" doc:"CPU time of the busiest portal in the window, divided by the busiest replica's CPU time"`
	// Positions counts the positions of the total order that were executed during the run. The field Compared counts the
	// positions that were compared between at least two replicas.
	Positions int64 `json:"positions" doc:"positions of the total order that were executed"`
	Compared  int64 `json:"positions_compared" doc:"positions at which the executions of two or more replicas were compared"`
	// Restarts counts the replica restarts during the run.
	Restarts int `json:"restarts" doc:"replica restarts"`
}

// New returns a result with the identity of a resolved scenario filled in.
func New(s *scenario.Scenario) *Result {
	r := &Result{
		Schema: Schema, Cell: s.ID(), ConfigHash: s.Hash(), Mode: s.Mode, Protocol: s.Protocol, N: s.N, F: s.F,
		Clients: s.Clients, Workload: s.Workload.App, Load: s.Workload.Kind, Topology: s.Topology, Costs: s.Costs,
		Seed: s.Seed, DurationS: Seconds(s.Window.Measure), Derived: s.Derived(), ModelVersion: s.ModelVersion(),
		Validity: Validity{Valid: true, GeneratorCPUPermille: -1, BottleneckPermille: -1},
	}
	for _, p := range s.Compose {
		r.Compose = append(r.Compose, Part{Kind: p.Kind, Over: p.Over, K: int64(p.Quota.First), Growth: int64(p.Quota.Growth), Cap: int64(p.Quota.Cap)})
	}
	if r.Edge = s.Edge(); r.Edge {
		r.Labels = append(r.Labels, "option edge, which departs from the published protocol")
	}
	if s.Costs == "none" && s.Mode == scenario.Sim {
		r.Labels = append(r.Labels, "network-only model")
	}
	r.Labels = append(r.Labels, s.TraceNotes()...)
	r.Warnings = doubt.Warnings(s)
	if warning := s.TraceTooShort(); warning != "" {
		r.Warnings = append(r.Warnings, warning)
	}
	if note := s.Unmeasured(); note != "" {
		r.Labels = append(r.Labels, note)
	}
	return r
}

// SetLoad fills in the measurements of the recorder.
func (r *Result) SetLoad(l *Load) {
	r.OfferedTPS, r.Committed, r.Rejected = l.OfferedTPS, l.Total.Committed, l.Total.Rejected
	r.ThroughputTPS, r.LatencyMS = l.Total.ThroughputTPS, l.Total.LatencyMS
	r.Failed, r.TimedOut, r.Classes = l.Total.Failed, l.Total.TimedOut, l.Classes
	r.GoodputTPS, r.Outcomes, r.StoryEvents, r.Outages = r.goodput(), l.Outcomes, l.StoryEvents, l.Outages
	r.LongestOutageMS = l.longestOutage
	if n := len(l.Rows); n > 0 && l.Rows[n-1].Second == maxSeconds-1 {
		r.Labels = append(r.Labels, fmt.Sprintf("second %d of the timeline also counts all later requests", maxSeconds-1))
	}
	if r.Load == "open" {
		r.ArrivalDispersion = l.Dispersion
	}
	r.Validity.GeneratorLagP99MS = l.LagP99
}

// goodput returns the rate of the requests that the application accepted.
func (r *Result) goodput() Fixed {
	if r.Rejected == 0 {
		return r.ThroughputTPS
	}
	return perSecond(r.Committed-r.Rejected, int64(r.DurationS))
}

// Attachment is an additional result file of a cell, for example trace.jsonl.zst.
type Attachment struct {
	// Name is a relative path with slashes.
	Name string
	Data []byte
}

// Outcome holds all records of one run.
type Outcome struct {
	Result *Result
	// Load is nil if the run had no clients.
	Load *Load
	// Timeline has one row per second and replica, ascending.
	Timeline    []ReplicaRow
	Attachments []Attachment
	// Machines lists the machine of each replica in mode "cluster".
	Machines []Machine
}
