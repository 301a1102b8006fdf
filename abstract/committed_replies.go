// SPDX-License-Identifier: Apache-2.0

package abstract

import "github.com/edgebft/edgebft/protocols"

// committedHistory describes the history at the end of a Backup. It is the same at all correct replicas and is a prefix
// of every later history. So f+1 matching replies commit a request in it, whichever instance the client has reached.
type committedHistory struct {
	instance, length uint64 // the Backup's number and the length of its history
	digest           protocols.Digest
	executedCount    uint64 // the executor's request count at the end of the history
}

// resendCommittedReply resends the reply to a request that a finished Backup has committed, and reports whether such a
// reply exists. Without it, a client might never get a reply: fast instances may keep failing, and each short Backup
// may end before the client reaches it. See decision 13 in doc.go.
func (x *Replica) resendCommittedReply(k protocols.RequestKey) bool {
	reply, cached, _ := x.exec.Lookup(k)
	if at := x.exec.ExecutedAt(k); !cached || at == 0 || at > x.backup.lastHistory.executedCount {
		return false
	}
	if x.budget.AllowReply(k, reply) {
		x.env.Send(k.Client, &Resp{
			Instance: x.backup.lastHistory.instance, Timestamp: k.Timestamp, Position: x.backup.lastHistory.length,
			History: x.backup.lastHistory.digest, Result: reply,
		})
	}
	return true
}

// recordPrecedingBackup records the init history as committed if the previous instance was a Backup.
func (x *Replica) recordPrecedingBackup() {
	if len(x.current.proof) > 0 && x.kindOf(x.current.proof[0].Instance).Final {
		x.backup.lastHistory = committedHistory{
			x.current.proof[0].Instance, x.current.initLength, x.current.initDigest, x.current.initExecutedCount,
		}
	}
}
