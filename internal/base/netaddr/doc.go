// SPDX-License-Identifier: Apache-2.0

// Package netaddr handles the network addresses that operators supply: lists of hosts, IPv6 addresses with a zone, and
// host names that move to a new IP address while a process is listening.
package netaddr
