// SPDX-License-Identifier: Apache-2.0

// Package httpgateway implements "edgebft gateway". Call [Serve] to offer a cluster's application at POST /v1/invoke.
//
// A request with an Idempotency-Key takes four steps:
//
//  1. Acquire a client id.
//  2. Store the key, the operation, the client id and its next timestamp.
//  3. Invoke the operation, whether or not the caller is still waiting.
//  4. Store the result, and only then release the client id.
//
// After a crash, every key between steps 2 and 4 therefore names the last request of its client id. The gateway resends
// these requests before it accepts new ones, and the replicas either execute them or return their cached results.
// During an outage the keys stay pending, and the gateway serves only the results that it has stored.
package httpgateway
