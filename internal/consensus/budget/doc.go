// SPDX-License-Identifier: Apache-2.0

// Package budget limits the bytes that a replica sends in answer to each peer's requests. A request costs its sender a
// few bytes and the answer can be a megabyte, so without a limit one Byzantine peer fills the uplinks of all correct
// replicas.
//
// The link rate is unknown, so the limits are derived from the number of bytes that the replica orders and stores. An
// item is a decision, a block or a batch that a peer can request. A period is the protocol's retransmission interval,
// and n is the number of replicas. Each peer has an account with several balances, in bytes, that pay for the answers:
//
//   - The first copy of an item is free. A lagging replica needs each item once, so it catches up at the speed of the
//     link, under load and in an idle cluster alike.
//   - Further copies are paid from the credit, which starts at 64 KiB. If the peer is a replica, its credit grows by
//     1/(4n) of the ordered bytes, up to 4 MiB. While the credit is positive, an answer of any size is sent, so the
//     credit can become negative. Every 32 periods, a credit below 16 KiB is raised to 16 KiB.
//   - Peers earn no credit while the replica orders nothing. Yet a correct peer may lose a whole answer, or discard it
//     because it came too early. After three idle periods, the second to fourth copies of an item are therefore paid
//     from a reserve of 8 MiB. A reserve refills like the credit. In addition, it refills over time, from empty to full
//     in 8,192 periods.
//   - Small messages, such as votes, have a separate allowance of 1 KiB per period.
//   - State transfers are paid from a second reserve, of 16 times the size of the state. A transfer starts only if this
//     reserve covers the whole state.
//   - An item is sent at most three times in half a period. It is not resent while the previous answer is still queued
//     on the link (protocols.QueueDelay). No item is sent while 256 KiB of answers are queued.
//   - Two refused requests per period are tolerated. A peer that exceeds this rate by 16 refusals counts as flooding.
//     Until it slows down, it pays for first copies too and cannot use the reserves. First copies stay free for a
//     configured reader of blocks, because readers poll without backing off.
//
// The answers to a flooding peer therefore total about 1/(4n) of the ordered bytes. A Byzantine peer that avoids
// refusals can pretend to lag forever, and a single replica cannot detect the pretence. Besides its credit and
// reserves, that peer receives one extra copy of everything that is ordered.
//
// # Safety and liveness
//
// A refused answer is a lost message, which every protocol tolerates: the peer asks again. Correct replicas back off
// when they get no answer, so they do not remain classified as flooding, and their credit and reserves refill over time
// even if nothing is ordered. Each peer has its own account, so a Byzantine peer cannot spend the budget of a correct
// one.
//
// # Memory
//
// A peer's account is created by the peer's first request. It records up to 8,192 sent items for a replica or reader
// and 64 for a client. This record of items is cleared when it is full. At 4,096 accounts, the accounts of all
// non-replicas are dropped.
package budget
