// SPDX-License-Identifier: Apache-2.0

// Package mdns adds multicast DNS names, such as pi1.local, to Go's own resolver, which static Linux binaries use.
//
// Like Debian's mdns4_minimal, it resolves only names with a single label before ".local", and only to IPv4 addresses.
// It sends one-shot queries (RFC 6762, section 5.1) instead of running a responder, so it does not share port 5353 with
// Avahi, joins no multicast group, and has no socket that a new DHCP lease could invalidate.
package mdns
