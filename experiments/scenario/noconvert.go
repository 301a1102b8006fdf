// SPDX-License-Identifier: Apache-2.0

//go:build nobaselines

package scenario

// convertTopology converts nothing in the edge daemon: the topology of a cluster is already self-contained.
func convertTopology(_ string, data []byte, _ []string) ([]byte, error) { return data, nil }
