// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
)

func TestExpiredCertificatesFollowOneLineWithTheDate(t *testing.T) {
	end := time.Date(2030, 1, 9, 0, 0, 0, 0, time.UTC)
	list := []deploy.Certificate{{Name: "replica-0", Ends: end}, {Name: "replica-1", Ends: end}, {Name: "unknown"}}
	var before, after strings.Builder
	printExpiringCertificates(&before, list, end.AddDate(0, 0, -1), "edge")
	require.Contains(t, before.String(), "expires on 2030-01-09")
	require.NotContains(t, before.String(), "today")
	printExpiringCertificates(&after, list, end.AddDate(0, 0, 35), "edge")
	require.Equal(t, `today is 2030-02-13 by this machine's clock; check that date first
the certificate of replica-0 expired on 2030-01-09: edgebft cluster cert renew edge
the certificate of replica-1 expired on 2030-01-09: edgebft cluster cert renew edge
`, after.String())
}
