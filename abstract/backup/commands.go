// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"bytes"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/internal/proxy"
	"github.com/edgebft/edgebft/protocols"
)

// switchingOption returns the option that selects when a Backup ends. Only Backups with the default quota have this
// option. A Backup with a custom quota always ends after that quota, as in the paper.
func switchingOption() protocols.Option {
	return protocols.Option{
		Name: "switching", Kind: protocols.OptionChoice, Choices: []string{"doubling", "adaptive"}, Default: 1, Legacy: "doubling",
		Doc: "when a Backup ends: adaptive, when all replicas keep up and the fast instance can work; doubling, as " +
			"published, after 1, 2, 4, ... requests",
	}
}

// Adaptive reports whether replicas start and end the Backups.
func (b *instance) Adaptive() bool {
	return b.quota == DefaultQuota && b.replica.Config().Options.Choice("switching") == "adaptive"
}

// submittedCommand caches a submitted command for retransmission.
type submittedCommand struct {
	op         []byte
	logVersion uint64 // length of the order log at submission
	timestamp  uint64
	request    protocols.WireMessage
}

// Submit sends a command to all replicas of the inner protocol, including this one.
func (b *instance) Submit(command, instance uint64, payload []byte, init []abstract.Abort) {
	op := encode(&Ask{Instance: instance, Timestamp: command, Op: payload, Init: init})
	s, version := &b.lastCommand, uint64(0)
	if b.log != nil {
		version = b.log.version
	}
	if version != s.logVersion || !bytes.Equal(op, s.op) {
		// Each command needs a new timestamp, even after a disk loss. Derive it from the length of the order log, which
		// grows with each ordered command.
		s.op, s.logVersion, s.timestamp = op, version, max(s.timestamp, version<<16)+1
		s.request = proxy.Request(b.env, b.innerProtocol, *b.config, s.timestamp, op)
	}
	b.env.Multicast(b.config.Replicas, s.request)
	b.env.Send(b.env.Self(), s.request)
}
