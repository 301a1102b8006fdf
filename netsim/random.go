// SPDX-License-Identifier: Apache-2.0

package netsim

import "math/bits"

// Values for the purpose argument of Sim.draw. Every decision of the network and of the fault injector is a pure
// function of (seed, purpose, source, destination, counter of the source): an extra message disturbs no other draw.
const (
	drawTieBreak uint64 = iota + 1
	drawJitter
	drawBroadcastOrder
	drawLoss
	drawLossBurst
	drawDuplicate
	drawReorder
	drawCorrupt
	drawDelay
	drawClock
	drawFsync
	drawNodeSeed
	drawLoadSeed
	drawTCPLoss
	drawTornWrite
	drawDiskCorrupt
	drawMisdirect
	drawPriority
	drawChangePoint
	drawFailpoint
	drawBackoff
	drawUplinkLoss
	drawUplinkJitter
)

// mix64 is a bijective 64-bit finaliser: every input bit reaches every output bit.
func mix64(x uint64) uint64 {
	x ^= x >> 30
	x *= 0xbf58476d1ce4e5b9
	x ^= x >> 27
	x *= 0x94d049bb133111eb
	return x ^ x>>31
}

// foldHash adds v to the running hash h. The hash chains and content hashes of the trace use it.
func foldHash(h, v uint64) uint64 {
	h = (h ^ v) * 0x9e3779b97f4a7c15
	return h ^ h>>29
}

func packPair(a, b int32) uint64 { return uint64(uint32(a))<<32 | uint64(uint32(b)) }

// draw returns 64 random bits that depend only on the seed and the arguments.
func (s *Sim) draw(purpose uint64, src, dst int32, counter uint64) uint64 {
	h := mix64(s.seed + purpose*0x9e3779b97f4a7c15)
	h = mix64(h ^ packPair(src, dst))
	return mix64(h + counter*0xd1342543de82ef95)
}

// uniformBelow maps a draw to 0..n-1 by multiply and shift.
func uniformBelow(u, n uint64) uint64 {
	hi, _ := bits.Mul64(u, n)
	return hi
}

// occursWithPPM reports whether an event of the given probability in parts per million occurs, given the uniform random
// value u.
func occursWithPPM(u uint64, ppm int64) bool { return int64(uniformBelow(u, 1_000_000)) < ppm }

// tieKeySeqBits is the number of low bits of a tie key that hold the sequence number.
const tieKeySeqBits = 24

// tieKey returns the key that orders simultaneous events. a, b and salt identify an ordered source, such as a
// connection or a lane's timers. The upper bits are a seeded hash of the source and the time, so that no source wins
// every race. The lower bits are seq, so that the events of one source stay in order.
func (s *Sim) tieKey(a, b int32, salt uint64, at int64, seq uint32) uint64 {
	h := mix64(s.tieSeed + salt ^ packPair(a, b))
	h = mix64(h + uint64(at)*0xd1342543de82ef95)
	return h&^(1<<tieKeySeqBits-1) | uint64(seq)&(1<<tieKeySeqBits-1)
}

// seedFor derives the seed of a sequential random number generator.
func (s *Sim) seedFor(purpose uint64, a, b int32, name string) (uint64, uint64) {
	h := s.draw(purpose, a, b, uint64(len(name)))
	for i := 0; i < len(name); i++ {
		h = mix64(h ^ uint64(name[i]))
	}
	return h, mix64(h + 0x9e3779b97f4a7c15)
}
