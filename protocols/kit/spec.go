// SPDX-License-Identifier: Apache-2.0

package kit

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/smr"
)

// maxCheckpointDataBytes bounds the result of Protocol.Checkpoint, in bytes.
const maxCheckpointDataBytes = 64 << 10

// Spec describes a protocol. Name, Messages and New are required.
type Spec struct {
	// Name selects the protocol on the command line, Doc describes it in one line, and Paper cites its source.
	Name, Doc, Paper string
	// Replicas returns the smallest n that tolerates f Byzantine replicas. The default is 3f+1.
	Replicas func(f int) int
	// Quorum returns the number of votes that a commit needs. The same number applies to checkpoints, recovery, readiness
	// checks, and the safety checks of the "edgebft cluster" commands. The default is [protocols.Quorum], which is 2f+1
	// for n = 3f+1.
	Quorum func(n, f int) int
	// TimeoutDoc is the help text of the option "round_timeout".
	TimeoutDoc string
	// Options are added to the options that all protocols on the kit share.
	Options []protocols.Option
	// Messages declares every type that the protocol sends or logs; see [Message] and [Record].
	Messages []protocols.MessageType
	// New returns the rules of one replica in their initial state. It is called for every incarnation and after every
	// membership change. It may read r's configuration, call r.Quorum and r.NewTimer, and set r.OnTick; r's other
	// methods are available once the kit calls the Protocol.
	New func(r *Replica) Protocol
}

// Entry returns a registry entry with replica, client, options and message table, for edgebft.Main. The caller may add
// Attacks and Observers, and replace Throughput, whose default suits rotating leaders. If the Spec is invalid,
// edgebft.Main and edgebft.Program reject the entry with an error that names the invalid field.
func (s Spec) Entry() protocols.Entry {
	e := protocols.Entry{
		Name: s.Name, Doc: s.Doc, Paper: s.Paper, Replicas: s.Replicas, Quorum: s.Quorum,
		FaultModel: protocols.Byzantine, Finality: protocols.Immediate, Complete: true,
		Hosts: protocols.OnSimulator | protocols.OnTCP, Outstanding: 1, Points: smr.Points(),
		Options:   slots.Options(cmp.Or(s.TimeoutDoc, "timeout after which the leader is replaced"), s.Options...),
		NewClient: func(c *protocols.Config) protocols.Client { return slots.NewClient(c, nil) },
		Throughput: protocols.ThroughputShare{
			AfterGST: 60, Byzantine: 2,
			Reason: "leaders rotate, so a Byzantine replica that is not silent leads in its turn and can waste a " +
				"round timeout each time",
		},
	}
	if e.Replicas == nil {
		e.Replicas = func(f int) int { return 3*f + 1 }
	}
	options := e.Options
	e.Messages = func() *protocols.MessageTable {
		if err := s.validate(options); err != nil {
			panic(err) // as NewMessageTable does for a repeated tag; registration turns both into errors
		}
		return protocols.NewMessageTable(smr.MessageTypes(), sharedTypes(), s.Messages)
	}
	e.NewReplica = func(c *protocols.Config) []protocols.Node {
		node, _ := s.NewNode(c)
		return []protocols.Node{node}
	}
	return e
}

func (s Spec) validate(options []protocols.Option) error {
	if s.New == nil {
		return errors.New("kit.Spec.New is nil; set it to the constructor of the Protocol")
	}
	if len(s.Messages) == 0 {
		return errors.New("kit.Spec.Messages is empty; declare each type with kit.Message or kit.Record")
	}
	for i, o := range options {
		if slices.ContainsFunc(options[:i], func(earlier protocols.Option) bool { return earlier.Name == o.Name }) {
			return fmt.Errorf("option %s already exists; rename it in kit.Spec.Options", o.Name)
		}
	}
	return nil
}

// NewNode builds one replica in the same way as the registry entry from [Spec.Entry]. It also returns the replica's
// Protocol, so that tests can inspect or modify the Protocol.
func (s Spec) NewNode(c *protocols.Config) (protocols.Node, Protocol) {
	cfg := slots.Configure(c, 1)
	cfg.NoteMax = maxCheckpointDataBytes
	if s.Quorum != nil {
		cfg.Quorum = s.Quorum(c.N, c.F)
	}
	r := &Replica{Config: c}
	core := slots.CoreOf(r)
	core.Base = &slots.Base{Config: cfg}
	r.protocol = s.New(r)
	core.Base.Init(core.Base.Config, &protocolAdapter{r.protocol, r})
	if core.Orderer == nil {
		core.Orderer = &orderer{core.Base, r.protocol, s.Messages}
	}
	return core.Base.Replica(core.Orderer), r.protocol
}
