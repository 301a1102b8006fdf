// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/protocols"
)

// Readings holds a host's gauges and histograms. The counters are in Stats.
type Readings struct {
	// Peers are the other replicas.
	Peers []Peer
	// Requests is the histogram of the time from the first arrival of a request until its reply could be sent. Under high
	// load, only a sample of the requests is measured.
	Requests Durations
	// Syncs is the histogram of the durations of log file syncs, and Written the number of bytes written to log files. A
	// native replica writes most of its log itself, and those writes are not counted.
	Syncs   Durations
	Written uint64
	// Pending is the number of requests awaiting execution, sampled within the last second. The field Counts is true if
	// the protocol reports this number.
	Pending uint64
	Counts  bool
}

// Peer is the status of another replica, as seen by this replica.
type Peer struct {
	Replica protocols.NodeID
	// Connected is true if there is a connection in every traffic class.
	Connected bool
	// Height is the number of executed requests that the peer last reported, or 0 if it has not reported any.
	Height uint64
	// Trips are the round-trip times measured by the kernel, sampled once a second. They exclude delays added by
	// shaping, and are empty on systems that do not report them.
	Trips Durations
}

// Readings returns the host's current measurements.
func (h *Host) Readings() Readings {
	r := Readings{Syncs: h.disk.syncs.snapshot(), Written: h.disk.bytesWritten.Load()}
	for _, p := range h.replicaPeers() {
		if p != nil {
			r.Peers = append(r.Peers, Peer{Replica: p.member.First, Connected: p.isConnected(), Height: p.height.Load(), Trips: p.roundTrips.snapshot()})
		}
	}
	if h.requestTimes != nil {
		r.Requests = h.requestTimes.latencies.snapshot()
	}
	if h.replica != nil {
		for _, l := range h.replica.lanes {
			r.Pending += uint64(l.backlog.Load())
			r.Counts = r.Counts || l.reportsBacklog.Load()
		}
	}
	return r
}

// sampleBacklog samples the number of pending requests at the lane's node. It must run on the lane.
func (l *lane) sampleBacklog() {
	if q, ok := l.node.(protocols.Queued); ok {
		l.reportsBacklog.Store(true)
		l.backlog.Store(int64(q.Backlog()))
	}
}

// measureRoundTrips samples the round trips to all peers.
func (h *Host) measureRoundTrips() {
	t := time.NewTicker(time.Second)
	defer t.Stop()
	for {
		select {
		case <-t.C:
		case <-h.stopSignal.Done():
			return
		}
		for _, p := range h.replicaPeers() {
			if p == nil || p.links[protocols.ClassOrder] == nil {
				continue
			}
			k := p.links[protocols.ClassOrder]
			k.mu.Lock()
			c := k.conn
			k.mu.Unlock()
			if c == nil {
				continue
			}
			if took, ok := roundTripTime(c.net); ok {
				p.roundTrips.add(took)
			}
		}
	}
}

// measuredDisk wraps a disk to count the bytes written and to time syncs.
type measuredDisk struct {
	disk.Disk
	syncs        histogram
	bytesWritten atomic.Uint64
}

// Create implements disk.Disk.
func (d *measuredDisk) Create(path string, size int64) (disk.File, error) {
	f, err := d.Disk.Create(path, size)
	if err != nil {
		return nil, err
	}
	return measuredFile{f, d}, nil
}

type measuredFile struct {
	disk.File
	disk *measuredDisk
}

// WriteAt implements disk.File.
func (f measuredFile) WriteAt(b []byte, at int64) (int, error) {
	n, err := f.File.WriteAt(b, at)
	f.disk.bytesWritten.Add(uint64(n))
	return n, err
}

// Sync implements disk.File.
func (f measuredFile) Sync() error {
	begin := time.Now()
	err := f.File.Sync()
	f.disk.syncs.add(time.Since(begin))
	return err
}
