// SPDX-License-Identifier: Apache-2.0

// Package portal is the marketplace's front end: a process, separate from the validators, that serves users and
// devices.
//
//	err := portal.Serve(ctx, portal.Options{Dir: "edgebft-cluster/portal-0", Listen: "127.0.0.1:8080", Catalog: catalog})
//
// The portal follows the cluster's certified blocks, executes them on a local copy of the ledger, and checks the
// resulting root against the certified one. It serves reads, proofs and events from that copy. If the protocol produces
// no certificates, it follows the ledger through ordered queries (package journal) and offers no proofs. Transactions
// arrive signed and are forwarded unchanged, so the portal holds no key that could move funds.
//
// # Parts
//
//	internal/ledger  the copy of the marketplace, with lists, receipts and events
//	internal/link    the connection to the cluster: blocks in, transactions out, ledger time
//	internal/order   submission in nonce order per account, with deduplication
//	internal/api     the HTTP interface, for programs
//	internal/broker  the MQTT broker, which enforces access grants
//	internal/page    the web pages
//
// Package internal/exchange relays payments between a federation's sites and its hub.
//
// # Persistent state
//
// The file "ledger" in the portal's directory holds the copy of the ledger and recent receipts. It is written every
// minute and at shutdown. After a crash the portal loads it and fetches the later blocks. If the file is corrupt or
// missing, the portal recovers by a certified state transfer from a validator. The file "epochs" stores the cluster's
// reconfigurations, because all validators named in the cluster's files may have left by the next start.
package portal
