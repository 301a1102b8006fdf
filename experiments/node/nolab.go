// SPDX-License-Identifier: Apache-2.0

//go:build nobaselines

package node

// lab is false in the daemon for edge nodes, so that the linker leaves gateways and generic attacks out.
const lab = false
