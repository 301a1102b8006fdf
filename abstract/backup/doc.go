// SPDX-License-Identifier: Apache-2.0

// Package backup implements Backup, the instance of Abstract that always makes progress: a
// wrapper around any complete total-order protocol (Guerraoui, Knežević, Quéma, Vukolić,
// "The Next 700 BFT Protocols", EuroSys 2010). As published, it commits k fresh requests and ends. With adaptive
// switching, the default, the replicas end it: see package abstract.
//
//	the first init history in the order  order.ApplyFrom, Replica.Ordered
//	validity by signatures alone         instance.begins
//	execute and answer                   Replica.Ordered, caller.Receive
//	fresh requests only count            Replica.Ordered
//	ABORT after the k-th                 Replica.Ordered, Replica.Stop
//	k from what the instance began with  instance.k, Quota
//	BEGIN, END and SYNC of replicas      instance.Submit
//
// The inner protocol is used as it is registered, with its own clients, checkpoints, log and state transfer. Its
// application is a log of what was ordered ([order]), which the replica of the composition reads: so the inner protocol
// may repeat, restore and transfer its state independently of what the service executes in other instances. The price
// is a second copy of each request in the log and, without adaptive switching, one more small reply per replica.
//
// The order announces the signature checks of the service as its own, so the inner protocol verifies them ahead and in
// parallel, as it does when it runs alone. A verdict is looked up by key, message and signature, and any other check is
// verified during execution, so results do not depend on what was announced.
//
// A replica whose inner protocol jumped ahead reads the last 4,096 ordered requests. If an
// instance is longer than that and the replica missed its beginning, it fetches the state
// from its peers; without adaptive switching it stays silent until the next instance.
package backup
