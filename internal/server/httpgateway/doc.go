// SPDX-License-Identifier: Apache-2.0

// Package httpgateway implements "edgebft gateway". Call [Serve] to offer a cluster's application over HTTP.
//
// All operations pass through one pipeline, in which package batcher combines them into batches. Only an application
// that is built on an edgebft.Store can execute batches.
//
// # Signed requests
//
// POST /v1/device writes nothing to the gateway's disk, because the replicas recognise repeats (package device). The
// gateway checks that the device's key is enrolled and verifies the signature. It does so only to protect its own
// capacity: a request occupies one of the limited request slots only after it has passed both checks.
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
// After a crash, every key without a result therefore belongs to the last request that was sent under its client id.
// The gateway resends these requests before it accepts new ones, and the replicas either execute them or return their
// cached results. During an outage the keys stay pending, and the gateway serves only the results that it has stored.
package httpgateway
