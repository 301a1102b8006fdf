// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"net/http"
	"time"

	"github.com/edgebft/edgebft/portal"
)

// demoIdleTick is the time between clock ticks while the demo has no visitors. Each tick costs every validator several
// syncs. The period divides the epochs of the camera services, which need a tick anyway.
const demoIdleTick = 20 * time.Second

// demoTransport marks the requests of the simulated participants, which are not visitors.
type demoTransport struct{ http.RoundTripper }

func (t demoTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set(portal.BackgroundHeader, "1")
	return t.RoundTripper.RoundTrip(r)
}
