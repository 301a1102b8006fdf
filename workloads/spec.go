// SPDX-License-Identifier: Apache-2.0

package workloads

import (
	"time"

	"github.com/edgebft/edgebft/internal/contract/clockview"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/arrival"
	"github.com/edgebft/edgebft/workloads/gateway"
	"github.com/edgebft/edgebft/workloads/load"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/replay"
)

// Kinds of load.
const (
	Open   = "open"
	Closed = "closed"
)

// Spec describes a workload. Fields that the chosen application or kind of load does not use must be zero, except Keys
// and Zipf, which apply to every application that has keys.
type Spec struct {
	// App is the name of the application. Kind is Open or Closed.
	App, Kind string
	// Own, if set, is a custom application.
	Own *App
	// Arrivals is the open-loop arrival process, for all clients combined.
	Arrivals arrival.Config
	// Queue bounds the number of arrivals that wait for a client in one process (open loop); 0 means load.DefaultQueue.
	Queue int
	// Outstanding is the number of outstanding operations per client. 0 means 1 in a closed loop and Env.Outstanding in
	// an open loop.
	Outstanding int
	// Think is the closed-loop think time between a result and the next operation. If ThinkExponential is set, think
	// times are exponentially distributed with mean Think. Ramp staggers the clients' start.
	Think            time.Duration
	ThinkExponential bool
	Ramp             time.Duration
	// Phases vary the number of active clients over time (closed loop). If empty, all clients are always active.
	Phases []Phase
	// Timeout is the timeout of an operation; 0 disables it.
	Timeout time.Duration
	// Until is the end of the load, counted from its start; 0 means that it never ends.
	Until time.Duration
	// RequestBytes and ReplyBytes are the payload sizes of the micro workload.
	RequestBytes, ReplyBytes int
	// Mix holds weights by name; App.Weights lists the names. An empty Mix selects the application's default. Otherwise
	// omitted names have weight 0.
	Mix map[string]int
	// Zipf is the popularity exponent of keys (kv) or of devices and payees (market). Keys is the total number of keys or
	// devices across all processes.
	Zipf arrival.Milli
	Keys int
	// Options holds the application's options in base units. Omitted options have their default values.
	Options map[string]int64
	// Gateways configures gateways between clients and replicas. The clients then act as devices.
	Gateways gateway.Options
	// Trace, if not nil, supplies the requests of an open loop and their times. It replaces Arrivals and the
	// application's generator, except that a marketplace workload keeps its generator.
	Trace *replay.Trace
}

// Phase is a period of a closed-loop load with a given number of active clients, spread evenly over the processes.
type Phase struct {
	// From is counted from the start of the load.
	From    time.Duration
	Clients int
}

// Env describes the cluster to a workload.
type Env struct {
	// Scheme is the signature scheme of ledger accounts, which is the hosts' AppScheme.
	Scheme protocols.AppScheme
	// Chain is the ledger's original chain ID, and Successors are its later IDs: see market.Genesis.
	Chain      uint32
	Successors []uint32
	// N is the number of replicas, of which F may fail. Minimum selects the ledger's mode for protocols with n = 2f+1.
	N, F    int
	Minimum bool
	// Cofactored sets market.Genesis.Cofactored if the ledger's genesis is generated.
	Cofactored bool
	// Rules is the minimum version of the rules of a generated ledger; see mix.Cluster.Rules.
	Rules uint8
	// Clients is the number of clients in each client process.
	Clients []int
	// Outstanding is the protocol's limit of outstanding operations per client; 0 means 1.
	Outstanding int
	// Origin is the wall-clock time at which the load begins: 0 in the simulator, otherwise the time of deployment.
	// Ledger time counts from Origin, or from one epoch earlier if panels vote on services. All hosts must agree on it.
	Origin protocols.Time
	// Seed is the run's seed. It determines the random choices that the loads of all processes share.
	Seed uint64
	// ReplicaSeed returns the seed of a replica's application key. If it is nil, well-known seeds are derived.
	ReplicaSeed func(replica int) [32]byte
	// Collector holds the ID of the client that advances ledger time, optionally followed by the IDs of standby
	// collectors. Clocks answer the standbys too.
	Collector protocols.Group
	// Committee, if not nil, returns the ledger's current validators, or nil for the genesis validators. Collectors
	// query the clocks of these validators.
	Committee func() *market.Committee
	// CopyGenesis makes NewApplication copy a single initial ledger state instead of rebuilding it from the genesis each
	// time. This is faster, but allowed only if one goroutine runs all replicas; see market.Template.
	CopyGenesis bool
	// SharedExecution, if set, is the hash function with which the marketplace's replicas compute modelled state roots.
	// Setting it makes the replicas share execution: an operation that several replicas apply in the same state is
	// executed only once; see market.NewShared. Use it only in simulations that do not encode log records.
	SharedExecution protocols.Hasher
	// AmendGenesis, if set, may append accounts to a generated genesis; see mix.Cluster.AmendGenesis.
	AmendGenesis func(*market.Genesis)
	// WrapGenerator, if set, decorates the generator of each client process of a generated ledger.
	WrapGenerator func(inner load.Generator, env protocols.LoadEnv, firstUser int) load.Generator
}

// currentChainID returns the chain ID that transactions are signed for.
func (e *Env) currentChainID() uint32 { return market.PresentChain(e.Chain, e.Successors) }

// Agent is an auxiliary node on a replica's host.
type Agent struct {
	// ID identifies the agent. Beside is the ID of the replica on whose host the agent runs.
	ID, Beside protocols.NodeID
	// New returns a fresh node; it is called again at every restart.
	New func() protocols.Node
	// View lets a clock agent read the last tick in its replica's ledger; see Attach. It is nil for other agents.
	View *clockview.View
}

// Beside returns the IDs of the agents on a replica's host.
func Beside(all []Agent, replica protocols.NodeID) (ids []protocols.NodeID) {
	for _, a := range all {
		if a.Beside == replica {
			ids = append(ids, a.ID)
		}
	}
	return ids
}

// Workload is the result of New.
type Workload struct {
	App *App
	// NewApplication returns the application at genesis.
	NewApplication func() protocols.Application
	// Genesis is the ledger's genesis; nil for other applications.
	Genesis *market.Genesis
	// Outcomes names the kinds of useful work that the loads complete, in the order of protocols.Sample.Work.
	Outcomes []string
	// StoryEvents names the bits of protocols.Sample.StoryEvents, from the lowest.
	StoryEvents []string
	// Loads has one load per process of Env.Clients.
	Loads []load.Load
	// Outstanding is the maximum number of outstanding operations per client.
	Outstanding int
	// Agents run on the replicas' hosts. It is empty if the application has no ledger time.
	Agents []Agent
	// Clock creates a replica's clock agent from the replica's signing seed. It is used for replicas that joined later,
	// and with a genesis file (NewFounded), where no process has all seeds. It is nil if the application has no ledger
	// time.
	Clock func(replica int, seed [32]byte) Agent
	// Collector wraps a protocol client in the collector that advances ledger time. That client has its ID in
	// Env.Collector and gets no load. Collector is nil if there are no agents.
	Collector func(inner protocols.Client) protocols.Client
	// Due returns a query that checks whether ledger time has caught up with the given wall clock. A load must not start
	// until the ledger has caught up. Due is nil if the application has no ledger time.
	Due func(clock func() protocols.Time) []market.Question
	// Questions returns the queries with which a process's load resumes on a previously used ledger. Send the queries
	// through any client before starting the load. Questions is nil if the load can start from any state.
	Questions func(process int) []market.Question
	// Gateways configures the gateways and the devices that run the loads (gateway.NewDevice). It is nil if the loads
	// run directly on protocol clients.
	Gateways *gateway.Config

	scriptTime *clockview.ScriptTime // nil without a steady start
}

// application returns Spec.Own if it is set, and otherwise the application named by Spec.App.
func (s *Spec) application() (*App, error) {
	if s.Own != nil {
		return s.Own, nil
	}
	return Lookup(s.App)
}
