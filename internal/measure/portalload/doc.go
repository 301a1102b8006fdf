// SPDX-License-Identifier: Apache-2.0

// Package portalload carries the transactions of a load generator to real portals, over HTTP/1.1 and TLS. Give each
// client host a [Client] for each portal, and let each portal accept connections from a [Listener].
//
// The generator shares the processors with the system that it measures, so a Client writes its requests directly. They
// have the headers of net/http's client, whose transport would take three goroutines for each.
//
// Both ends shape their outgoing bytes like their other connections. A portal learns the client host, and thus the path
// of its responses, from the server name in the TLS handshake.
package portalload
