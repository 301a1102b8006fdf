// SPDX-License-Identifier: Apache-2.0

package netsim

// loopbackPath is the path between two processes of one host. It has no delay, jitter or loss.
var loopbackPath pathInfo

// propagateDatagram applies loss, jitter, reordering and duplication to a datagram, and schedules its arrival.
func (s *Sim) propagateDatagram(ref uint32, pl *payload, dst int32, path *pathInfo, at int64, flags, seq uint32) {
	if s.isDatagramLost(pl, dst, path) {
		s.dropInFlightMessage(ref, pl, dst, DropLoss)
		return
	}
	at += s.jitter(path, pl.src, dst, at-path.Floor, pl.sendNumber)
	d := &s.cfg.Datagram
	if u := s.draw(drawReorder, pl.src, dst, pl.sendNumber); occursWithPPM(u, d.ReorderPPM) ||
		s.inFlight.effects.reorderPPM > 0 && occursWithPPM(mix64(u), s.inFlight.effects.reorderPPM) {
		window := max(int64(d.Window), s.inFlight.effects.reorderWindow)
		at = saturatingAdd(at, 1+int64(uniformBelow(mix64(u+1), uint64(window))))
	}
	s.scheduleArrival(ref, pl, dst, at, flags, seq)
	if u := s.draw(drawDuplicate, pl.src, dst, pl.sendNumber); occursWithPPM(u, d.DuplicatePPM) ||
		s.inFlight.effects.duplicatePPM > 0 && occursWithPPM(mix64(u), s.inFlight.effects.duplicatePPM) {
		pl.refCount++
		window := max(int64(d.Window), s.inFlight.effects.reorderWindow)
		s.scheduleArrival(ref, pl, dst, saturatingAdd(at, 1+int64(uniformBelow(mix64(u+1), uint64(window)))),
			flags|flagDuplicate, seq)
	}
}

// isDatagramLost reports whether any packet of a datagram is lost.
func (s *Sim) isDatagramLost(pl *payload, dst int32, path *pathInfo) bool {
	lost := false
	if s.inFlight.effects.lossPPM > 0 &&
		occursWithPPM(s.draw(drawLoss, pl.src, dst, ^pl.sendNumber), s.inFlight.effects.lossPPM) {
		lost = true
	}
	if path.LossPPM == 0 {
		return lost
	}
	packets := packetCount(int64(pl.size), Payload(Datagram, s.endpoints[pl.src].host.link.MTU))
	key := packPair(s.endpoints[pl.src].proc.id, s.endpoints[dst].proc.id)
	bad := s.conns.inLossBurst[key]
	for i := range packets {
		bad = path.dropsPacket(bad, s.draw(drawLossBurst, pl.src, dst, pl.sendNumber<<16+uint64(i)))
		lost = lost || bad
	}
	s.conns.inLossBurst[key] = bad
	return lost
}
