// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/cluster/frontend"
)

// This file reports on portals and HTTP gateways in "cluster status".

// httpsWarningPeriod is shorter than the 30 days before expiry at which ACME clients renew a certificate.
const httpsWarningPeriod = 14 * 24 * time.Hour

func frontendLabel(r *frontend.Report) string {
	label := r.Name
	if r.Kind == frontend.Gateway {
		label = "gateway " + label
	}
	switch {
	case r.URL == nil:
		return label
	case r.NeedsTunnel():
		return fmt.Sprintf("%s at %v on %s", label, r.URL, r.Machine)
	}
	return fmt.Sprintf("%s at %v", label, r.URL)
}

func printFrontends(w io.Writer, reports []frontend.Report) {
	for _, r := range reports {
		switch r.State {
		case frontend.Unchecked:
			fmt.Fprintf(w, "%s is %s: %s\n", frontendLabel(&r), r.State, r.Reason)
		case frontend.Down:
			fmt.Fprintf(w, "%s is %s\n", frontendLabel(&r), r.State)
		default:
			fmt.Fprintf(w, "%s is %s; clock offset: %v\n", frontendLabel(&r), r.State, r.ClockOffset)
		}
	}
}

// addFrontendFindings adds the problems of portals and gateways. A front end that runs but does not work is a failure,
// because clients may stay with it. One that is down is a failure only if it leaves no deployed front end of its kind,
// just as a lost replica is none while the quorum lasts.
func (f *findings) addFrontendFindings(reports []frontend.Report, now time.Time) {
	for _, r := range reports {
		label := frontendLabel(&r)
		switch r.State {
		case frontend.Down:
			hasSpare := slices.ContainsFunc(reports, func(x frontend.Report) bool {
				return x.Kind == r.Kind && x.State != frontend.Down && x.URL != nil
			})
			f.add(r.Machine != "" && !hasSpare, "%s is down: %s", label, r.Reason)
		case frontend.NotReady:
			f.add(true, "%s is not ready: %s", label, r.Reason)
		}
		if r.CannotWrite {
			f.add(true, "%s cannot write its files; free space on its disk, or replace the card", label)
		}
		if end := r.HTTPSExpiry; !end.IsZero() && end.Sub(now) < httpsWarningPeriod {
			expiry := describeExpiry(end, now)
			if end.Before(now) {
				expiry += " (" + adviseDateCheck(now) + ")"
			}
			f.add(end.Before(now), "the HTTPS certificate of %s %s; replace it, and restart the %s", label, expiry, r.Kind)
		}
	}
}
