// SPDX-License-Identifier: Apache-2.0

package enrol

// Defaults of a cluster with followers, in the simulator and on TCP.
const (
	// DefaultBlock is the protocol option block. Followers see only whole blocks, so no operation waits for another.
	DefaultBlock = 1
	// DefaultCertificates is the protocol option certificates: the number of blocks that replicas keep for followers.
	DefaultCertificates = 1024
)
