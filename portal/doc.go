// SPDX-License-Identifier: Apache-2.0

// Package portal is the door of the marketplace: a process beside the validators through which people and devices use it.
//
//	err := portal.Serve(ctx, portal.Options{Dir: "edgebft-cluster/portal-0", Listen: "127.0.0.1:8080", Catalog: catalog})
//
// It follows the certified blocks of the cluster and executes them on a copy of its own, whose root it compares with the
// certified one; from this copy it answers reads, proofs and events. Where the protocol makes no certificates, it has questions ordered
// (package journal), and proves nothing. Transactions come signed and go to the validators as they
// are: private keys stay with their owners, and the portal has none that could move money.
//
// # Parts
//
//	internal/ledger  the copy of the marketplace, with lists, receipts and events
//	internal/link    the connection to the cluster: blocks in, transactions out, ledger time
//	internal/order   transactions of an account one after the other, and none twice
//	internal/api     the HTTP interface, for programs
//	internal/broker  the MQTT broker, which lets in who has access
//	internal/page    the pages, for people
//
// # What it keeps
//
// The file ledger in its directory holds the copy and the receipts of the last transactions. It is written every minute and at the
// end; after a crash the portal goes on from there, and fetches what came later. A file that is damaged, or missing, costs
// nothing but time: the portal takes the state of a validator, which a certificate covers. The file epochs says how the validators have
// changed: at the next start all whom the files of the cluster name may have left.
package portal
