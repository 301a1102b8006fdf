// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"testing"

	"github.com/edgebft/edgebft/internal/testenv"
)

func TestSignInInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	long(t)
	w := newWorld(t, nil)
	g := w.portal(0)
	alice := g.signIn(t, w.seeds["alice"])
	alice.Go("/wallet#reload")
	alice.Wait("#number", decimal(w.wallet("alice").Account))
	alice.Screenshot("wallet")
	w.requireSupply(g)
}
