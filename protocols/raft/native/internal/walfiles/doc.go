// SPDX-License-Identifier: Apache-2.0

// Package walfiles stores the metadata of a hashicorp/raft-wal log (the segment list and small values such as term and
// vote) and detects corruption that the library misses. The library's own metadata store is a bbolt file, in which one
// corrupt byte can crash the process; logs that have such a file are converted.
package walfiles
