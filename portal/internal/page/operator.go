// SPDX-License-Identifier: Apache-2.0

package page

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/portal/internal/ledger"
)

// maxClockLag is how far the ledger's clock may lag before the pages show a warning.
const maxClockLag = 10 * time.Second

// expiryWarningPeriod is how long before a certificate's expiry the operator is warned.
const expiryWarningPeriod = 30 * 24 * time.Hour

// refusalCount counts the transactions that were rejected with one code.
type refusalCount struct {
	Code  uint16
	Cause string
	Times string
	count int
}

// healthFinding is the result of one health check, with an explanation for the operator.
type healthFinding struct {
	Name, Value, Meaning string
	Good                 bool
}

// operatorPage is the template data of /operator.
type operatorPage struct {
	Consensus *consensusView
	Stall     *stallNotice
	Verdict   string
	Good      bool
	Findings  []healthFinding
	Refusals  []refusalCount // the most frequent first
	News      []activityItem
}

func (s *server) serveOperator(w http.ResponseWriter, r *http.Request) {
	x := operatorPage{Consensus: s.consensusData(), Stall: s.currentStall()}
	offline := false
	if s.options.Uplink != nil {
		f := uplinkFinding(s.options.Uplink())
		x.Findings, offline = append(x.Findings, f), !f.Good
	}
	if s.options.Validators != nil {
		up, need, all := s.options.Validators()
		f := healthFinding{"Validators", fmt.Sprintf("%d of %d", up, all), "All can be reached.", true}
		switch {
		case up < need:
			f.Good, f.Meaning = false, fmt.Sprintf("No quorum: ordering needs %d validators. Committed transactions are safe and can still be read here.", need)
		case x.Stall != nil && x.Stall.Silent: // the finding "Ledger clock" below explains the cause
			f.Meaning = "They are connected, but make no progress."
		case up < all:
			f.Good, f.Meaning = false, fmt.Sprintf("The marketplace is still available: the quorum is %d. Restart the other validators.", need)
		}
		x.Findings = append(x.Findings, f)
	}
	var applied, now uint64
	devices, signers := 0, 0
	s.ledger.View(func(v *ledger.View) {
		applied, now, devices, signers = v.Position(), v.Now(), v.Devices.Len(), len(v.Certificate.Signers)
	})
	wall := s.options.Now()
	age := healthFinding{"Last certificate", "none yet", "It comes with the first transaction.", true}
	ordered := "Total ordered and certified."
	if s.options.Unproven != "" {
		age.Name, ordered = "Last transaction", "Total ordered."
	}
	if at := s.ledger.Certified(); !at.IsZero() {
		age.Value, age.Meaning = formatAgo(wall.Sub(at)), fmt.Sprintf("%s signed the last block.", pluralize(signers, "validator", "validators"))
		if s.options.Unproven != "" {
			age.Meaning = s.options.Unproven + " makes no certificates. Enough validators sent matching replies."
		}
	} else if signers > 0 {
		age.Value, age.Meaning = "from disk", "No block has arrived since this portal started."
	}
	clock := healthFinding{"Ledger clock", "right", "It is less than a second behind the clock of this portal.", true}
	switch behind := wall.Sub(s.displayTime(now).at); {
	case offline && behind >= time.Second:
		clock = healthFinding{"Ledger clock", formatDuration(behind) + " behind", "It catches up when the uplink is back.", false}
	case now == 0 && (x.Stall == nil || !x.Stall.Silent):
		clock = healthFinding{"Ledger clock", "not started", "It advances while a portal collects the clocks of the validators.", false}
	case x.Stall != nil:
		clock = healthFinding{"Ledger clock", x.Stall.Behind + " behind", x.Stall.Cause + " " + x.Stall.Remedy, false}
	case behind > maxClockLag && s.options.ClockProblem == nil:
		clock = healthFinding{"Ledger clock", formatDuration(behind) + " behind", `"edgebft cluster status" shows why.`, false}
	case behind >= time.Second:
		clock.Value, clock.Meaning = formatDuration(behind)+" behind", "This is normal: it advances about once a second."
	case behind < -maxClockLag:
		clock = healthFinding{"Ledger clock", formatDuration(-behind) + " ahead", "Set the clock of this machine, or those of the validators.", false}
	}
	if paused := milliseconds(max(s.ledger.Wall(now), now) - now); paused >= time.Second {
		clock.Meaning += " Outages have stopped it, and all deadlines, for " + formatDuration(paused) + " in total."
	}
	x.Findings = append(x.Findings,
		healthFinding{"Transactions", groupDigits(applied), ordered, true}, age, clock,
		healthFinding{"Devices", groupDigits(uint64(devices)), "", true})
	x.Findings = append(x.Findings, budgetFindings(s.ledger.Usage())...)
	if f := s.hubUplinkFinding(); f != nil {
		x.Findings = append(x.Findings, *f)
	}
	if s.options.Clients != nil {
		x.Findings = append(x.Findings, healthFinding{"Broker clients", groupDigits(uint64(s.options.Clients())), "Devices and readers that are connected now.", true})
	}
	if s.options.Certificates != nil {
		x.Findings = append(x.Findings, expiryFindings(s.options.Certificates(), wall)...)
	}
	for c, n := range s.ledger.Refusals() {
		_, cause, _ := strings.Cut(c.String(), " ")
		x.Refusals = append(x.Refusals, refusalCount{uint16(c), cause, pluralize(n, "time", "times"), n})
	}
	slices.SortFunc(x.Refusals, func(a, b refusalCount) int { return cmp.Or(b.count-a.count, int(a.Code)-int(b.Code)) })
	x.Good, x.Verdict = true, "All is well."
	for _, f := range x.Findings {
		if !f.Good {
			x.Good, x.Verdict = false, fmt.Sprintf("%s: %s. %s", f.Name, f.Value, f.Meaning)
			break
		}
	}
	x.News = s.recentActivity(nil)
	s.render(w, r, http.StatusOK, "operator", "Status", "2s", &x)
}

// expiryFindings returns a finding for the certificate that expires first.
func expiryFindings(list []Certificate, now time.Time) []healthFinding {
	if len(list) == 0 {
		return nil
	}
	first := slices.MinFunc(list, func(a, b Certificate) int { return a.End.Compare(b.End) })
	f := healthFinding{"Certificates expire in", formatDuration(first.End.Sub(now)), fmt.Sprintf("The certificate of %s expires first, on %s.", first.Name, first.End.UTC().Format("2 Jan 2006")), true}
	switch left := first.End.Sub(now); {
	case left <= 0:
		f.Name, f.Value, f.Good = "Certificates", "expired", false
		f.Meaning = fmt.Sprintf("The certificate of %s expired on %s. Today is %s by this machine's clock: check that date first. "+
			"If it is right, connections are refused until the certificate is renewed.",
			first.Name, first.End.UTC().Format("2 Jan 2006"), now.UTC().Format("2 Jan 2006"))
	case left < expiryWarningPeriod:
		f.Good, f.Meaning = false, f.Meaning+" Renew it before then."
	}
	return []healthFinding{f}
}
