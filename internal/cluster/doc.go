// SPDX-License-Identifier: Apache-2.0

// Package cluster reads the files of a real cluster and configures a host from them. Replicas, followers and clients
// share it, so it contains no daemon code, metrics or measurements.
//
// Call [LoadNode] and [LoadCluster] first. A client process then dials with [NewClientSystem] and [NewClientHost]; the
// daemon uses [NewSystem]. While the host runs, [KeepCertificates] reloads certificates and [OpenControl] applies
// network faults. Package experiments/node describes the directory layout.
//
// # Compatibility
//
// Package experiments/node exports most types of this package as aliases, so their exported fields and methods are
// public API. Operations that only this module needs are therefore functions, such as [ClientsAt] and [RotateKey].
package cluster
