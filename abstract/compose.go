// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/internal/consensus/pacing"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Options are the framework's own options, which every composition has.
func Options() []protocols.Option {
	return append([]protocols.Option{
		{
			Name: "delta", Kind: protocols.OptionDuration, Default: int64(100 * time.Millisecond),
			Min: int64(10 * time.Microsecond), Max: int64(time.Hour), ClientHops: 1,
			Doc: "maximum expected one-way delay; " +
				"a client panics after this time multiplied by the message delays of the common case",
		},
		{
			Name: "client_timeout_max", Kind: protocols.OptionDuration, Default: int64(8 * time.Second),
			Min: int64(time.Millisecond), Max: int64(time.Hour), Hops: 8, ClientHops: 4,
			Doc: "upper bound of the client timeout, which doubles while nothing commits; " +
				"measured latency may raise the timeout to eight times this value",
		},
		{
			Name: "checkpoint", Kind: protocols.OptionInt, Default: 128,
			Min: 1, Max: 16384, Tune: []int64{32, 128, 512, 1024},
			Doc: "requests between two checkpoints",
		},
		{
			Name: "history_max", Kind: protocols.OptionInt, Default: 4096, Min: 2, Max: 32768,
			Doc: "maximum requests beyond the last checkpoint that all replicas agree on; further requests wait",
		},
		{
			Name: "resend", Kind: protocols.OptionDuration, Default: int64(100 * time.Millisecond),
			Min: int64(time.Millisecond), Max: int64(time.Hour), Hops: 2,
			Doc: "interval at which a replica requests missing data",
		},
		{
			Name: "snapshot_every", Kind: protocols.OptionInt, Default: 16384, Min: 1, Max: 1 << 20,
			Doc: "requests between durable snapshots, per 16 MiB of a larger state",
		},
		{
			Name: "log", Kind: protocols.OptionBool, Default: 1,
			Doc: "persist executed requests before replying; " +
				"if false, a restarted replica is treated as having lost its disk",
		},
		edge.Option("packed batches, shorter replies, fewer checkpoints, and several batches in flight from a gateway"),
		pacing.Option(),
	}, smr.NotaryOptions()...)
}

// Compose builds a protocol that cycles through the given kinds of instance. At most one kind may contain another
// protocol. Compose panics if the kinds are incompatible, which is a programming error; validate user input with Check
// first. The entry always declares the fault model protocols.Byzantine, which holds only if the inner protocol has it.
func Compose(name, doc, paper string, kinds ...Kind) protocols.Entry {
	if err := Check(kinds); err != nil {
		panic("abstract: " + name + ": " + err.Error())
	}
	e := protocols.Entry{
		Name: name, Doc: doc, Paper: paper,
		Replicas:   func(f int) int { return 3*f + 1 },
		FaultModel: protocols.Byzantine, Finality: protocols.Speculative, Complete: true,
		Hosts: protocols.OnSimulator | protocols.OnTCP, Outstanding: 1,
		Options:    Options(),
		Points:     []protocols.Point{pointThrottleAbort},
		Messages:   func() *protocols.MessageTable { return messageTable(kinds) },
		NewReplica: func(c *protocols.Config) []protocols.Node { return []protocols.Node{newReplica(c, kinds)} },
		NewClient:  func(c *protocols.Config) protocols.Client { return newClient(c, kinds) },
		Observers: func(c *protocols.Config, correct func(protocols.NodeID) bool) []protocols.Observer {
			return []protocols.Observer{newHistoryChecker(c, kinds, correct)}
		},
	}
	if slices.ContainsFunc(kinds, func(k Kind) bool { return k.Sequential }) {
		allowForSequentialPath(e.Options)
	}
	e.Attacks, e.ClientAttacks = attacks(e.Messages), clientAttacks(kinds, e.Messages)
	for i := range kinds {
		if inner := kinds[i].Inner; inner != nil { // a composition needs at least as many replicas as its Backup
			e.Replicas = func(f int) int { return max(3*f+1, inner.Replicas(f)) }
			e.Quorum = func(n, f int) int { return max(protocols.Quorum(n, f), inner.QuorumSize(n, f)) }
		}
		e.Instances = append(e.Instances, kinds[i].Name)
		e.BaseInstances = append(e.BaseInstances, kinds[i].baseName())
		if slices.IndexFunc(kinds[:i], func(k Kind) bool { return k.Name == kinds[i].Name }) >= 0 {
			continue
		}
		e.Options = append(e.Options, optionsOf(&kinds[i], kinds)...)
		e.Points = append(e.Points, kinds[i].Points...)
		e.Attacks = append(e.Attacks, kinds[i].Attacks...)
	}
	return e
}

// allowForSequentialPath raises the derived timeouts for a Kind that is Sequential. One hop takes as long as a whole
// batch. client_timeout_max caps a client's first timeout, so it must exceed the latency of the whole path.
func allowForSequentialPath(options []protocols.Option) {
	for i := range options {
		switch o := &options[i]; o.Name {
		case "delta":
			o.Batches = 1
		case "client_timeout_max":
			o.Passes = 2
		}
	}
}

// optionsOf returns the options that kind k adds to the composition. If a fast instance has tunable options, the
// Backup's options are marked as not tunable. The Backup then runs only under faults, so a tuning run could not measure
// their effect.
func optionsOf(k *Kind, kinds []Kind) []protocols.Option {
	fastIsTunable := slices.ContainsFunc(kinds, func(k Kind) bool {
		return k.Inner == nil && slices.ContainsFunc(k.Options, func(o protocols.Option) bool { return len(o.Tune) > 0 })
	})
	list := slices.Clone(k.Options)
	if k.Inner != nil && fastIsTunable {
		for i := range list {
			list[i].Tune = nil
		}
	}
	return list
}

// Check returns an error if the kinds cannot be composed.
func Check(kinds []Kind) error {
	if len(kinds) == 0 {
		return fmt.Errorf("no instance; name at least one")
	}
	inner, names := 0, []string(nil)
	for i := range kinds {
		names = append(names, kinds[i].Name)
		if kinds[i].Inner != nil {
			inner++
		}
		for j := range i {
			if a, b := &kinds[j], &kinds[i]; a.Name != b.Name && a.baseName() == b.baseName() {
				return fmt.Errorf("%s and %s are versions of one instance, with the same messages and options; "+
					"compose only one of them", a.Name, b.Name)
			}
		}
	}
	if inner > 1 {
		return fmt.Errorf("%s: %d instances contain a protocol; at most one may", strings.Join(names, ", "), inner)
	}
	if inner == 0 && len(kinds) > 1 {
		return fmt.Errorf("%s: no instance makes progress when a replica fails; add a backup", strings.Join(names, ", "))
	}
	return checkTags(kinds)
}

// checkTags returns an error if two different message types use the same tag. Types with the same name are considered
// identical, because kinds may share types with the framework.
func checkTags(kinds []Kind) error {
	all := MessageTypes()
	for i := range kinds {
		all = append(all, kinds[i].Messages...)
	}
	names := make(map[protocols.Tag]string)
	for i := range all {
		tag, name := all[i].Tag, all[i].Name
		if other := names[tag]; other != "" && other != name {
			return fmt.Errorf("tag %#04x is used by both %s and %s; change one of them", tag, other, name)
		}
		names[tag] = name
	}
	return nil
}

// messageTable merges the message types of the framework, the kinds and the inner protocol, without duplicates.
func messageTable(kinds []Kind) *protocols.MessageTable {
	var list []protocols.MessageType
	add := func(t protocols.MessageType) {
		if slices.IndexFunc(list, func(o protocols.MessageType) bool { return o.Tag == t.Tag }) < 0 {
			list = append(list, t)
		}
	}
	for _, t := range MessageTypes() {
		add(t)
	}
	for _, t := range probe.MessageTypes() {
		add(t)
	}
	for i := range kinds {
		for _, t := range kinds[i].Messages {
			add(t)
		}
		if kinds[i].Inner != nil {
			for _, t := range kinds[i].Inner.Messages().Types() {
				one := *t
				one.Lane = nil // a composition runs on one lane, even if its inner protocol has several
				add(one)
			}
		}
	}
	// Add the message types of block certification last. The inner protocol may declare the same types with an older
	// wire version, and its declaration must take precedence.
	for _, t := range smr.NotaryMessageTypes() {
		add(t)
	}
	return protocols.NewMessageTable(list)
}
