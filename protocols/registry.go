// SPDX-License-Identifier: Apache-2.0

package protocols

import (
	"fmt"
	"sort"
	"time"
)

// FaultModel is the class of faults that a protocol tolerates.
type FaultModel uint8

// Fault models.
const (
	// Crash: replicas may stop; no Byzantine faults.
	Crash FaultModel = iota
	// CrossFault: XFT, which tolerates Byzantine replicas as long as a majority is correct and synchronous (the system is
	// not in "anarchy"). A delay above the bound declared as DeltaOption counts as a network fault.
	CrossFault
	// Byzantine: up to f Byzantine replicas, and any number of Byzantine clients.
	Byzantine
)

// DeltaOption names a duration option that every protocol with the fault model CrossFault declares. Its value is the
// synchrony bound: the maximum time from sending to handling a message between two correct replicas. A longer delay
// counts as a network fault.
const DeltaOption = "delta"

func (m FaultModel) String() string {
	return [...]string{"crash", "cross-fault", "byzantine", "?"}[min(m, 3)]
}

// Finality specifies when an executed request can no longer be rolled back.
type Finality uint8

// Kinds of finality.
const (
	// Immediate: a replica executes only decided requests.
	Immediate Finality = iota
	// Speculative: a replica may roll back executed requests.
	Speculative
)

func (f Finality) String() string { return [...]string{"immediate", "speculative", "?"}[min(f, 2)] }

// Config holds the parameters of a protocol's node. It is shared and must not be changed.
type Config struct {
	// Cluster is the cluster id, which every MAC and signature covers.
	Cluster uint64
	// Self is the node being built.
	Self NodeID
	// Copy is the index, from 0, of this endpoint among those that share the identity Self. Only a Byzantine node whose
	// attack sets Attack.Copies has more than one endpoint.
	Copy int
	// N is the number of replicas, and F is the number of them that may be faulty.
	N, F int
	// Replicas is the group 0..N-1.
	Replicas Group
	// Options holds the values of the protocol's options.
	Options Options
	// NewApplication returns a fresh application at genesis.
	NewApplication func() Application
	// Readers lists the nodes that may fetch certified blocks from replicas (package smr). If the list is empty, replicas
	// keep no blocks.
	Readers Group
	// Keepers lists the nodes that may copy the whole state for a backup at any time (package smr). Replicas store
	// nothing for these nodes in advance.
	Keepers Group
	// Inherited, if not nil, opens a backup of another cluster and returns its checkpoint digest. The replica starts
	// from that state instead of the genesis of NewApplication (package smr).
	Inherited func() (State, Digest, error)
	// Journal, if not nil, lets the replica detect that a changed application executes its log differently. The simulator
	// sets none, because a simulated program cannot change between restarts.
	Journal Journal
	// OnStateSize, if set, is called at some checkpoints with the approximate size of the state's snapshot (package smr).
	// It is called on the lane that executes requests.
	OnStateSize func(bytes int64)
	// OnStateChange, if set, is called with the replica's application at the start, and after every execution, rollback
	// and state transfer (package smr). It is called on the lane that executes requests, and may only read the
	// application.
	OnStateChange func(Application)
	// OnIncarnation, if set, is called with the incarnation (see Boot) of a client's executed request, unless the
	// client's previous request had the same one. It is also called for each request in an installed state (package
	// smr). It is called on the lane that executes requests.
	OnIncarnation func(client NodeID, incarnation uint32)
	// SingleRelease declares that all nodes run this release, and that no other release has written their logs, as in a
	// simulation. A protocol may then use features that otherwise require a minimum ClusterVersion.
	SingleRelease bool
	// ClusterVersion is the version that all members of the current epoch support, or 0 without reconfiguration.
	ClusterVersion uint32
	// Elapsed returns the time since the start of the run, which is negative before the start. Adversaries need it if
	// their processes start before the run. Any lane may call it. It is nil if the nodes start with the run, as in the
	// simulator.
	Elapsed func() time.Duration
}

// Hosts is a set of hosts that a protocol runs on.
type Hosts uint8

// Hosts.
const (
	OnSimulator Hosts = 1 << iota
	OnTCP
	// Native: the protocol has its own goroutines and streams, runs on TCP only, and is exempt from the determinism
	// rules.
	Native
)

// ThroughputShare declares how much of a protocol's fault-free throughput remains under and after faults, in percent
// and with the default options. The command "edgebft check" verifies the percentages. A value of 0 declares nothing,
// and is not checked.
type ThroughputShare struct {
	// AfterGST is the percentage once all faults have ended. The same percentage applies while a replica follows the
	// protocol but keeps asking for data (the attack "questions").
	AfterGST int
	// Byzantine is the percentage while up to f replicas run any attack other than "questions". The first leader is not
	// among those replicas.
	Byzantine int
	// Reason explains why a percentage is low, if that follows from the protocol's design.
	Reason string
}

func (t ThroughputShare) String() string {
	if t.AfterGST == 0 {
		return "not declared, so not checked"
	}
	text := fmt.Sprintf("at least %d %% of the fault-free rate after GST", t.AfterGST)
	if t.Byzantine > 0 {
		text += fmt.Sprintf(", %d %% with Byzantine replicas", t.Byzantine)
	}
	if t.Reason != "" {
		text += " (" + t.Reason + ")"
	}
	return text
}

// Entry describes a registered protocol.
type Entry struct {
	// Name is the protocol's name on the command line. Doc is a one-line description.
	Name, Doc string
	// Paper cites the publication that describes the protocol, for the table of protocols.
	Paper string
	// Replicas returns the smallest number of replicas that tolerates f faults. A cluster may have more, up to
	// MaxReplicas.
	Replicas   func(f int) int
	FaultModel FaultModel
	Finality   Finality
	// Complete is true if the protocol can run on its own, and false if it is only a building block of a composed
	// protocol.
	Complete bool
	// The field Instances lists the kinds of protocol instance through which a composed protocol cycles, in order. It is
	// empty for other protocols.
	Instances []string
	// BaseInstances is like Instances, but a kind that was copied from a built-in kind appears under the built-in name
	// (abstract.Kind.Base). Behaviour that depends on the kind uses these names. NewRegistry defaults it to Instances.
	BaseInstances []string
	Hosts         Hosts
	// Lanes returns the names of a replica's lanes for a configuration.
	Lanes func(c *Config) []string
	// Outstanding is the maximum number of concurrent operations per client.
	Outstanding int
	Options     []Option
	// Messages returns the table of message types.
	Messages func() *MessageTable
	// NewReplica returns the lanes of a replica, in the order of Lanes.
	NewReplica func(c *Config) []Node
	// NewClient returns a client.
	NewClient func(c *Config) Client
	// Observers, if set, returns the protocol's own observers for a run. They check the nodes that the predicate reports
	// as correct. Like any other observer, they may stop the run.
	Observers func(c *Config, correct func(NodeID) bool) []Observer
	// Points lists the protocol's failpoints, including those of the packages that it builds on.
	Points []Point
	// Attacks lists the protocol's published attacks; the generic ones are in
	// protocols/adversary.
	Attacks []Attack
	// ClientAttacks lists the attacks that only a client can run.
	ClientAttacks []Attack
	// Throughput optionally declares how much throughput the protocol retains under and after faults.
	Throughput ThroughputShare
	// Quorum returns how many of n replicas must take part in a commit, for example n-f. nil selects the usual size for
	// the fault model. Callers use QuorumSize.
	Quorum func(n, f int) int
}

// QuorumSize returns how many of n replicas the protocol needs to make progress. Unless the entry sets its own Quorum,
// that is [Quorum] under Byzantine faults and a majority otherwise.
func (e *Entry) QuorumSize(n, f int) int {
	switch {
	case e.Quorum != nil:
		return e.Quorum(n, f)
	case e.FaultModel == Byzantine:
		return Quorum(n, f)
	}
	return n/2 + 1
}

// Check returns an error if the protocol cannot run with n replicas and f faults.
func (e *Entry) Check(n, f int) error {
	if f < 0 {
		return fmt.Errorf("f is %d; it must be 0 or more", f)
	}
	if minReplicas := e.Replicas(f); n < minReplicas {
		return fmt.Errorf("%s with f=%d needs at least %d replicas, not %d", e.Name, f, minReplicas, n)
	}
	if n > MaxReplicas {
		return fmt.Errorf("n is %d; at most %d replicas are supported", n, MaxReplicas)
	}
	if q := e.QuorumSize(n, f); e.Quorum != nil && (q < 1 || q > n) {
		return fmt.Errorf("%s declares a quorum of %d for n=%d and f=%d; its Quorum must return 1 to n", e.Name, q, n, f)
	}
	return nil
}

// Registry holds the protocols available to a program.
type Registry struct{ entries map[string]*Entry }

// NewRegistry registers entries. It panics on an incomplete or repeated entry:
// both are programming errors.
func NewRegistry(entries ...Entry) *Registry {
	r := &Registry{entries: make(map[string]*Entry)}
	for i := range entries {
		e := entries[i]
		if e.Name == "" || e.Replicas == nil || e.Messages == nil || e.NewReplica == nil || e.NewClient == nil {
			panic(fmt.Sprintf("protocols: entry %q needs Name, Replicas, Messages, NewReplica and NewClient", e.Name))
		}
		if t := e.Throughput; min(t.AfterGST, t.Byzantine) < 0 || t.AfterGST > 100 || t.Byzantine > t.AfterGST {
			panic(fmt.Sprintf("protocols: entry %q needs 0 <= Throughput.Byzantine <= Throughput.AfterGST <= 100", e.Name))
		}
		if r.entries[e.Name] != nil {
			panic(fmt.Sprintf("protocols: %q is registered twice", e.Name))
		}
		if e.Outstanding == 0 {
			e.Outstanding = 1
		}
		if e.BaseInstances == nil {
			e.BaseInstances = e.Instances
		}
		if e.Lanes == nil {
			e.Lanes = func(*Config) []string { return []string{"main"} }
		}
		r.entries[e.Name] = &e
	}
	return r
}

// Names returns the registered names in ascending order.
func (r *Registry) Names() []string {
	names := make([]string, 0, len(r.entries))
	for n := range r.entries {
		names = append(names, n)
	}
	sort.Strings(names)
	return names
}

// Lookup returns the entry with this name. For an unknown name, the error suggests the most similar registered name.
func (r *Registry) Lookup(name string) (*Entry, error) {
	if e := r.entries[name]; e != nil {
		return e, nil
	}
	return nil, fmt.Errorf("unknown protocol %q%s", name, Suggest(name, r.Names()))
}
