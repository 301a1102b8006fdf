// SPDX-License-Identifier: Apache-2.0

// Package keystore keeps an HTTP gateway's idempotency keys in one file. Format 2 has these parts, with big-endian
// integers and CRC-32C checksums:
//
//	stub     32 KiB   a bbolt database with only the version, which makes older releases refuse the file
//	root     4 KiB    one sector with the owner, the journal's generation and the bounds of the queues
//	journal  1 MiB    the changes since the last checkpoint
//	blocks   256 KiB  each; they hold the queues, and are reused after eviction
//
// Begin and Finish append to the journal only, so a request writes one page. When the journal is full, a checkpoint
// appends its net effect to three queues: the finished keys, their index, and the pending requests. Operations
// therefore occupy no space once they are finished, and startup reads the index instead of the keys.
//
// A power cut may lose any of the unsynced 512-byte sectors, but must leave each with its old or its new content.
package keystore
