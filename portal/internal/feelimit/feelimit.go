// SPDX-License-Identifier: Apache-2.0

// Package feelimit holds the highest fee that this process pays per transaction. The limit is needed because a portal
// can report any fee, and fees have no proof.
package feelimit

import "sync/atomic"

// Max is the limit. Package client sets it.
var Max atomic.Uint32
