// SPDX-License-Identifier: Apache-2.0

// Package portalload carries the transactions of a load generator to real portals, over HTTP/1.1 and TLS. Give each
// client host a [Client] for each portal, and let each portal accept connections from a [Listener].
//
// The generator shares the processors with the system that it measures, so a Client writes its requests directly to the
// connection. The transport of net/http would need three goroutines for each request. The requests have the same
// headers that the client of net/http would send.
//
// Both ends apply the same traffic shaping as on their other connections. A portal learns the client host, and thus the
// network path to emulate for its responses, from the server name in the TLS handshake.
package portalload
