// SPDX-License-Identifier: Apache-2.0

//lint:allow determinism calibration measures the host it runs on

package profile

import (
	"bufio"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/edgebft/edgebft/internal/crypto/edverify"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// Sizes that are measured, in bytes.
var (
	digestSizes   = [...]int{64, 256, 1024, 4096, 16384}
	applySizes    = [2]int{64, 4096}
	snapshotSizes = [2]int{4096, 1 << 20}
)

const (
	smallMessage = 64
	largeMessage = 256 << 10
	batchOf      = 16
	manyRecords  = 64
	connections  = 8
	frameSize    = 128
	recordSize   = 200
)

// manyConnections is the name of a round trip on several connections.
var manyConnections = fmt.Sprintf("exchange/64 on %d", connections)

// batchSizes are the numbers of signatures, each with its own key, to which the cost of a batch is fitted.
var batchSizes = [2]int{edverify.MinBatch, edverify.MinShare}

// bench holds what the tasks work on.
type bench struct {
	o        *Options
	a, b     auth.Keys
	app      protocols.AppScheme
	link     *loopback
	log      *os.File
	filed    map[[32]byte]int
	snapshot []byte
}

func newBench(o *Options) (*bench, error) {
	ring := auth.NewReal(1, []byte("calibration"))
	b := &bench{o: o, a: ring.Keys(0), b: ring.Keys(1), app: ring.App(), filed: make(map[[32]byte]int)}
	if o.Real != nil {
		if err := b.realKeys(); err != nil {
			return nil, fmt.Errorf("calibration of MACs: %w", err)
		}
	}
	log, err := os.Create(filepath.Join(o.Dir, fmt.Sprintf("edgebft-calibrate-%d", os.Getpid())))
	if err != nil {
		return nil, fmt.Errorf("calibration of durability: %w", err)
	}
	b.log = log
	if b.link, err = newLoopback(o.Real != nil); err != nil {
		b.close()
		return nil, fmt.Errorf("calibration of sockets: %w", err)
	}
	return b, nil
}

// pair is the public keys of two nodes.
type pair [2]auth.Public

// Public implements auth.Directory.
func (p *pair) Public(id protocols.NodeID) (auth.Public, bool) {
	if id < 0 || int(id) >= len(p) {
		return auth.Public{}, false
	}
	return p[id], true
}

// Range implements auth.Directory.
func (*pair) Range(id protocols.NodeID) (protocols.NodeID, int) { return id, 1 }

// realKeys gives both nodes keys as those of a real cluster.
func (b *bench) realKeys() (err error) {
	dir, seeds := new(pair), [2][32]byte{{1}, {2}}
	for i := range dir {
		if dir[i], err = auth.PublicOf(seeds[i]); err != nil {
			return err
		}
	}
	if b.a, err = auth.NewKeys(1, 0, seeds[0], dir, auth.CMAC); err == nil {
		b.b, err = auth.NewKeys(1, 1, seeds[1], dir, auth.CMAC)
	}
	return err
}

func (b *bench) close() {
	if b.link != nil {
		b.link.close()
	}
	name := b.log.Name()
	_ = b.log.Close() // nothing in it is wanted
	_ = os.Remove(name)
}

// elapsed makes a task of code that runs on one thread.
func elapsed(f func(i int)) func(n int) (time.Duration, error) {
	return func(n int) (time.Duration, error) {
		t := time.Now()
		for i := range n {
			f(i)
		}
		return time.Since(t), nil
	}
}

func (b *bench) tasks() []task {
	var ts []task
	add := func(name string, run func(n int) (time.Duration, error)) { ts = append(ts, task{name: name, run: run}) }
	for _, size := range digestSizes {
		data := make([]byte, size)
		add(fmt.Sprintf("digest/%d", size), elapsed(func(int) { b.a.Digest(data) }))
	}
	s, d := auth.Scope{Use: auth.SealUse, Path: "", Type: 1}, protocols.Digest{1}
	mac, sig := b.a.MAC(s, 1, d), b.a.Sign(s, d)
	add("mac", elapsed(func(int) { b.a.MAC(s, 1, d) }))
	add("mac_verify", elapsed(func(int) { b.b.CheckMAC(s, 0, d, mac[:]) }))
	add("sign", elapsed(func(int) { b.a.Sign(s, d) }))
	add("ed25519/single", elapsed(func(int) { b.b.CheckSignature(s, 0, d, sig[:]) }))
	message := make([]byte, 150)
	key, appSig := b.app.Public([32]byte{1}), b.app.Sign([32]byte{1}, message)
	add("verify", elapsed(func(int) { ed25519.Verify(key[:], message, appSig[:]) }))
	claims := make([]edverify.Claim, batchSizes[1])
	for i := range claims {
		seed := [32]byte{2, byte(i)}
		signature := b.app.Sign(seed, message)
		claims[i] = edverify.Claim{Key: b.app.Public(seed), Message: message, Signature: signature[:], Cofactored: true}
	}
	for _, size := range batchSizes {
		add(fmt.Sprintf("ed25519/%d", size), elapsed(func(int) { edverify.VerifyAll(claims[:size]) }))
	}
	for _, size := range applySizes {
		op := make([]byte, size)
		add(fmt.Sprintf("apply/%d", size), elapsed(func(i int) { op[0], op[1] = byte(i), byte(i>>8); b.apply(op) }))
	}
	for _, size := range snapshotSizes {
		add(fmt.Sprintf("snapshot/%d", size), elapsed(func(int) { b.takeSnapshot(size) }))
	}
	small, large := make([]byte, smallMessage), make([]byte, largeMessage)
	add("send/64", func(n int) (time.Duration, error) { return b.link.send(n, 1, small) })
	add("send/16x64", func(n int) (time.Duration, error) { return b.link.send(n, batchOf, small) })
	add("exchange/64", func(n int) (time.Duration, error) { return b.exchange(n, 1, small) })
	add("exchange/16x64", func(n int) (time.Duration, error) { return b.exchange(n, batchOf, small) })
	add("exchange/262144", func(n int) (time.Duration, error) { return b.exchange(n, 1, large) })
	if r := b.o.Real; r != nil {
		add(manyConnections, func(n int) (time.Duration, error) {
			_, cpu, err := r.Exchange(false, connections, smallMessage, n)
			return cpu, err
		})
		ts = append(ts,
			task{name: "apart", varies: true, run: func(n int) (time.Duration, error) {
				_, cpu, err := r.Exchange(true, 1, smallMessage, n)
				return cpu, err
			}},
			task{name: "apart, time", varies: true, run: func(n int) (time.Duration, error) {
				wall, _, err := r.Exchange(true, 1, smallMessage, n)
				return wall, err
			}})
	}
	if b.o.Real != nil {
		add("step", driveFrames)
	} else {
		add("step", driveSteps)
	}
	add("timer", driveTimers)
	ts = append(ts,
		task{name: "fsync/1", varies: true, run: func(n int) (time.Duration, error) { return b.sync(n, 1) }},
		task{name: fmt.Sprintf("fsync/%d", manyRecords), varies: true, run: func(n int) (time.Duration, error) { return b.sync(n, manyRecords) }})
	return ts
}

func (b *bench) exchange(n, batch int, message []byte) (time.Duration, error) {
	if r := b.o.Real; r != nil {
		_, cpu, err := r.Exchange(false, 1, batch*len(message), n)
		return cpu, err
	}
	return b.link.exchange(n, batch, message)
}

func (b *bench) apply(op []byte) {
	if b.o.Apply != nil {
		b.o.Apply(op)
		return
	}
	b.filed[sha256.Sum256(op)]++
}

func (b *bench) takeSnapshot(size int) {
	if b.o.Snapshot != nil {
		b.o.Snapshot(size)
		return
	}
	if len(b.snapshot) < size {
		b.snapshot = make([]byte, size)
	}
	out := append([]byte(nil), b.snapshot[:size]...)
	b.filed[sha256.Sum256(out)]++
}

// sync appends records in one write and makes them durable, n times. The file is
// empty at first and the clock starts when that is durable: an append allocates
// blocks and commits a size, which writing over old ones does not.
func (b *bench) sync(n, records int) (time.Duration, error) {
	if err := b.log.Truncate(0); err != nil {
		return 0, err
	}
	if _, err := b.log.Seek(0, io.SeekStart); err != nil {
		return 0, err
	}
	if err := b.log.Sync(); err != nil {
		return 0, err
	}
	batch := make([]byte, records*recordSize)
	t := time.Now()
	for range n {
		if _, err := b.log.Write(batch); err != nil {
			return 0, err
		}
		if err := b.log.Sync(); err != nil {
			return 0, err
		}
	}
	return time.Since(t), nil
}

// null is the trivial handler.
type null struct{ count uint64 }

func (h *null) Start(protocols.Env, protocols.Boot) {}

func (h *null) Receive(*protocols.Envelope, protocols.Message, protocols.Verdicts) { h.count++ }

func (h *null) Timeout(protocols.Timer) { h.count++ }

// driveSteps hands n messages through a queue to a lane, as a host does, and
// gives the CPU time of both ends.
func driveSteps(n int) (time.Duration, error) {
	var node protocols.Node = new(null)
	queue, done := make(chan protocols.Message, 256), make(chan struct{})
	start := processCPU()
	go func() {
		defer close(done)
		var e protocols.Envelope
		for m := range queue {
			node.Receive(&e, m, protocols.Verdicts{})
		}
	}()
	m := new(protocols.Reply)
	for range n {
		queue <- m
	}
	close(queue)
	<-done
	return processCPU() - start, nil
}

// driveFrames is driveSteps for what travels between real hosts: each message is encoded by one
// end and decoded for the other, and what that leaves behind is collected.
func driveFrames(n int) (time.Duration, error) {
	var node protocols.Node = new(null)
	mt := protocols.RequestType()
	table := protocols.NewMessageTable([]protocols.MessageType{mt})
	queue, done := make(chan protocols.Message, 256), make(chan struct{})
	start := processCPU()
	go func() {
		defer close(done)
		var e protocols.Envelope
		for m := range queue {
			node.Receive(&e, m, protocols.Verdicts{})
		}
	}()
	m := &protocols.Request{Client: protocols.FirstClient, Op: make([]byte, frameSize), Auth: make([]byte, 4*protocols.MACSize)}
	var frame []byte
	var err error
	for i := 0; i < n && err == nil; i++ {
		m.Timestamp++
		var f protocols.Frame
		if frame, err = protocols.AppendFrame(frame[:0], m.Client, 0, "", &mt, m, nil); err == nil {
			if f, err = protocols.DecodeFrame(table, frame[4:]); err == nil {
				queue <- f.Message
			}
		}
	}
	close(queue)
	<-done
	return processCPU() - start, err
}

// driveTimers sets n timers that fire at once, one after the other.
func driveTimers(n int) (time.Duration, error) {
	var node protocols.Node = new(null)
	fired := make(chan protocols.Timer, 1)
	start := processCPU()
	for i := range n {
		time.AfterFunc(0, func() { fired <- protocols.Timer{ID: protocols.TimerID(i + 1)} })
		node.Timeout(<-fired)
	}
	return processCPU() - start, nil
}

// loopback is a TCP connection of this process with itself.
type loopback struct{ near, far net.Conn }

func newLoopback(secure bool) (*loopback, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	defer l.Close()
	near, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		return nil, err
	}
	far, err := l.Accept()
	if err != nil {
		near.Close()
		return nil, err
	}
	k := &loopback{near: near, far: far}
	if secure {
		if err := k.secure(); err != nil {
			k.close()
			return nil, err
		}
	}
	return k, nil
}

// secure puts both ends behind TLS 1.3.
func (l *loopback) secure() error {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	sheet := x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Unix(0, 0), NotAfter: time.Unix(1<<33, 0)}
	der, err := x509.CreateCertificate(rand.Reader, &sheet, &sheet, key.Public(), key)
	if err != nil {
		return err
	}
	server := &tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}, DynamicRecordSizingDisabled: true}
	// Both ends are this process: there is nobody else to be taken for the other one.
	client := &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true, DynamicRecordSizingDisabled: true}
	far, near := tls.Server(l.far, server), tls.Client(l.near, client)
	l.far, l.near = far, near
	shook := make(chan error, 1)
	go func() { shook <- far.Handshake() }()
	return errors.Join(near.Handshake(), <-shook)
}

func (l *loopback) close() {
	_ = l.near.Close()
	_ = l.far.Close()
}

// flush writes a batch of messages with one system call where the batch fits.
func flush(w *bufio.Writer, batch int, message []byte) error {
	for range batch {
		if _, err := w.Write(message); err != nil {
			return err
		}
	}
	return w.Flush()
}

// unread is how many bytes send leaves unread, well below any socket buffer.
const unread = 32 << 10

// send gives the CPU time of the sending thread for n flushes of small messages.
// The other end reads only between groups of flushes, so that the sender neither
// waits nor competes.
func (l *loopback) send(n, batch int, message []byte) (time.Duration, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	w := bufio.NewWriterSize(l.near, 64<<10)
	group := unread / (batch * len(message))
	in := make([]byte, unread)
	var spent time.Duration
	for n > 0 {
		g := min(n, group)
		start := threadCPU()
		for range g {
			if err := flush(w, batch, message); err != nil {
				return 0, err
			}
		}
		spent += threadCPU() - start
		if _, err := io.ReadFull(l.far, in[:g*batch*len(message)]); err != nil {
			return 0, err
		}
		n -= g
	}
	return spent, nil
}

// exchange gives the CPU time of the process for n round trips: each is two
// flushes and two reads.
func (l *loopback) exchange(n, batch int, message []byte) (time.Duration, error) {
	answered := make(chan error, 1)
	turn := func(c net.Conn, first bool) error {
		w, r, in := bufio.NewWriterSize(c, 64<<10), bufio.NewReaderSize(c, 64<<10), make([]byte, len(message))
		for range n {
			if first {
				if err := flush(w, batch, message); err != nil {
					return err
				}
			}
			for range batch {
				if _, err := io.ReadFull(r, in); err != nil {
					return err
				}
			}
			if !first {
				if err := flush(w, batch, message); err != nil {
					return err
				}
			}
		}
		return nil
	}
	start := processCPU()
	go func() { answered <- turn(l.far, false) }()
	if err := turn(l.near, true); err != nil {
		return 0, err
	}
	err := <-answered
	return processCPU() - start, err
}
