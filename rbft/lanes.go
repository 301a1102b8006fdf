// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"strconv"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Lane numbers. Each module of the paper has its own lane, and instance k runs in lane laneFirstInstance+k.
const (
	laneExecution = iota
	laneVerification
	lanePropagation
	laneMonitor
	laneFirstInstance
)

// laneNames returns the names of a node's lanes.
func laneNames(c *protocols.Config) []string {
	list := []string{"execution", "verification", "propagation", "monitoring"}
	for k := range instanceCount(c) {
		list = append(list, "instance "+strconv.Itoa(k))
	}
	return list
}

// Posts are the messages between the lanes of a node. They are delivered in FIFO order for each pair of lanes. Posts
// from different senders are not ordered.
type (
	// requestPost (verification to propagation) carries a request that came directly from its client and has a valid
	// signature.
	requestPost struct{ request *protocols.Request }
	// probePost (verification to propagation) reports that a client still waits for the result of a request.
	probePost struct {
		key   protocols.RequestKey
		round uint32
	}
	// resumePost (execution to every instance) starts the instance after a restart: from its log, unless the disk was
	// lost.
	resumePost struct{ diskLost bool }
	// lossLoggedPost (instance to execution) confirms that the instance has logged the disk loss.
	lossLoggedPost struct{ instance int }
	// canVotePost (instance to execution) reports that the instance can vote: its log is intact, or it has recovered
	// from a disk loss.
	canVotePost struct{ recovered bool }
	// resendReplyPost (propagation to execution) requests that the cached reply to an executed request be sent again.
	resendReplyPost struct{ key protocols.RequestKey }
	// readyPost (propagation to execution and monitoring) carries requests that f+1 nodes have propagated, or that the
	// master has already ordered.
	readyPost struct {
		idents   []Ident
		requests []*protocols.Request
	}
	// propagationProgressPost (propagation to monitoring) reports that nodes are still propagating unexecuted requests.
	propagationProgressPost struct{}
	// dispatchPost (monitoring to every instance) carries ready requests for the instance to order.
	dispatchPost struct {
		idents []Ident
		// requests holds the same identifiers in the form that orderers accept. All instances share the slice.
		requests []protocols.Request
	}
	// missingRequestsPost (instances and execution to propagation) lists requests that the sending lane lacks.
	missingRequestsPost struct {
		idents  []Ident
		ordered bool // the master has ordered the requests, so execution needs their bodies
	}
	// orderedPost (instance to monitoring) lists the requests that the instance has ordered in a slot.
	orderedPost struct {
		instance int
		slot     uint64
		idents   []Ident
	}
	// deliverPost (master to execution) carries an ordered batch.
	deliverPost struct{ *OrderedRecord }
	// stableCheckpointPost (master to execution, and from there to propagation) reports a stable checkpoint.
	stableCheckpointPost struct {
		slot   uint64
		digest protocols.Digest
	}
	// stateTransferPost (master to execution) requests a state transfer to a proven checkpoint that the master cannot
	// reach by ordering. A non-zero divergedAt is the slot from which the local state is wrong.
	stateTransferPost struct {
		slot       uint64
		digest     protocols.Digest
		holders    []int
		divergedAt uint64
	}
	// fetchFailedPost (execution to master) reports that a request body for this slot could not be fetched.
	fetchFailedPost struct{ slot uint64 }
	// checkpointPost (execution to master) carries the state digest at a slot. transferred is set if the master should
	// skip to that slot, as after a state transfer.
	checkpointPost struct {
		slot        uint64
		digest      protocols.Digest
		transferred bool
	}
	// executedPost (execution to propagation and monitoring) reports that all slots up to this one are executed.
	executedPost struct {
		slot   uint64
		idents []Ident
	}
	// throttlePost (monitoring to propagation) pauses the intake of client requests while execution lags, or resumes
	// it.
	throttlePost struct{ throttled bool }
	// slowMasterPost (monitoring to propagation) suspends ANNOUNCE until a given time.
	slowMasterPost struct{ until protocols.Time }
	// bodyWaitPost (monitoring to propagation) sets the wait for a client's own copy of an announced request.
	bodyWaitPost struct{ wait time.Duration }
	// snapshotSavedPost (execution to propagation and master) reports that the state at this slot is durable.
	snapshotSavedPost struct{ slot uint64 }
	// restoredPost (execution to propagation, monitoring and instances) carries the executed requests from the client
	// table, after a restart or a state transfer.
	restoredPost struct {
		executedRequests requestSet
		slot             uint64 // slot of the restored state
	}
	// prunePost (propagation to execution, monitoring and instances) lists requests that the receiver can prune.
	prunePost struct{ idents []Ident }
	// changeViewPost (monitoring to every instance) starts the change to the given view.
	changeViewPost struct{ view uint64 }
	// viewStatusPost (instance to monitoring) reports the instance's view. active is false while the view change is in
	// progress.
	viewStatusPost struct {
		instance int
		view     uint64
		active   bool
	}
	// primaryDiskLostPost (instance to monitoring) reports that the instance's primary has lost its disk and cannot
	// propose.
	primaryDiskLostPost struct {
		instance int
		view     uint64
	}
	// slotOverduePost (master to monitoring) repeats while a quorum lacks a slot that a challenge waits for.
	slotOverduePost struct{ view, slot uint64 }
	// skipToCheckpointPost (backup instance to itself) makes the instance skip to a proven checkpoint.
	skipToCheckpointPost struct {
		slot   uint64
		digest protocols.Digest
	}
)

func newDispatchPost(idents []Ident) *dispatchPost {
	m := &dispatchPost{idents, make([]protocols.Request, len(idents))}
	for i := range idents {
		m.requests[i] = idents[i].request()
	}
	return m
}

// Tag implements protocols.Message.
func (*requestPost) Tag() protocols.Tag             { return 0 }
func (*probePost) Tag() protocols.Tag               { return 0 }
func (*propagationProgressPost) Tag() protocols.Tag { return 0 }
func (*resumePost) Tag() protocols.Tag              { return 0 }
func (*lossLoggedPost) Tag() protocols.Tag          { return 0 }
func (*canVotePost) Tag() protocols.Tag             { return 0 }
func (*resendReplyPost) Tag() protocols.Tag         { return 0 }
func (*readyPost) Tag() protocols.Tag               { return 0 }
func (*dispatchPost) Tag() protocols.Tag            { return 0 }
func (*missingRequestsPost) Tag() protocols.Tag     { return 0 }
func (*orderedPost) Tag() protocols.Tag             { return 0 }
func (*deliverPost) Tag() protocols.Tag             { return 0 }
func (*stableCheckpointPost) Tag() protocols.Tag    { return 0 }
func (*stateTransferPost) Tag() protocols.Tag       { return 0 }
func (*fetchFailedPost) Tag() protocols.Tag         { return 0 }
func (*checkpointPost) Tag() protocols.Tag          { return 0 }
func (*executedPost) Tag() protocols.Tag            { return 0 }
func (*throttlePost) Tag() protocols.Tag            { return 0 }
func (*bodyWaitPost) Tag() protocols.Tag            { return 0 }
func (*slowMasterPost) Tag() protocols.Tag          { return 0 }
func (*snapshotSavedPost) Tag() protocols.Tag       { return 0 }
func (*restoredPost) Tag() protocols.Tag            { return 0 }
func (*prunePost) Tag() protocols.Tag               { return 0 }
func (*changeViewPost) Tag() protocols.Tag          { return 0 }
func (*viewStatusPost) Tag() protocols.Tag          { return 0 }
func (*primaryDiskLostPost) Tag() protocols.Tag     { return 0 }
func (*slotOverduePost) Tag() protocols.Tag         { return 0 }
func (*skipToCheckpointPost) Tag() protocols.Tag    { return 0 }

// clientWindow is how many requests a client may have open, and how many replies are kept for it.
const clientWindow = 256
