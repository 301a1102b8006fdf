// SPDX-License-Identifier: Apache-2.0

package wrapper

import "github.com/edgebft/edgebft/protocols"

// ChargeRoot charges the simulated cost of computing app's root, if the innermost application has a ChargeRoot method.
// It is separate from Root, so that observers can compute roots without using simulated time.
func ChargeRoot(app protocols.Application, a protocols.Auth) {
	switch app := app.(type) {
	case interface{ ChargeRoot(protocols.Auth) }:
		app.ChargeRoot(a)
	case Wrapper:
		ChargeRoot(app.Inner(), a)
	case interface{ Unwrap() protocols.Application }:
		ChargeRoot(app.Unwrap(), a)
	}
}
