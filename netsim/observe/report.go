// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"fmt"
	"sort"

	"github.com/edgebft/edgebft/protocols"
)

// Names of the invariants.
const (
	Agreement    = "agreement"
	Integrity    = "integrity"
	Validity     = "validity"
	Root         = "root"
	Linearizable = "linearizable"
	Liveness     = "liveness"
	// Application stands for the application's own invariants; see Checker.Audit.
	Application = "application"
	// Promise is violated by a correct node that equivocates. It has no separate verdict in the Report.
	Promise = "promise"
	// Bounds is violated by a correct node that exceeds a declared memory bound. It has no separate verdict in the
	// Report.
	Bounds = "bounds"
)

// Personal reports whether an invariant is local: a correct node must keep it however many other nodes are faulty.
func Personal(invariant string) bool { return invariant == Promise || invariant == Bounds }

// Verdict is the result of checking a property. The zero value is Undecided.
type Verdict uint8

// Verdicts.
const (
	Undecided Verdict = iota
	True
	False
)

func (v Verdict) String() string { return [...]string{"undecided", "true", "false"}[min(v, 2)] }

// MarshalJSON writes true, false or "undecided".
func (v Verdict) MarshalJSON() ([]byte, error) {
	if v == True || v == False {
		return []byte(v.String()), nil
	}
	return []byte(`"undecided"`), nil
}

// Report is the outcome of a run.
type Report struct {
	Agreement    Verdict `json:"agreement"`
	Integrity    Verdict `json:"integrity"`
	Validity     Verdict `json:"validity"`
	Linearizable Verdict `json:"linearizable"`
	Liveness     Verdict `json:"liveness"`
	Root         Verdict `json:"root"`
	// Application is undecided, and not listed in Unchecked, if the application has
	// no invariants of its own.
	Application Verdict `json:"application"`
	// Unchecked lists the properties that are undecided because their check was disabled or had no input.
	Unchecked []string `json:"unchecked,omitempty"`
	// Violations holds the first MaxViolations violations, in order of detection. Suppressed counts the rest.
	Violations []protocols.Violation `json:"violations"`
	Suppressed int                   `json:"suppressed,omitempty"`
	// Notes holds the reason for each check that gave up.
	Notes []string `json:"notes,omitempty"`
}

// OK reports whether no violation was found. An undecided property is not a violation.
func (r *Report) OK() bool { return len(r.Violations) == 0 }

// MaxViolations bounds the violations that a run keeps.
const MaxViolations = 32

// findings collects the violations of a run, and records which checks ran or gave up.
type findings struct {
	violations    []protocols.Violation
	suppressed    int
	violated      map[string]bool
	giveUpReasons map[string]string
	checked       map[string]bool
}

func newFindings() *findings {
	return &findings{violated: map[string]bool{}, giveUpReasons: map[string]string{}, checked: map[string]bool{}}
}

func (f *findings) addViolation(
	invariant string, at protocols.Time, node protocols.NodeID, format string, args ...any,
) {
	f.violated[invariant] = true
	if len(f.violations) >= MaxViolations {
		f.suppressed++
		return
	}
	f.violations = append(f.violations, protocols.Violation{
		Invariant: invariant, At: at, Node: node, Detail: fmt.Sprintf(format, args...),
	})
}

// giveUp marks a property as undecidable. Only the first reason is kept.
func (f *findings) giveUp(invariant, reason string) {
	if _, ok := f.giveUpReasons[invariant]; !ok {
		f.giveUpReasons[invariant] = reason
	}
}

// markChecked records that the check of an invariant had input.
func (f *findings) markChecked(invariant string) { f.checked[invariant] = true }

func (f *findings) verdict(invariant string) Verdict {
	switch {
	case f.violated[invariant]:
		return False
	case !f.checked[invariant] || f.giveUpReasons[invariant] != "":
		return Undecided
	default:
		return True
	}
}

func (f *findings) report() Report {
	r := Report{
		Agreement: f.verdict(Agreement), Integrity: f.verdict(Integrity), Validity: f.verdict(Validity),
		Linearizable: f.verdict(Linearizable), Liveness: f.verdict(Liveness), Root: f.verdict(Root),
		Application: f.verdict(Application),
		Violations:  append([]protocols.Violation{}, f.violations...), Suppressed: f.suppressed,
	}
	for _, name := range []string{Agreement, Integrity, Validity, Linearizable, Liveness, Root} {
		if !f.checked[name] && !f.violated[name] {
			r.Unchecked = append(r.Unchecked, name)
		}
	}
	for name, why := range f.giveUpReasons {
		r.Notes = append(r.Notes, name+": "+why)
	}
	sort.Strings(r.Notes)
	return r
}
