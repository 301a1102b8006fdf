// SPDX-License-Identifier: Apache-2.0

package netsim

// within is the path between two processes of one host, as far as chance is
// concerned.
var within pathInfo

// fly decides the fate of a datagram: lost, delayed, held back, doubled.
func (s *Sim) fly(ref uint32, pl *payload, dst int32, path *pathInfo, at int64, flags, seq uint32) {
	if s.lost(pl, dst, path) {
		s.dropCopy(ref, pl, dst, DropLoss)
		return
	}
	at += s.jitter(path, pl.src, dst, at-path.Floor, pl.counter)
	d := &s.cfg.Datagram
	if u := s.draw(drawReorder, pl.src, dst, pl.counter); chance(u, d.ReorderPPM) || s.fx.reorder > 0 && chance(mix(u), s.fx.reorder) {
		window := max(int64(d.Window), s.fx.window)
		at = later(at, 1+int64(below(mix(u+1), uint64(window))))
	}
	s.pushArrive(ref, pl, dst, at, flags, seq)
	if u := s.draw(drawDuplicate, pl.src, dst, pl.counter); chance(u, d.DuplicatePPM) || s.fx.duplicate > 0 && chance(mix(u), s.fx.duplicate) {
		pl.refs++
		window := max(int64(d.Window), s.fx.window)
		s.pushArrive(ref, pl, dst, later(at, 1+int64(below(mix(u+1), uint64(window)))), flags|flagTwice, seq)
	}
}

// lost reports whether any packet of a datagram is lost.
func (s *Sim) lost(pl *payload, dst int32, path *pathInfo) bool {
	lost := false
	if s.fx.loss > 0 && chance(s.draw(drawLoss, pl.src, dst, ^pl.counter), s.fx.loss) {
		lost = true
	}
	if path.LossPPM == 0 {
		return lost
	}
	packets := parts(int64(pl.size), Payload(Datagram, s.eps[pl.src].host.link.MTU))
	key := pair(s.eps[pl.src].proc.id, s.eps[dst].proc.id)
	bad := s.bursts[key]
	for i := range packets {
		bad = path.drops(bad, s.draw(drawBurst, pl.src, dst, pl.counter<<16+uint64(i)))
		lost = lost || bad
	}
	s.bursts[key] = bad
	return lost
}
