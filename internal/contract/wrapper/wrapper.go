// SPDX-License-Identifier: Apache-2.0

// Package wrapper gives access to a custom application that runs inside another application. The device gateways'
// ledger and the gossip roster are such wrappers.
package wrapper

import (
	"bytes"

	"github.com/edgebft/edgebft/protocols"
)

// The domain separators with which the wrappers' root prefixes begin.
const (
	GatewayDomain = "edgebft/gateway/v1\x00"
	RosterDomain  = "edgebft/roster/1"
)

// Wrapper is an application that contains another application and adds state of its own. Its root is the SHA-256 of
// RootPrefix followed by the inner application's root.
type Wrapper interface {
	Inner() protocols.Application
	RootPrefix() []byte
}

// IsRootPrefix reports whether b begins with a wrapper's domain separator.
func IsRootPrefix(b []byte) bool {
	return bytes.HasPrefix(b, []byte(GatewayDomain)) || bytes.HasPrefix(b, []byte(RosterDomain))
}

// Innermost returns the application inside all wrappers, or app itself if it is not a Wrapper.
func Innermost(app protocols.Application) protocols.Application {
	if w, ok := app.(Wrapper); ok {
		return Innermost(w.Inner())
	}
	return app
}
