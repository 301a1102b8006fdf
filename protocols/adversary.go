// SPDX-License-Identifier: Apache-2.0

package protocols

import "time"

// Adversary turns a correct node into a Byzantine node. For each of the node's lanes (event loops), it decorates the
// Env and the Node. The adversary sees and changes what the node sends and receives, and holds the node's own keys
// only. Adversaries obey the same determinism rules as nodes and run both in the simulator and over TCP.
type Adversary interface {
	// Env decorates the Env of a lane. It must also decorate the Envs that Sub returns.
	Env(lane int, inner Env) Env
	// Node decorates a lane.
	Node(lane int, inner Node) Node
}

// Attack is a named kind of adversary with parameters.
type Attack struct {
	Name, Doc string
	Options   []Option
	// Copies is the number of instances of the node that the host runs under the same identity; 0 means 1. New is called
	// for each instance, with a different Config.Copy.
	Copies int
	// New builds the adversary of one node. peers is the set of colluding nodes, including that node; colluding nodes may
	// share state only through messages.
	New func(c *Config, o Options, peers Group) Adversary
}

// Age converts a node's uptime to the time since the start of the run. The times in attack options are measured from
// that start. The result is negative until the run begins.
func (c *Config) Age(uptime time.Duration) time.Duration {
	if c.Elapsed == nil {
		return uptime
	}
	return min(uptime, c.Elapsed())
}

// Tamper is implemented by host Envs that let adversaries corrupt seals (MACs or signatures). MulticastBad is like
// Multicast, but the receivers that its predicate selects get an invalid seal. Other Envs do not allow such tampering.
type Tamper interface {
	MulticastBad(to Group, m WireMessage, bad func(to NodeID) bool)
}
