// SPDX-License-Identifier: Apache-2.0

package clusterclient

import "errors"

// ErrClusterVersion is returned by Conn.Authority if the cluster's version does not support devices.
var ErrClusterVersion = errors.New("devices need cluster version 6; " +
	"if the protocol supports reconfiguration, raise the version with: edgebft cluster upgrade")

// Package client exports and documents these errors.
var (
	ErrClosed         = errors.New("the client is closed")
	ErrIdentityInUse  = errors.New("the identity is in use by another client")
	ErrTooLarge       = errors.New("the operation is too large")
	ErrOutcomeUnknown = errors.New("the operation was sent, and its outcome is unknown")
)
