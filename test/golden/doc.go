// SPDX-License-Identifier: Apache-2.0

// Package golden holds files written by released revisions, in testdata/REVISION, and opens them with the current
// program. The files are never regenerated, because they represent the data on users' disks. These tests enforce the
// guarantees of COMPATIBILITY.md.
//
// make.sh writes the files of a revision with the programs of that revision. Next to each stored cluster, backup and
// demo, a JSON file holds what the old programs reported about that data.
package golden
