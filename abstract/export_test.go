// SPDX-License-Identifier: Apache-2.0

package abstract

import "github.com/edgebft/edgebft/protocols"

// UncheckedCommits returns the number of commits that a composition's observer could not check.
func UncheckedCommits(o protocols.Observer) int { return o.(*historyChecker).uncheckedCommits }

type (
	Ready     = ready
	SyncPoint = syncPoint
)

const CommandBegin, CommandEnd, CommandSync = commandBegin, commandEnd, commandSync

// SignedReady returns a replica's vote to end a Backup.
func SignedReady(auth protocols.Auth, instance, position uint64) Ready {
	m := ready{Instance: instance, Position: position}
	m.Signature = auth.Sign(tagReady, m.digest(auth))
	return m
}

// EndPayload encodes votes for the command END.
func EndPayload(votes []Ready) []byte { return encode(&endCertificate{votes}) }
