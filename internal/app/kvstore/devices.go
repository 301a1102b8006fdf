// SPDX-License-Identifier: Apache-2.0

package kvstore

import (
	"encoding/binary"
	"slices"

	"github.com/edgebft/edgebft/internal/app/statemachine"
	"github.com/edgebft/edgebft/internal/contract/device"
	"github.com/edgebft/edgebft/internal/contract/keyproof"
	"github.com/edgebft/edgebft/protocols"
)

// The device table has three kinds of keys, which differ in length:
//   - 32 bytes: a public key. The value is the key's device.Session.
//   - 8 bytes: the index of a device.Change, from 0. The value lists the entries of the change that took effect.
//   - 0 bytes: changeCountKey. The value is the number of changes.
const changeCountKey = ""

// SetAuthority enables devices and batches, or disables them if authority is nil. The authority is configuration, so
// Rollback and Restore do not change it.
func (a *application) SetAuthority(authority *device.Authority) { a.authority = authority }

// ProveSession implements keyproof.Prover.
func (a *application) ProveSession(key string) ([]byte, *keyproof.Proof) {
	return a.deviceIndex.get(key).bytes(), keyproof.New(a.tree, keyproof.DeviceTable, key)
}

// Checks implements protocols.Application.
func (a *application) Checks(dst []protocols.SigCheck, op []byte) []protocols.SigCheck {
	if a.deviceIndex.size == 0 {
		return dst
	}
	for _, part := range a.parts(op) {
		if r := device.DecodeRequest(part); r != nil {
			if _, refusal := a.precheckRequest(r); refusal == 0 {
				dst = append(dst, r.Check())
			}
		}
	}
	return dst
}

func (a *application) session(key device.Key) (device.Session, bool) {
	return device.DecodeSession(a.deviceIndex.get(string(key[:])).bytes())
}

// precheckRequest runs the checks that are cheaper than verifying the signature.
func (a *application) precheckRequest(r *device.Request) (s device.Session, refusal device.Status) {
	if r == nil || statemachine.IsReserved(r.Op) {
		return s, device.Malformed
	}
	s, enrolled := a.session(r.Key)
	switch {
	case r.Cluster != a.authority.Cluster:
		refusal = device.WrongCluster
	case !enrolled:
		refusal = device.UnknownKey
	case s.Revoked:
		refusal = device.Revoked
	}
	return s, refusal
}

// executeRequest executes a device's signed request, and returns the encoded device.Reply. If the reply has more bytes
// than the parameter "space" allows, executeRequest returns nil and changes nothing.
//
// An operation that panics or exceeds the budget still consumes its sequence number. Otherwise a replayed copy could
// succeed after the device was told that the request had no effect.
func (e *execution) executeRequest(op []byte, space int) []byte {
	r := device.DecodeRequest(op)
	s, refusal := e.precheckRequest(r)
	if refusal == 0 && !e.verify(r.Check()) {
		refusal = device.BadSignature
	}
	if refusal != 0 {
		return resultIfFits(space, device.Reply{Status: refusal}.Encode())
	}
	if r.Sequence != s.Sequence+1 {
		return resultIfFits(space, s.Refusal(r).Encode())
	}
	result := e.callApply(s.Name, r.Op, space-device.ReplyHeader)
	if result == nil {
		return nil
	}
	s.Record(r.Sequence, r.Op, result)
	e.putDeviceRecord(r.Key[:], s.Encode())
	if device.ReplyHeader+len(result) > protocols.MaxOperation {
		return device.Reply{Status: device.ResultDropped, Sequence: s.Sequence}.Encode()
	}
	return device.Reply{Status: device.Executed, Sequence: s.Sequence, Result: result}.Encode()
}

// executeChange executes a change of the set of devices. If the enrolments exceed the budget, none takes effect.
// Revocations ignore the budget, because a stolen key must not stay valid for lack of room.
func (e *execution) executeChange(c *device.Change) device.Status {
	if c == nil {
		return device.Malformed
	}
	if !e.authority.Approves(c, e.verify) {
		return device.BadSignature
	}
	usedBefore := e.usedBytes()
	hasEnrolled := e.applyEntries(c.Entries)
	if !hasEnrolled || !e.grewBeyondBudget(usedBefore) {
		return device.Executed
	}
	e.revertDeviceTable(e.previousCells.deviceCells) // a change is never part of a batch, so all cells are its own
	e.previousCells.deviceCells = nil
	e.applyEntries(slices.DeleteFunc(c.Entries, func(entry device.Entry) bool { return entry.Name != "" }))
	return device.OverBudget
}

// applyEntries enrols and revokes keys, and reports whether it has enrolled any key.
func (e *execution) applyEntries(entries []device.Entry) (hasEnrolled bool) {
	var effective []byte
	for _, entry := range entries {
		s, known := e.session(entry.Key)
		switch {
		case entry.Name == "" && !s.Revoked: // an unknown key is revoked too, because its enrolment may be ordered later
			s.Revoked = true
		case !known:
			s.Name = entry.Name
			hasEnrolled = true
		default:
			continue
		}
		e.putDeviceRecord(entry.Key[:], s.Encode())
		effective = device.AppendEntries(effective, entry)
	}
	if n := e.changeCount(); effective != nil {
		e.putDeviceRecord(binary.BigEndian.AppendUint64(nil, n), effective)
		e.putDeviceRecord([]byte(changeCountKey), binary.BigEndian.AppendUint64(nil, n+1))
	}
	return hasEnrolled
}

// putDeviceRecord writes to the table of devices.
func (e *execution) putDeviceRecord(key, value []byte) {
	c := cell{string(key), string(value), true}
	e.previousCells.deviceCells = append(e.previousCells.deviceCells, e.setDeviceCell(c))
	e.setLeaf(keyproof.DeviceTable, c)
}

// setDeviceCell writes to the index of devices, and returns the key's previous cell.
func (a *application) setDeviceCell(c cell) cell {
	previous := a.deviceIndex.set(c)
	a.reservedResultBytes += reservedResultBytes(c) - reservedResultBytes(previous)
	return previous
}

// revertDeviceTable undoes writes to the table of devices; see revert.
func (a *application) revertDeviceTable(replaced []cell) {
	for _, c := range slices.Backward(replaced) {
		a.setDeviceCell(c)
	}
	a.updateTree(keyproof.DeviceTable, a.deviceIndex, replaced)
}

func (a *application) changeCount() uint64 {
	if b := a.deviceIndex.get(changeCountKey).bytes(); len(b) == 8 {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}

func (a *application) rosterPage(from []byte) []byte {
	if len(from) != 8 {
		return []byte{}
	}
	var entries []byte
	next, total := binary.BigEndian.Uint64(from), a.changeCount()
	for ; next < total && len(entries) < device.PageBytes; next++ {
		entries = append(entries, a.deviceIndex.get(string(binary.BigEndian.AppendUint64(nil, next))).value...)
	}
	return device.EncodePage(next, total, entries)
}
