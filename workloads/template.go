// SPDX-License-Identifier: Apache-2.0

//go:build !nobaselines

package workloads

// canCopyGenesis enables Env.CopyGenesis.
const canCopyGenesis = true
