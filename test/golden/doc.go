// SPDX-License-Identifier: Apache-2.0

// Package golden holds what released revisions wrote, below testdata/REVISION, and opens it with
// the present program. What is there is never written again: it stands for what users have on
// their disks. COMPATIBILITY.md is the promise that these tests keep.
//
// make.sh writes the files of a revision with the programs of that revision. Each cluster, backup and demo has a JSON
// file beside it with what the old programs reported about it.
package golden
