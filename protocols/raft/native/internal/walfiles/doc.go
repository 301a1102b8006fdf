// SPDX-License-Identifier: Apache-2.0

// Package walfiles does for a log of hashicorp/raft-wal what that library leaves to its users: it stores the
// metadata, which are the names of its segments and small values such as term and vote, and finds damage that
// the library does not notice. The library's own store of metadata is a bbolt file, which can end the process
// when a byte of it is damaged; logs that have one are converted.
package walfiles
