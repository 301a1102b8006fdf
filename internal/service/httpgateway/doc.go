// SPDX-License-Identifier: Apache-2.0

// Package httpgateway implements "edgebft gateway". Call [Serve] to offer a cluster's application over HTTP.
//
// All operations pass through one pipeline, in which package batcher combines them if the application is over the store.
//
// # Signed requests
//
// POST /v1/device writes nothing to the gateway's disk, because the replicas recognise repeats (package device). The
// gateway checks the key against its roster and verifies the signature only to protect capacity: a request takes a slot
// after it has passed both checks.
//
// # Idempotency keys
//
// A protocol request that contains operations with an Idempotency-Key takes four steps:
//
//  1. Acquire a client id.
//  2. Durably store the keys, the request, the client id and its next timestamp.
//  3. Invoke the request, whether or not its callers are still waiting.
//  4. Store the results. They become durable before the client id sends another request.
//
// After a crash, every key without a result therefore names the last request of its client id. The gateway resends
// these requests before it accepts new ones, and the replicas either execute them or return their cached results.
// During an outage the keys stay pending, and the gateway serves only the results that it has stored.
package httpgateway
