// SPDX-License-Identifier: Apache-2.0

package abstract

import "github.com/edgebft/edgebft/protocols"

// diskLossBarrier keeps a replica that lost its disk out of every fast instance that it may have started, because its
// lost replies may be part of a commit there. Backups are exempt, because their replies depend only on the total order.
// Until tryRejoin succeeds, the replica counts among the f faulty replicas.
//
// The replica collects the current instance of 2f+1 peers, with proofs. If it had started instance i, then f+1 correct
// replicas signed ABORTs for i-1, and one of them is among those peers. So it cannot have started an instance beyond
// the successor of the highest reported one.
type diskLossBarrier struct {
	// polling is set until enough peers have reported their instance. Meanwhile the replica abstains from all
	// instances.
	polling       bool
	barredThrough uint64 // the last instance from which the replica abstains
	peerInstances map[protocols.NodeID]uint64
}

// isBarredFrom reports whether this replica must abstain from an instance after a disk loss.
func (x *Replica) isBarredFrom(instance uint64) bool {
	return x.barrier.polling || instance == 0 || instance <= x.barrier.barredThrough && !x.kindOf(instance).Final
}

// pollPeerInstances sends WHERE to all replicas periodically, until enough have reported their instance.
func (x *Replica) pollPeerInstances() {
	if x.barrier.polling {
		x.env.Multicast(x.cfg.Replicas, &Where{})
		x.env.SetTimer(x.opt.resendInterval, timerPollPeerInstances, 0)
	}
}

// onHereAfterDiskLoss handles HERE while the replica polls its peers after a disk loss.
func (x *Replica) onHereAfterDiskLoss(from protocols.NodeID, m *Here) {
	if m.Instance > 1 {
		if _, err := x.verifyProof(m.Init); err != nil {
			x.reportSuspect(from, err)
			return
		}
	}
	x.barrier.peerInstances[from] = m.Instance
	// Wait for n-f reports (2f+1 if n = 3f+1). The last instance that this replica started had a proof signed by at
	// least f other correct replicas, and n-f reports include one of these signers.
	if len(x.barrier.peerInstances) < x.cfg.N-x.cfg.F {
		return
	}
	latest := uint64(0)
	for i := range x.cfg.Replicas {
		latest = max(latest, x.barrier.peerInstances[protocols.NodeID(i)])
	}
	x.barrier = diskLossBarrier{barredThrough: latest + 1}
	x.log(&LostRecord{Barred: x.barrier.barredThrough})
	if x.adaptive() && x.current.number == 0 && latest == 1 {
		// If instance 1 is a Backup, no BEGIN command starts it. The replica must therefore join it with SYNC.
		x.Lose(1)
	}
	x.retryDeferred()
}
