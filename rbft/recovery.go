// SPDX-License-Identifier: Apache-2.0

package rbft

import "github.com/edgebft/edgebft/protocols"

// diskLoss coordinates the instances' recovery from a lost disk (see decision 13 in doc.go).
//
// Invariant: while unconfirmedInstances is positive, the log holds a LossRecord whose Over is false.
type diskLoss struct {
	log                  protocols.Env // log scope of the LossRecord
	unconfirmedInstances int           // number of instances that have not logged the loss yet
	votingInstances      int           // number of instances that have sent canVotePost
	recovered            bool          // at least one instance has recovered from a disk loss
}

// resumeInstances starts all instances after a restart. They replay their logs, unless the node has lost its disk.
//
// A disk loss must be remembered across another crash, but the host stops reporting the loss once the new log holds any
// durable record. The first record written is therefore a LossRecord. It stays in force until every instance has logged
// the loss itself.
func (x *execution) resumeInstances(boot protocols.Boot) {
	x.diskLoss.log = x.env.Sub("loss")
	lost := boot.Kind == protocols.Wiped
	for _, r := range boot.For(x.diskLoss.log.Path()).Records {
		if m, ok := r.Message.(*LossRecord); ok {
			lost = !m.Over
		}
	}
	if lost && x.durable {
		x.diskLoss.log.Compact(&LossRecord{})
		x.diskLoss.unconfirmedInstances = instanceCount(x.cfg)
	}
	for k := range instanceCount(x.cfg) {
		x.env.Post(laneFirstInstance+k, &resumePost{lost})
	}
}

// onInstanceCanVote reports the recovery from a disk loss once all instances can vote. The master resumes voting only
// after a stable checkpoint, so the application state has been restored by then.
func (x *execution) onInstanceCanVote(m *canVotePost) {
	x.diskLoss.recovered = x.diskLoss.recovered || m.recovered
	x.diskLoss.votingInstances++
	if x.diskLoss.votingInstances != instanceCount(x.cfg) {
		return
	}
	if x.diskLoss.recovered {
		x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: x.lastReportedSlot, Note: protocols.NoteRecovered})
	}
	if x.reconfiguration != nil {
		x.reconfiguration.Recovered()
	}
}
