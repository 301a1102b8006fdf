// SPDX-License-Identifier: Apache-2.0

// Package netaddr handles the network addresses that operators supply: lists of hosts, IPv6 addresses with a zone, and
// host names whose address changes while a process listens on it.
package netaddr
