// SPDX-License-Identifier: Apache-2.0

// Package slots implements package kit; read that package's documentation first. A [Base] is the state of a kit.Replica.
//
// The shipped protocols implement kit.Protocol, and also embed their Base ([Embed]) for two reasons. First, earlier
// releases exported Base's methods as methods of each protocol's Orderer type, so those methods cannot be renamed or
// removed. Second, Base has services that are too specialised for the public API, such as several slots per round or
// certificates with one number per signer.
//
//	delivery, log of decisions     Base.Decide, deliver, replay
//	CHECKPOINT, state transfer     Base.Checkpoint, onMark, Jump
//	STATUS, retransmission         Base.onTick, onStatus, Protocol.Help
//	REMINDER                       Base.sendReminderIfDue, onReminder
//	lost disk                      Base.Horizon, Graduate
//	adaptive timers                Base.RoundTrip, RoundTimeout, Extend, isProbablyInFlight
//	signatures, certificates       Base.Sign, Ballot, Base.Certifies
//
// # Decisions
//
//   - Requests are signed. Every replica takes turns as leader, and one request whose MACs are invalid at the other
//     replicas would block a leader's whole batch. The option "requests" offers the cheaper schemes of published
//     prototypes, for comparisons.
//   - A request stays queued until it is decided, so the requests of an abandoned proposal need not be requeued. A
//     request that has waited long is sent to all replicas, because its client may have contacted only one.
//   - A cluster without requests is silent. A replica that is stuck reports this in STATUS, and the others then work
//     until they have decided another slot, which may be empty. A Byzantine replica can keep them busy in this way, as
//     any client can.
//   - Messages are retransmitted only on request. A replica that made no progress in a period sends STATUS; the period
//     then doubles, up to 64 times the option "resend".
//   - CHECKPOINT carries a note: the data that the protocol needs to resume after that slot. f+1 matching CHECKPOINTs
//     vouch for the state and the note. A replica's own checkpoint is stable when a quorum has reached its slot.
//   - Votes (promise records) and decisions are logged under separate paths so that they can be compacted
//     independently. As a result, each batch is written twice.
//   - A replica that lost its disk queries the others for their positions. Its recovery horizon is the lowest position
//     that a quorum does not exceed. Any quorum of answers is enough for safety, and Byzantine replicas cannot raise
//     the horizon. A replica whose epoch has ended does not count, because the recovering replica may have voted in the
//     next epoch.
//   - A replica whose state differs from a checkpoint that f+1 others have sent executes nothing more, and fetches a
//     later state.
//
// # Adaptive timers
//
// The options "resend" and "round_timeout" are lower bounds. A replica estimates the round trip to each peer, queues
// included, from the answers to its STATUS messages and from its own send queues. It uses the (f+1)th highest estimate
// as the round-trip time. The STATUS period is at least twice that time, and the round timeout at least eight times. A
// replica does not retransmit a message while its send queue is backed up or, on a slow network, before the peer has
// been stuck for a round trip. None of this affects safety, since only local timers change.
//
//   - Byzantine replicas cannot raise the round trip above a correct peer's round trip. Slot duration is unsuitable
//     as a measure, because a leader or a client could delay a slot until a timer expires, and so lengthen that timer.
//   - The duration of slots does lower the estimates, by half every n-f turns. The f longest turns are ignored, so a
//     slow leader cannot keep the timeout high after an outage has raised it.
//   - On a fast network no estimate is raised, so a crashed leader is replaced after round_timeout.
package slots
