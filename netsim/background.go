// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"math/bits"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// backgroundChunk is the number of bytes after which the TCP host syncs a snapshot that it writes in the background.
const backgroundChunk = 1 << 20

// backgroundJob is a snapshot that a process writes beside its lanes: it encodes a chunk, syncs it, and repeats. It uses
// another core if the host has one, and otherwise half of the lane's core. The schedule is fixed at the start and needs
// no events, so it is the same whether or not steps are executed ahead of time.
type backgroundJob struct {
	start, end, duration int64 // end is start+duration, unless the job was stopped
	chunkTime, syncTime  int64 // per chunk: the total time, and the part at its end that occupies the disk
	workPicos, bytes     int64
	chargedUntil         int64
	incarnation          uint32
}

// share returns the part of total that falls on a period of this length.
func (j *backgroundJob) share(total, period int64) int64 {
	hi, lo := bits.Mul64(uint64(total), uint64(period))
	q, _ := bits.Div64(hi, lo, uint64(j.duration))
	return int64(q)
}

// stop ends the job early, and returns the work that was left.
func (j *backgroundJob) stop(at int64) (picos, bytes int64) {
	left := j.end - at
	j.end = at
	return j.share(j.workPicos, left), j.share(j.bytes, left)
}

// startBackgroundJob schedules the writing of a snapshot by the process of the current step.
func (s *Sim) startBackgroundJob(bytes int64) *backgroundJob {
	p, h, now := s.current.proc, s.current.host, s.current.start
	p.stats.Ops[protocols.OpSnapshot]++
	p.stats.OpBytes[protocols.OpSnapshot] += uint64(bytes)
	j := &backgroundJob{start: now, chargedUntil: now, bytes: bytes, incarnation: p.incarnation, chunkTime: 1}
	chunks := max(1, (bytes+backgroundChunk-1)/backgroundChunk)
	if h.profile != nil {
		const median = 500_000 // ppm
		j.workPicos = h.profile.Ops[protocols.OpSnapshot].At(int(bytes))
		j.syncTime = ceilNanos(h.profile.SyncTime(0, bytes/chunks, median))
		encodeTime := ceilNanos(scaleByPermille(j.workPicos, h.cpu.scalePermille)) / chunks
		if !h.parallelAdmission {
			encodeTime *= 2
		}
		j.chunkTime += encodeTime + j.syncTime
	}
	j.duration = chunks * j.chunkTime
	j.end = saturatingAdd(now, j.duration)
	p.background = append(p.background, j)
	return j
}

// chargeBackground charges the CPU time that the process's jobs have used since its previous step. Time that a core
// would have spent idle delays nothing. core is the core of the current step, or -1.
func (s *Sim) chargeBackground(l *lane, core int) {
	c, p, h := &s.current, l.proc, l.host
	p.background = slices.DeleteFunc(p.background, func(j *backgroundJob) bool {
		return j.incarnation != p.incarnation || j.chargedUntil >= j.end && j.end < s.now
	})
	for _, j := range p.background {
		from, to := j.chargedUntil, min(c.start, j.end)
		if to <= from {
			continue
		}
		j.chargedUntil = to
		picos := j.share(j.workPicos, to-from)
		if h.parallelAdmission {
			other := (core + 1) % len(h.cpu.busyUntil)
			took := ceilNanos(scaleByPermille(picos, h.cpu.scalePermille))
			h.cpu.busyUntil[other] = max(h.cpu.busyUntil[other], from) + took
			p.stats.CPU += took
			continue
		}
		contended := j.share(j.workPicos, max(0, min(to, p.sched.awakeUntil)-from))
		c.workPicos += contended
		p.stats.CPU += ceilNanos(scaleByPermille(picos-contended, h.cpu.scalePermille))
	}
}

// backgroundDiskDelay returns how long a sync of the log that begins now waits for chunks of the process's snapshots.
func (p *proc) backgroundDiskDelay(now int64) (delay int64) {
	for _, j := range p.background {
		if left := j.chunkTime - (now-j.start)%j.chunkTime; j.start < now && now < j.end && left <= j.syncTime {
			delay += left
		}
	}
	return delay
}
