// SPDX-License-Identifier: Apache-2.0

// Package client calls the application of a running cluster. [Dial] with an identity, then call [Client.Invoke] from
// any number of goroutines:
//
//	c, err := client.Dial(ctx, "edgebft-cluster/clients-0")
//	if err != nil {
//		return err
//	}
//	defer c.Close()
//	result, err := c.Invoke(ctx, []byte("put colour blue"))
//
// Operations and results are bytes, so the program need not link the application. The client authenticates and
// compares replies as the cluster's protocol requires.
//
// # Exactly once
//
// One call of Invoke is one request. The client retransmits it through lost connections, leader changes and membership
// changes, and the replicas discard duplicates. If Invoke returns
//
//   - a result, the operation was executed exactly once;
//   - [ErrOutcomeUnknown], it is executed at most once, possibly later; the same holds if the process crashes;
//   - any other error, it was not sent.
//
// A second call is a second request. To retry safely after a timeout or a crash, use the idempotency keys of
// "edgebft gateway", or let the application recognize repeated operations.
//
// # Identities
//
// An identity is a directory clients-N in the cluster's directory, and serves one Client at a time. Create more with
// "edgebft cluster identity add". The directory must be writable: the client counts its restarts there and stores
// membership changes, which it follows even while idle.
//
// # Verified reads
//
// A [Reader] reads single keys of an edgebft.Store from a follower, and verifies them against the replicas' signatures.
package client
