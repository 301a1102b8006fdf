// SPDX-License-Identifier: Apache-2.0

package enrol

// Defaults of a cluster with followers, in the simulator and on TCP.
const (
	// DefaultBlock is the default of the protocol option "block". Followers see only whole blocks; with one operation per
	// block, no operation has to wait for its block to fill.
	DefaultBlock = 1
	// DefaultCertificates is the default of the protocol option "certificates": the number of blocks that replicas keep
	// for followers.
	DefaultCertificates = 1024
)
