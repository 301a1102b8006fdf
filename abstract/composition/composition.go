// SPDX-License-Identifier: Apache-2.0

// Package composition builds protocols from the instances of package abstract: the paper's Aliph and AZyzzyva, and
// custom compositions from a configuration.
package composition

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/backup"
	"github.com/edgebft/edgebft/abstract/chain"
	"github.com/edgebft/edgebft/abstract/quorum"
	"github.com/edgebft/edgebft/abstract/zlight"
	"github.com/edgebft/edgebft/protocols"
)

// lowLoadPeriod is how long Chain serves a single client before it aborts in favour of Quorum.
const lowLoadPeriod = 2 * time.Second

// paper is the citation for all compositions.
const paper = "Guerraoui, Knežević, Quéma, Vukolić: The Next 700 BFT Protocols, EuroSys 2010"

// composePublished composes the given kinds with a Backup that wraps the protocol over. If that protocol declares how
// much of its throughput it keeps under faults (Entry.Throughput), the composition declares such a share too.
func composePublished(name, doc string, over *protocols.Entry, kinds ...abstract.Kind) protocols.Entry {
	e := abstract.Compose(name, doc, paper, append(kinds, backup.Over(*over, backup.DefaultQuota))...)
	if over.Throughput.AfterGST > 0 {
		e.Throughput = protocols.ThroughputShare{
			AfterGST: 40, Byzantine: 2,
			Reason: "a fault makes it fall back to the Backup for a while, and its fast" +
				" instances wait for every replica, so one that stays below the timeouts sets their pace",
		}
	}
	return e
}

// Aliph is Quorum, then Chain, then a Backup.
func Aliph(over protocols.Entry) protocols.Entry {
	return composePublished("aliph", "Quorum for one client at a time, Chain for many, a Backup over "+over.Name+" under faults", &over,
		quorum.Kind(), chain.Kind(lowLoadPeriod))
}

// AZyzzyva is ZLight, then a Backup.
func AZyzzyva(over protocols.Entry) protocols.Entry {
	return composePublished("azyzzyva", "the speculative common case of Zyzzyva, and a Backup over "+over.Name+" under faults", &over,
		zlight.Kind())
}

// SingleInstances returns the protocols quorum, chain and zlight: each is the instance of that name, then a Backup.
func SingleInstances(over protocols.Entry) []protocols.Entry {
	single := func(k abstract.Kind, doc string) protocols.Entry {
		doc += ", and a Backup over " + over.Name + " when it aborts"
		return composePublished(k.Name, doc, &over, k)
	}
	q := single(quorum.Kind(), "Quorum: one round trip for one client at a time")
	if t := &q.Throughput; t.AfterGST > 0 {
		t.AfterGST, t.Reason = 10, "clients that a fault has brought into contention keep aborting Quorum; "+t.Reason
	}
	return []protocols.Entry{
		q,
		single(chain.Kind(0), "Chain: a pipeline through all replicas for many clients"),
		single(zlight.Kind(), "ZLight: speculative execution in the order chosen by a primary"),
	}
}

// Part describes one instance of a custom composition.
type Part struct {
	// Kind is quorum, chain, zlight, backup, or the name of a kind in Source.Own.
	Kind string
	// Over names the protocol inside a backup; pbft if it is empty.
	Over string
	// Quota is the quota of a backup. Zero fields take their defaults.
	Quota backup.Quota
}

// Kinds returns the built-in values of Part.Kind.
func Kinds() []string { return []string{"quorum", "chain", "zlight", "backup"} }

// Settled returns the part with its defaults filled in.
func (p Part) Settled() Part {
	if p.Kind != "backup" {
		return p
	}
	d := backup.DefaultQuota
	if p.Over == "" {
		p.Over = "pbft"
	}
	if p.Quota.First == 0 {
		p.Quota.First = d.First
	}
	if p.Quota.Growth == 0 {
		p.Quota.Growth = d.Growth
	}
	if p.Quota.Cap == 0 {
		p.Quota.Cap = max(d.Cap, p.Quota.First)
	}
	return p
}

// String returns the part's kind and its non-default parameters.
func (p Part) String() string {
	p = p.Settled()
	var more []string
	add := func(name string, v, usual any) {
		if v != usual {
			more = append(more, fmt.Sprintf("%s=%v", name, v))
		}
	}
	d := Part{Kind: p.Kind}.Settled()
	add("over", p.Over, d.Over)
	add("k", p.Quota.First, d.Quota.First)
	add("growth", p.Quota.Growth, d.Quota.Growth)
	add("cap", p.Quota.Cap, d.Quota.Cap)
	if len(more) == 0 {
		return p.Kind
	}
	return p.Kind + "(" + strings.Join(more, ",") + ")"
}

// Name returns the name of a composition. Compositions with the same name are identical.
func Name(parts []Part) string {
	names := make([]string, len(parts))
	for i, p := range parts {
		names[i] = p.String()
	}
	return strings.Join(names, "-")
}

// PartError is an error in one part of a composition. Part is its zero-based index.
type PartError struct {
	Part int
	Err  error
}

func (e *PartError) Error() string { return fmt.Sprintf("part %d: %v", e.Part+1, e.Err) }

// Unwrap returns the cause.
func (e *PartError) Unwrap() error { return e.Err }

// New composes a protocol from parts. lookup finds the protocol inside a backup. An error about one part has type
// *PartError.
func New(parts []Part, lookup func(name string) (*protocols.Entry, error)) (protocols.Entry, error) {
	return Source{Lookup: lookup}.New(parts)
}

// Source supplies the inner protocols and custom kinds that compositions can use.
type Source struct {
	// Lookup finds the protocol inside a backup.
	Lookup func(name string) (*protocols.Entry, error)
	// Own lists custom kinds, in addition to the built-in ones.
	Own []abstract.Kind
}

// Kinds returns the valid values of Part.Kind, including the custom kinds.
func (s Source) Kinds() []string {
	names := Kinds()
	for i := range s.Own {
		names = append(names, s.Own[i].Name)
	}
	return names
}

// New is like the package-level New, but also accepts the custom kinds.
func (s Source) New(parts []Part) (protocols.Entry, error) {
	var kinds []abstract.Kind
	for i, p := range parts {
		k, err := s.kind(p)
		if err != nil {
			return protocols.Entry{}, &PartError{i, err}
		}
		kinds = append(kinds, k)
	}
	if err := abstract.Check(kinds); err != nil {
		return protocols.Entry{}, err
	}
	e := abstract.Compose(Name(parts), "a custom composition", paper, kinds...)
	returnToQuorum(&e)
	return e, nil
}

// returnToQuorum makes Chain, or a copy of it, abort at low load if the composition has Quorum or a copy of Quorum.
func returnToQuorum(e *protocols.Entry) {
	if !slices.Contains(e.BaseInstances, "quorum") || !slices.Contains(e.BaseInstances, "chain") {
		return
	}
	for i := range e.Options {
		if o := &e.Options[i]; o.Name == "low_load" && o.Default == 0 {
			o.Default = int64(lowLoadPeriod)
		}
	}
}

func (s Source) kind(p Part) (abstract.Kind, error) {
	if p.Kind != "backup" && (p.Over != "" || p.Quota != backup.Quota{}) {
		return abstract.Kind{}, fmt.Errorf("%s takes no parameters; only backup has over, k, growth and cap", p.Kind)
	}
	switch p.Kind {
	case "quorum":
		return quorum.Kind(), nil
	case "chain":
		return chain.Kind(0), nil
	case "zlight":
		return zlight.Kind(), nil
	case "backup":
		p = p.Settled()
		over, err := s.Lookup(p.Over)
		if err != nil {
			return abstract.Kind{}, err
		}
		if err := backup.Fits(over); err != nil {
			return abstract.Kind{}, err
		}
		if err := p.Quota.Check(); err != nil {
			return abstract.Kind{}, err
		}
		return backup.Over(*over, p.Quota), nil
	}
	if i := slices.IndexFunc(s.Own, func(k abstract.Kind) bool { return k.Name == p.Kind }); i >= 0 {
		return s.Own[i], nil
	}
	return abstract.Kind{}, fmt.Errorf("unknown instance %q%s", p.Kind, protocols.Suggest(p.Kind, s.Kinds()))
}
