// SPDX-License-Identifier: Apache-2.0

// Package budget limits the bytes that a replica sends to each peer on request. A request costs its sender a few bytes
// and the answer can be a megabyte, so without a limit one Byzantine peer fills the uplinks of all correct replicas.
//
// The link rate is unknown, so the limits follow from what the replica orders and stores. Time is counted in periods,
// the protocol's retransmission interval. For each peer:
//
//   - The first copy of an item (a decision, a block, a batch) is free. A replica that lags needs each item once, so it
//     catches up at the speed of the link, under load and in an idle cluster alike.
//   - Further copies are paid from a credit. It starts at 64 KiB and, for replicas, grows by 1/(4n) of the ordered bytes
//     up to 4 MiB. An answer of any size is sent while the credit is positive. Every 32 periods a credit below 16 KiB
//     is raised to that, which cancels any debt.
//   - A replica that has ordered nothing for three periods earns its peers no credit, yet a correct one may lose a whole
//     answer, or discard it because it came too early. The second to fourth copy of an item are then paid from a
//     reserve of 8 MiB. A reserve refills like the credit, and also completely in 8,192 periods.
//   - Small messages, such as votes, have a separate allowance of 1 KiB per period.
//   - A state is paid from a second reserve, of 16 times its size. A transfer starts only if that covers all of it.
//   - An item is sent at most three times in half a period. It is not sent again while the previous answer is still
//     queued on the link (protocols.QueueDelay), and no item is sent while 256 KiB of answers are.
//   - A peer that is refused more than twice per period is flooding once it is 16 refusals over that rate. Until it has
//     slowed down, it pays for first copies too and cannot draw on the reserves. A configured reader of blocks polls
//     without backing off, so its first copies stay free.
//
// A flood therefore gets about 1/(4n) of the ordered bytes. A peer that avoids refusals can pose as a replica that lags
// forever and receive, besides credit and reserves, one extra copy of everything that is ordered: a single replica cannot
// tell the two apart.
//
// # Safety and liveness
//
// A refused answer is a lost message, which every protocol tolerates: the peer asks again. Correct replicas back off
// when they get no answer, so they do not remain classified as flooding, and credit and reserves refill with time alone.
// Each peer has its own account, so a Byzantine peer cannot spend the budget of a correct one.
//
// # Memory
//
// An account is created by the first request. It records up to 8,192 items for a replica or reader and 64 for a client,
// and is cleared when it is full. At 4,096 accounts, the accounts of all non-replicas are dropped.
package budget
