// SPDX-License-Identifier: Apache-2.0

// Package backup implements Backup, the instance of Abstract that always makes progress: a wrapper around any complete
// total-order protocol (Guerraoui, Knežević, Quéma, Vukolić, "The Next 700 BFT Protocols", EuroSys 2010). Pass the
// result of [Over] to abstract.Compose. As published, a Backup commits k fresh requests and ends. With adaptive
// switching, the default, the replicas end it: see package abstract.
//
//	Step                                      Implemented by
//	start at the first ordered proof          orderLog.ApplyFrom, Replica.Ordered
//	validate a proof by its signatures alone  instance.startsInstance
//	execute and answer                        Replica.Ordered, caller.Receive
//	count only new requests towards k         Replica.Ordered
//	sign ABORT after the k-th request         Replica.Ordered, Replica.Stop
//	derive k from the proof alone             instance.currentQuota, Quota
//	order the replicas' BEGIN, END and SYNC   instance.Submit
//
// The inner protocol is used as it is registered, with its own clients, checkpoints, log and state transfer. Its
// application is a log of the ordered requests (orderLog), which the outer replica reads. So the inner protocol may
// repeat, restore and transfer its state independently of the service's execution in other instances. The price is a
// second copy of each request in the log and, without adaptive switching, one more small reply per replica.
//
// The log declares the signature checks of the service as its own, so the inner protocol verifies them ahead and in
// parallel, as it does when it runs alone. A verdict is looked up by key, message and signature, and any other check is
// verified during execution, so results do not depend on which checks were declared.
//
// A replica whose inner protocol skipped ahead by state transfer can still read the last 4,096 ordered requests. If an
// instance is longer than that and the replica missed its beginning, it fetches the state from its peers; without
// adaptive switching it stays silent until the next instance.
package backup
