// SPDX-License-Identifier: Apache-2.0

//go:build !nobaselines

package cluster

// Lab reports whether the program includes the roles that only experiments use: device gateways and Byzantine nodes.
const Lab = true
