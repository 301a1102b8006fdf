// SPDX-License-Identifier: Apache-2.0

// Package followers creates the relays, leaves and source agents of a simulation. Call [New], put the nodes of
// [Group.NewMember] and [Group.NewSource] on hosts, and register the [Group] as an observer.
//
// The nodes are those that the daemon runs. docs/research/real-processes.md#differences-from-the-simulator lists what differs.
package followers
