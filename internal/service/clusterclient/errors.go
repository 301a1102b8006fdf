// SPDX-License-Identifier: Apache-2.0

package clusterclient

import "errors"

// Package client exports and documents these errors.
var (
	ErrClosed         = errors.New("the client is closed")
	ErrIdentityInUse  = errors.New("the identity is in use by another client")
	ErrTooLarge       = errors.New("the operation is too large")
	ErrOutcomeUnknown = errors.New("the operation was sent, and its outcome is unknown")
)
