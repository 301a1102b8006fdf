// SPDX-License-Identifier: Apache-2.0

package wrapper

import "github.com/edgebft/edgebft/protocols"

// ChargeRoot charges the hashing for a root of app, if the application inside its wrappers and observers has a method
// of this name. It is separate from Root, so that the roots that observers take cost no simulated time.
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
