// SPDX-License-Identifier: Apache-2.0

//go:build nobaselines

package workloads

// canCopyGenesis is false in the daemon for edge nodes, which runs one replica and has a size limit. Env.CopyGenesis
// only affects speed.
const canCopyGenesis = false
