// SPDX-License-Identifier: Apache-2.0

//go:build !nobaselines

package node

// lab says that this program can take the parts that only experiments have: gateways and Byzantine nodes.
const lab = true
