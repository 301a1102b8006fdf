// SPDX-License-Identifier: Apache-2.0

package sessionsim

import (
	"bytes"
	"time"

	"github.com/edgebft/edgebft/internal/contract/device"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
)

// maxBackoff limits the growth of a device's timeout, so that many retransmissions fit into any liveness bound.
const maxBackoff = 500 * time.Millisecond

// deviceState is the part of a device that survives its restarts.
type deviceState struct {
	key         *key           // nil until the first enrolment is answered
	nextKey     *key           // the key that pendingOp enrols, if pendingOp is a change
	pendingOp   []byte         // the unanswered change or request, or nil
	lastRequest *signedRequest // the last request that was signed with key, or nil
	lastResult  []byte         // the result of lastRequest; nil while it is unknown
}

// acceptedResult is a result that a correct device has received.
type acceptedResult struct {
	device  protocols.NodeID
	request *signedRequest
	result  []byte
}

// deviceNode is a correct device.
type deviceNode struct {
	*deviceState
	fleet        *Fleet
	id           protocols.NodeID
	env, hostEnv protocols.Env

	invocationID  uint64
	isInvoked     bool
	messageNumber uint64
	gatewayIndex  int
	timeoutCount  int
	timer         protocols.TimerID
}

// NewDevice returns a correct device. It ignores the operation that Invoke passes, and takes one step of its own
// instead: it enrols, sends its next request, retries its last request, or replaces its key. After a restart it first
// repeats the unanswered step.
func (f *Fleet) NewDevice(id protocols.NodeID) protocols.Client {
	if f.deviceStates[id] == nil {
		f.deviceStates[id] = new(deviceState)
	}
	return &deviceNode{deviceState: f.deviceStates[id], fleet: f, id: id}
}

func (d *deviceNode) Start(env protocols.Env, boot protocols.Boot) {
	d.hostEnv, d.env, d.messageNumber = env, env.Sub(gateway.Path), boot.Timestamp()
}

func (d *deviceNode) Invoke(id uint64, _ []byte) {
	if d.pendingOp == nil {
		d.pendingOp = d.nextStep()
	}
	d.invocationID, d.isInvoked, d.timeoutCount = id, true, 0
	d.messageNumber++
	d.send()
}

func (d *deviceNode) nextStep() []byte {
	f, r := d.fleet, d.env.Rand()
	switch {
	case d.key == nil:
		d.nextKey = f.newKey()
		return f.approve(keyChange{key: d.nextKey})
	case r.IntN(12) == 0:
		d.nextKey = f.newKey()
		return f.approve(keyChange{key: d.key, revoke: true}, keyChange{key: d.nextKey})
	case d.lastRequest != nil && r.IntN(4) == 0:
		return d.lastRequest.encoded
	}
	resultSize := minResultSize
	if r.IntN(6) == 0 {
		resultSize = device.MaxStoredResult + r.IntN(2)
	}
	d.key.lastSequence++
	d.lastRequest, d.lastResult = f.sign(d.key, d.key.lastSequence, resultSize), nil
	return d.lastRequest.encoded
}

func (d *deviceNode) send() {
	cfg := &d.fleet.cfg
	d.env.Send(cfg.Gateways[d.gatewayIndex], &gateway.Submit{Number: d.messageNumber, Op: d.pendingOp})
	d.timer = d.env.SetTimer(max(cfg.Timeout, min(cfg.Timeout<<min(d.timeoutCount, 16), maxBackoff)), 0, 0)
}

func (d *deviceNode) Timeout(t protocols.Timer) {
	if d.isInvoked && t.ID == d.timer {
		d.timeoutCount++
		d.gatewayIndex = (d.gatewayIndex + 1) % len(d.fleet.cfg.Gateways)
		d.send()
	}
}

func (d *deviceNode) Receive(_ *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	answer, ok := m.(*gateway.Answer)
	if !ok || !d.isInvoked || answer.Number != d.messageNumber {
		return
	}
	if reply := device.DecodeReply(answer.Result); d.nextKey != nil {
		d.onChanged(reply)
	} else {
		d.onReply(reply)
	}
	d.pendingOp, d.isInvoked = nil, false
	d.env.CancelTimer(d.timer)
	d.hostEnv.Complete(protocols.Completion{ID: d.invocationID, Retransmissions: d.timeoutCount})
}

func (d *deviceNode) onChanged(reply device.Reply) {
	if reply.Status != device.Executed {
		d.fleet.report(Session, d.id, "the enrolment of %s is answered with status %d", d.nextKey.name, reply.Status)
	}
	if d.key != nil {
		d.fleet.retiredKeys = append(d.fleet.retiredKeys, d.key)
	}
	d.key, d.nextKey, d.lastRequest = d.nextKey, nil, nil
}

// onReply checks the reply to d.lastRequest. These checks also cover the requests that a speculative protocol has not
// finalized when the run ends.
func (d *deviceNode) onReply(reply device.Reply) {
	f, r := d.fleet, d.lastRequest
	hasResult := reply.Status == device.Executed || reply.Status == device.Replayed
	isDropped := reply.Status == device.ResultDropped && len(resultOf(r.op, 0)) > device.MaxStoredResult
	switch isRetry := d.lastResult != nil; {
	case isRetry && reply.Status == device.Executed:
		f.report(AtMostOnce, d.id, "a retry of %v executes again", r)
	case isRetry && !isDropped && !bytes.Equal(reply.Result, d.lastResult):
		f.report(StoredResult, d.id, "a retry of %v is answered with status %d and result %.16x instead of %.16x",
			r, reply.Status, reply.Result, d.lastResult)
	case !hasResult && !isDropped || reply.Sequence != r.sequence:
		f.report(Session, d.id, "%v is answered with status %d and sequence number %d", r, reply.Status, reply.Sequence)
	case hasResult && !isRetry:
		d.lastResult = reply.Result
		f.acceptedResults = append(f.acceptedResults, acceptedResult{d.id, r, reply.Result})
	}
}
