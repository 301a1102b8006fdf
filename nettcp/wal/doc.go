// SPDX-License-Identifier: Apache-2.0

// Package wal is the write-ahead log of one process. It stores the records that all lanes and nested protocols write
// with Env.Log and Env.Compact, and supplies them to Boot after a restart. [Open] a directory, add records with
// [Log.Append], and send no message until Options.Durable has reported the last of them.
//
// All lanes and instances share one sequence of records. A single goroutine writes them with group commit: records
// accumulate while it waits for the disk, and the next write stores them as one group with one sync. A lazy record
// triggers no sync, and becomes durable with the next sync. Bodies of a megabyte or more are stored in separate files.
// Service snapshots also have their own files, which are written in chunks ([Log.NewState]) before a record refers to
// them.
//
// A Compact record supersedes the earlier records of its owner (a lane and a path), which become dead. The oldest
// segments are removed once they hold only dead records. The live records of an idle owner would keep an old segment
// from ever being removed. Therefore, when the dead bytes exceed a threshold (see Options.Garbage), that owner's live
// records are rewritten at the tail in one atomic group, after a marker that invalidates the older copies.
//
// # Corruption detection
//
// Groups form a checksum chain, and each group names the segments that were needed when it was written. Recovery
// therefore detects corrupt, missing, misplaced or stale data anywhere except at the tail: a corrupt last group looks
// like a torn write, and a truncated log looks like a log with fewer records. The node's peers detect these cases,
// because they store a watermark of its log. If no peer has a watermark beyond [Recovery].Whole, nothing is missing.
//
// Corruption means that the node may have lost records of its votes. Open then moves the entire log aside, under a name
// that marks it as damaged, and sets Recovery.Damaged. The caller must start as a node that lost its disk
// (protocols.Wiped). A full or unwritable disk is not corruption: Open fails and leaves the log unchanged.
//
// Each incarnation starts with a new segment that holds all live records. After a failed sync, the disk's contents are
// unknown, and a later sync may succeed without writing the data. For this reason no record relies on bytes written by
// an earlier incarnation, and a log is never used after a failed sync. Only large bodies stay in place, because they
// were synced before the records that refer to them were written.
//
// The log does not support reading records while it is being written.
package wal
