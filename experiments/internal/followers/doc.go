// SPDX-License-Identifier: Apache-2.0

// Package followers creates the relays, leaves and source agents of a simulation. Call [New], put the nodes of
// [Group.NewMember] and [Group.NewSource] on hosts, and register the [Group] as an observer.
//
// The nodes are those that the daemon runs. Two things differ. A crash keeps the latest state, whereas the daemon saves
// it periodically. In a run with more than 64 followers the leaves share one execution of the blocks, and each leaf is
// charged its CPU cost.
package followers
