// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/internal/consensus/stealth"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Coverage counts the schedules of a campaign by their features and by the rare paths that they reached.
type Coverage struct {
	// Pairs maps a feature, such as "edge", or a pair of features, such as "readers+edge", to the number of schedules
	// that include it. Entries with a count of zero are present too.
	Pairs map[string]int `json:"pairs,omitempty"`
	// Combinations maps a set of features to the number of schedules that have exactly those features. The key of the
	// empty set is "none".
	Combinations map[string]int `json:"combinations,omitempty"`
	// Paths maps each rare code path of the protocol to the number of schedules that reached it, even if that number is
	// zero.
	Paths map[string]int `json:"paths,omitempty"`
}

// rarePath is a code path of a protocol that only some schedules reach.
type rarePath uint8

const (
	pathViewChange rarePath = iota
	pathInstanceSwitch
	pathRollback
	pathStateTransfer
	pathRecovery
	pathRecoveryInLaterEpoch
	pathViewChangeAfterRecovery
	pathViewChangeInLaterEpoch
	pathSecondReconfiguration
	pathBlockAfterViewChange
	pathBlockAfterRecovery
	pathBlockInLaterEpoch
	pathFalseProbeAnswer
	pathSession
	pathSessionRetry
	pathForgedRequest
	pathRevokedRequest
	pathSessionWithRollback
	pathSessionWithStateTransfer
	rarePathCount
)

var rarePathNames = [rarePathCount]string{
	"view change", "aborted instance", "rollback", "state transfer", "disk recovery", "disk recovery in a later epoch",
	"view change after a disk recovery", "view change in a later epoch", "second reconfiguration",
	"block after a view change", "block after a disk recovery", "block in a later epoch", "false answer to a probe",
	"signed session", "retry in a session", "forged request in a session", "request of a revoked device",
	"session with a rollback", "session with a state transfer",
}

// pathRecorder observes the rare paths that one run reaches.
type pathRecorder struct {
	isByzantine func(protocols.NodeID) bool
	epoch       uint64
	reached     [rarePathCount]bool
}

// Observe implements protocols.Observer.
func (p *pathRecorder) Observe(_ protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	mark := func(path rarePath, reached bool) {
		p.reached[path] = p.reached[path] || reached && node.IsReplica() && !p.isByzantine(node)
	}
	switch {
	case ev.Note == stealth.NoteFalseAnswer:
		p.reached[pathFalseProbeAnswer] = true
	case ev.Kind == protocols.EventNewView && ev.View > 0:
		mark(pathViewChange, true)
		mark(pathViewChangeInLaterEpoch, p.epoch > 0)
	case ev.Kind == protocols.EventViewChange && ev.Note == "":
		mark(pathViewChangeAfterRecovery, p.reached[pathRecovery])
	case ev.Kind == protocols.EventRolledBack:
		mark(pathRollback, true)
	case ev.Kind == protocols.EventTransfer:
		mark(pathStateTransfer, ev.Index > 0)
	case ev.Note == protocols.NoteRecovered:
		mark(pathRecovery, true)
		mark(pathRecoveryInLaterEpoch, p.epoch > 0)
	case ev.Note == protocols.NoteMember:
		p.epoch = max(p.epoch, ev.Seq)
		mark(pathSecondReconfiguration, ev.Seq >= 2)
	case ev.Note == smr.Certified:
		mark(pathBlockAfterViewChange, p.reached[pathViewChange])
		mark(pathBlockAfterRecovery, p.reached[pathRecovery])
		mark(pathBlockInLaterEpoch, p.epoch > 0)
	case strings.HasPrefix(ev.Note, abstract.NoteStops):
		mark(pathInstanceSwitch, true)
	}
}

// Finish implements protocols.Observer.
func (*pathRecorder) Finish(protocols.Time) []protocols.Violation { return nil }

// coverageTally collects the coverage of a running campaign.
type coverageTally struct {
	combinations map[features]int
	paths        [rarePathCount]int
}

func (t *coverageTally) add(has features, reached [rarePathCount]bool) {
	if t.combinations == nil {
		t.combinations = make(map[features]int)
	}
	t.combinations[has]++
	for i, ok := range reached {
		if ok {
			t.paths[i]++
		}
	}
}

func pairName(a, b feature) string {
	return strings.Join(slices.Compact([]string{featureNames[a], featureNames[b]}), "+")
}

func (t *coverageTally) coverage(e *protocols.Entry) Coverage {
	c := Coverage{Pairs: map[string]int{}, Combinations: map[string]int{}, Paths: map[string]int{}}
	for b := range featureCount {
		for a := range b + 1 {
			total := 0
			for has, n := range t.combinations {
				if has[a] && has[b] {
					total += n
				}
			}
			c.Pairs[pairName(a, b)] = total
		}
	}
	for has, n := range t.combinations {
		names := slices.DeleteFunc(slices.Clone(featureNames[:]), func(name string) bool {
			return !has[slices.Index(featureNames[:], name)]
		})
		if len(names) == 0 {
			names = []string{"none"}
		}
		c.Combinations[strings.Join(names, "+")] = n
	}
	for path := range rarePathCount {
		needsRollback := path == pathRollback || path == pathSessionWithRollback
		absent := path == pathInstanceSwitch && len(e.Instances) == 0 || needsRollback && e.Finality == protocols.Immediate
		if !absent {
			c.Paths[rarePathNames[path]] = t.paths[path]
		}
	}
	return c
}

// formatCases formats c.Paths in two columns. For a federation, these entries are the situations (coverage cases) that
// its schedules should reach.
func (c Coverage) formatCases() string {
	if len(c.Paths) == 0 {
		return ""
	}
	var out strings.Builder
	names := slices.Sorted(maps.Keys(c.Paths))
	rows := (len(names) + 1) / 2
	for row := range rows {
		for i := row; i < len(names); i += rows {
			fmt.Fprintf(&out, " %6d %s", c.Paths[names[i]], names[i])
			if i+rows < len(names) {
				fmt.Fprintf(&out, "%*s", 32-len(names[i]), "")
			}
		}
		out.WriteByte('\n')
	}
	return "schedules per case:\n" + out.String() + "A case with 0 was not tested; more seeds may reach it.\n"
}

// String returns a triangular table of the counts for pairs of features, and a list of the counts for rare code paths.
func (c Coverage) String() string {
	if len(c.Pairs) == 0 {
		return c.formatCases()
	}
	var out strings.Builder
	fmt.Fprintf(&out, "schedules per pair of features (%d distinct combinations):\n%19s", len(c.Combinations), "")
	for a := range featureCount {
		fmt.Fprintf(&out, " %6c", 'A'+a)
	}
	for b := range featureCount {
		fmt.Fprintf(&out, "\n %c %-16s", 'A'+b, featureNames[b])
		for a := range b + 1 {
			fmt.Fprintf(&out, " %6d", c.Pairs[pairName(a, b)])
		}
	}
	out.WriteString("\nschedules per rare path:\n")
	for _, name := range rarePathNames {
		if n, ok := c.Paths[name]; ok {
			fmt.Fprintf(&out, " %-34s %6d\n", name, n)
		}
	}
	out.WriteString("The diagonal counts single features. A case with 0 was not tested; more seeds may reach it.\n")
	return out.String()
}
