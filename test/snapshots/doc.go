// SPDX-License-Identifier: Apache-2.0

// Package snapshots tests that large states are written in the background, in the simulator and on real processes.
package snapshots
