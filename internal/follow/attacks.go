// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"bytes"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// Attacks returns the Byzantine behaviours of a follower towards the followers that it serves.
func Attacks() []protocols.Attack {
	attack := func(name, doc string, delay time.Duration, change falsifier) protocols.Attack {
		return adversary.Own(name, doc, nil, func() *protocols.MessageTable { return messageTable },
			func(*protocols.Config, protocols.Options) adversary.Behaviour {
				return &byzantineFollower{falsify: change, delay: delay}
			})
	}
	return []protocols.Attack{
		attack("withhold-blocks", "a relay answers its followers promptly, but sends no blocks", 0, withhold),
		attack("forge-block", "a relay changes an operation in the blocks that it serves", 0, forgeBlock),
		attack("forge-certificate", "a relay changes the root in the certificates that it serves", 0, forgeCertificate),
		attack("forge-link", "a relay answers with a link to an invented epoch", 0, forgeLink),
		attack("forge-state", "a relay offers a corrupted state instead of blocks", 0, forgeState),
		attack("trickle", "a relay serves one piece, or one byte of a state, per second", time.Second, trickle),
		adversary.Own("replay-proof", "a relay sends no blocks, and repeats its first proof of age", nil,
			func() *protocols.MessageTable { return messageTable },
			func(*protocols.Config, protocols.Options) adversary.Behaviour {
				return &byzantineFollower{falsify: replayProof()}
			}),
	}
}

// falsifier returns a changed copy of a message, or nil to send the original. lastEpoch is the epoch named in the
// latest PULL that the attacker has received.
type falsifier func(m protocols.WireMessage, lastEpoch uint64) protocols.WireMessage

// maxDelayedReplies is the maximum number of replies that an attacker holds back. Further replies are dropped.
const maxDelayedReplies = 1024

type byzantineFollower struct {
	adversary.Honest
	falsify      falsifier
	delay        time.Duration
	lastEpoch    uint64
	delayedSends []func()
}

func (b *byzantineFollower) Receive(_ *adversary.Actor, _ *protocols.Envelope, m protocols.WireMessage) {
	if pull, ok := m.(*Pull); ok {
		b.lastEpoch = pull.Epoch
	}
}

func (b *byzantineFollower) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	changed := b.falsify(m, b.lastEpoch)
	switch {
	case changed == nil || !slices.ContainsFunc(to, a.Outsider):
		a.Pass(e, to, m)
	case b.delay == 0:
		a.Pass(e, to, changed)
	case len(b.delayedSends) < maxDelayedReplies:
		to = slices.Clone(to)
		b.delayedSends = append(b.delayedSends, func() { a.Pass(e, to, changed) })
		a.SetTimer(b.delay, 0)
	}
}

func (b *byzantineFollower) Timeout(*adversary.Actor, uint64) {
	b.delayedSends[0]()
	b.delayedSends = b.delayedSends[1:]
}

// firstPiece returns a copy of the first piece in a BLOCKS message, or nil for any other message.
func firstPiece(m protocols.WireMessage) *Piece {
	if b, ok := m.(*Blocks); ok && len(b.Pieces) > 0 {
		if p, err := (*Cache)(nil).decode(bytes.Clone(b.Pieces[0].Bytes)); err == nil {
			return p
		}
	}
	return nil
}

func withhold(m protocols.WireMessage, _ uint64) protocols.WireMessage {
	if m.Tag() == tagBlocks {
		return &Blocks{ID: idOf(m)}
	}
	return nil
}

func replayProof() falsifier {
	var first *AgeProof
	return func(m protocols.WireMessage, lastEpoch uint64) protocols.WireMessage {
		p, ok := m.(*AgeProof)
		if !ok {
			return withhold(m, lastEpoch)
		}
		if first == nil || first.Epoch != p.Epoch {
			first = p
		}
		return &AgeProof{ID: p.ID, Epoch: p.Epoch, Path: first.Path, Vouchers: first.Vouchers}
	}
}

func forgeBlock(m protocols.WireMessage, _ uint64) protocols.WireMessage {
	if p := firstPiece(m); p != nil {
		p.Requests[0].Op = append([]byte{1}, p.Requests[0].Op...)
		return &Blocks{ID: idOf(m), Pieces: []Encoded{{marshal(nil, p)}}}
	}
	return nil
}

func forgeCertificate(m protocols.WireMessage, _ uint64) protocols.WireMessage {
	if p := firstPiece(m); p != nil {
		p.Certificate.Root[0] ^= 1
		return &Blocks{ID: idOf(m), Pieces: []Encoded{{marshal(nil, p)}}}
	}
	if head, ok := m.(*Head); ok && head.Latest != nil {
		c := *head.Latest
		c.Root[0] ^= 1
		c.Applied *= 2
		return &Head{ID: head.ID, Latest: &c, HasState: true}
	}
	return nil
}

func forgeLink(m protocols.WireMessage, lastEpoch uint64) protocols.WireMessage {
	if links, ok := m.(*Links); ok {
		link := links.Links[0]
		link.Record.Members, link.Record.F = link.Record.Members[:1], 0
		return &Links{ID: links.ID, Links: []epoch.Link{link}}
	}
	if p := firstPiece(m); p != nil {
		c, record := &p.Certificate, epoch.Record{Epoch: lastEpoch + 1, Members: make([]epoch.Member, 1)}
		link := epoch.Link{Record: record, Applied: c.Applied, Signers: c.Signers, Signatures: c.Signatures}
		return &Links{ID: idOf(m), Links: []epoch.Link{link}}
	}
	return nil
}

func forgeState(m protocols.WireMessage, _ uint64) protocols.WireMessage {
	if p := firstPiece(m); p != nil {
		return &Head{ID: idOf(m), Latest: &p.Certificate, HasState: true}
	}
	if s, ok := m.(*State); ok && len(s.Data) > 0 {
		forged := *s
		forged.Data = bytes.Clone(s.Data)
		forged.Data[len(s.Data)-1] ^= 1
		return &forged
	}
	return nil
}

func trickle(m protocols.WireMessage, _ uint64) protocols.WireMessage {
	switch m := m.(type) {
	case *Blocks:
		return &Blocks{ID: m.ID, Pieces: m.Pieces[:min(1, len(m.Pieces))]}
	case *State:
		return &State{ID: m.ID, Certificate: m.Certificate, Size: m.Size, Data: m.Data[:min(1, len(m.Data))]}
	}
	return nil
}
