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

	"github.com/edgebft/edgebft/internal/base/edverify"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// Input sizes at which operations are measured, in bytes.
var (
	digestSizes   = [...]int{64, 256, 1024, 4096, 16384}
	applySizes    = [2]int{64, 4096}
	snapshotSizes = [2]int{4096, 1 << 20}
)

const (
	smallMessageBytes   = 64
	largeMessageBytes   = 256 << 10
	messagesPerBatch    = 16
	recordsPerLargeSync = 64
	connectionCount     = 8
	frameSize           = 128
	recordSize          = 200
)

// multiConnectionTask names the task that measures a round trip on several connections at once.
var multiConnectionTask = fmt.Sprintf("exchange/64 on %d", connectionCount)

// batchSizes are the numbers of signatures, each with its own key, to which the cost of a batch is fitted.
var batchSizes = [2]int{edverify.MinBatch, edverify.MinShare}

// bench holds the keys, sockets and files that the calibration tasks use.
type bench struct {
	options          *Options
	sender, receiver auth.Keys
	app              protocols.AppScheme
	link             *loopback
	log              *os.File
	digestCounts     map[[32]byte]int
	snapshot         []byte
}

func newBench(o *Options) (*bench, error) {
	ring := auth.NewReal(1, []byte("calibration"))
	b := &bench{options: o, sender: ring.Keys(0), receiver: ring.Keys(1), app: ring.App(), digestCounts: make(map[[32]byte]int)}
	if o.Real != nil {
		if err := b.useClusterKeys(); err != nil {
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

// twoNodeDirectory holds the public keys of two nodes.
type twoNodeDirectory [2]auth.Public

// Public implements auth.Directory.
func (p *twoNodeDirectory) Public(id protocols.NodeID) (auth.Public, bool) {
	if id < 0 || int(id) >= len(p) {
		return auth.Public{}, false
	}
	return p[id], true
}

// Range implements auth.Directory.
func (*twoNodeDirectory) Range(id protocols.NodeID) (protocols.NodeID, int) { return id, 1 }

// useClusterKeys gives both nodes AES-CMAC keys, like those of a deployed cluster.
func (b *bench) useClusterKeys() (err error) {
	dir, seeds := new(twoNodeDirectory), [2][32]byte{{1}, {2}}
	for i := range dir {
		if dir[i], err = auth.PublicOf(seeds[i]); err != nil {
			return err
		}
	}
	if b.sender, err = auth.NewKeys(1, 0, seeds[0], dir, auth.CMAC); err == nil {
		b.receiver, err = auth.NewKeys(1, 1, seeds[1], dir, auth.CMAC)
	}
	return err
}

func (b *bench) close() {
	if b.link != nil {
		b.link.close()
	}
	name := b.log.Name()
	_ = b.log.Close() // the content is scratch data
	_ = os.Remove(name)
}

// timeRepeatedCalls returns a task function that measures the wall time of n calls of the single-threaded function f.
func timeRepeatedCalls(f func(i int)) func(n int) (time.Duration, error) {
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
		add(fmt.Sprintf("digest/%d", size), timeRepeatedCalls(func(int) { b.sender.Digest(data) }))
	}
	s, d := auth.Scope{Use: auth.SealUse, Path: "", Type: 1}, protocols.Digest{1}
	mac, sig := b.sender.MAC(s, 1, d), b.sender.Sign(s, d)
	add("mac", timeRepeatedCalls(func(int) { b.sender.MAC(s, 1, d) }))
	add("mac_verify", timeRepeatedCalls(func(int) { b.receiver.CheckMAC(s, 0, d, mac[:]) }))
	add("sign", timeRepeatedCalls(func(int) { b.sender.Sign(s, d) }))
	add("ed25519/single", timeRepeatedCalls(func(int) { b.receiver.CheckSignature(s, 0, d, sig[:]) }))
	message := make([]byte, 150)
	key, appSig := b.app.Public([32]byte{1}), b.app.Sign([32]byte{1}, message)
	add("verify", timeRepeatedCalls(func(int) { ed25519.Verify(key[:], message, appSig[:]) }))
	claims := make([]edverify.Claim, batchSizes[1])
	for i := range claims {
		seed := [32]byte{2, byte(i)}
		signature := b.app.Sign(seed, message)
		claims[i] = edverify.Claim{Key: b.app.Public(seed), Message: message, Signature: signature[:], Cofactored: true}
	}
	for _, size := range batchSizes {
		add(fmt.Sprintf("ed25519/%d", size), timeRepeatedCalls(func(int) { edverify.VerifyAll(claims[:size]) }))
	}
	for _, size := range applySizes {
		op := make([]byte, size)
		add(fmt.Sprintf("apply/%d", size), timeRepeatedCalls(func(i int) { op[0], op[1] = byte(i), byte(i>>8); b.apply(op) }))
	}
	for _, size := range snapshotSizes {
		add(fmt.Sprintf("snapshot/%d", size), timeRepeatedCalls(func(int) { b.takeSnapshot(size) }))
	}
	small, large := make([]byte, smallMessageBytes), make([]byte, largeMessageBytes)
	add("send/64", func(n int) (time.Duration, error) { return b.link.measureSends(n, 1, small) })
	add("send/16x64", func(n int) (time.Duration, error) { return b.link.measureSends(n, messagesPerBatch, small) })
	add("exchange/64", func(n int) (time.Duration, error) { return b.measureRoundTrips(n, 1, small) })
	add("exchange/16x64", func(n int) (time.Duration, error) { return b.measureRoundTrips(n, messagesPerBatch, small) })
	add("exchange/262144", func(n int) (time.Duration, error) { return b.measureRoundTrips(n, 1, large) })
	if r := b.options.Real; r != nil {
		add(multiConnectionTask, func(n int) (time.Duration, error) {
			_, cpu, err := r.Exchange(false, connectionCount, smallMessageBytes, n)
			return cpu, err
		})
		ts = append(ts,
			task{name: "apart", useMedian: true, run: func(n int) (time.Duration, error) {
				_, cpu, err := r.Exchange(true, 1, smallMessageBytes, n)
				return cpu, err
			}},
			task{name: "apart, time", useMedian: true, run: func(n int) (time.Duration, error) {
				wall, _, err := r.Exchange(true, 1, smallMessageBytes, n)
				return wall, err
			}})
	}
	if b.options.Real != nil {
		add("step", measureEncodedSteps)
	} else {
		add("step", measureSteps)
	}
	add("timer", measureTimers)
	ts = append(ts,
		task{name: "fsync/1", useMedian: true, run: func(n int) (time.Duration, error) { return b.measureSyncs(n, 1) }},
		task{
			name: fmt.Sprintf("fsync/%d", recordsPerLargeSync), useMedian: true,
			run: func(n int) (time.Duration, error) { return b.measureSyncs(n, recordsPerLargeSync) },
		})
	return ts
}

func (b *bench) measureRoundTrips(n, batch int, message []byte) (time.Duration, error) {
	if r := b.options.Real; r != nil {
		_, cpu, err := r.Exchange(false, 1, batch*len(message), n)
		return cpu, err
	}
	return b.link.measureRoundTrips(n, batch, message)
}

func (b *bench) apply(op []byte) {
	if b.options.Apply != nil {
		b.options.Apply(op)
		return
	}
	b.digestCounts[sha256.Sum256(op)]++
}

func (b *bench) takeSnapshot(size int) {
	if b.options.Snapshot != nil {
		b.options.Snapshot(size)
		return
	}
	if len(b.snapshot) < size {
		b.snapshot = make([]byte, size)
	}
	out := append([]byte(nil), b.snapshot[:size]...)
	b.digestCounts[sha256.Sum256(out)]++
}

// measureSyncs measures n rounds of appending records in one write and syncing them. It first truncates and syncs the
// file, because an append must allocate blocks and commit the file size, which an overwrite would skip.
func (b *bench) measureSyncs(n, records int) (time.Duration, error) {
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

// noopNode is a node whose handlers only count their calls.
type noopNode struct{ count uint64 }

func (h *noopNode) Start(protocols.Env, protocols.Boot) {}

func (h *noopNode) Receive(*protocols.Envelope, protocols.Message, protocols.Verdicts) { h.count++ }

func (h *noopNode) Timeout(protocols.Timer) { h.count++ }

// measureSteps passes n messages through a queue to a node, as a host does, and returns the CPU time of both ends.
func measureSteps(n int) (time.Duration, error) {
	var node protocols.Node = new(noopNode)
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

// measureEncodedSteps is like measureSteps, but includes encoding, decoding and garbage collection, as on a real host.
func measureEncodedSteps(n int) (time.Duration, error) {
	var node protocols.Node = new(noopNode)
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

// measureTimers returns the CPU time for setting and handling n immediate timers in sequence.
func measureTimers(n int) (time.Duration, error) {
	var node protocols.Node = new(noopNode)
	fired := make(chan protocols.Timer, 1)
	start := processCPU()
	for i := range n {
		time.AfterFunc(0, func() { fired <- protocols.Timer{ID: protocols.TimerID(i + 1)} })
		node.Timeout(<-fired)
	}
	return processCPU() - start, nil
}

// loopback holds both ends of a TCP connection within this process.
type loopback struct{ client, server net.Conn }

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
	k := &loopback{client: near, server: far}
	if secure {
		if err := k.startTLS(); err != nil {
			k.close()
			return nil, err
		}
	}
	return k, nil
}

// startTLS wraps both ends in TLS 1.3.
func (l *loopback) startTLS() error {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Unix(0, 0), NotAfter: time.Unix(1<<33, 0)}
	der, err := x509.CreateCertificate(rand.Reader, &template, &template, key.Public(), key)
	if err != nil {
		return err
	}
	server := &tls.Config{
		MinVersion:                  tls.VersionTLS13,
		Certificates:                []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
		DynamicRecordSizingDisabled: true,
	}
	// Both ends are in this process, so the certificate needs no verification.
	client := &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true, DynamicRecordSizingDisabled: true}
	far, near := tls.Server(l.server, server), tls.Client(l.client, client)
	l.server, l.client = far, near
	handshakeErr := make(chan error, 1)
	go func() { handshakeErr <- far.Handshake() }()
	return errors.Join(near.Handshake(), <-handshakeErr)
}

func (l *loopback) close() {
	_ = l.client.Close()
	_ = l.server.Close()
}

// flush writes a batch of messages, with a single system call if the batch fits in the buffer.
func flush(w *bufio.Writer, batch int, message []byte) error {
	for range batch {
		if _, err := w.Write(message); err != nil {
			return err
		}
	}
	return w.Flush()
}

// maxUnreadBytes limits the bytes that measureSends writes before it drains the socket. It is well below any socket
// buffer size.
const maxUnreadBytes = 32 << 10

// measureSends returns the sending thread's CPU time for n flushes of small messages. The other end reads only between
// groups of flushes, so that the sender neither blocks nor competes for the CPU.
func (l *loopback) measureSends(n, batch int, message []byte) (time.Duration, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	w := bufio.NewWriterSize(l.client, 64<<10)
	group := maxUnreadBytes / (batch * len(message))
	in := make([]byte, maxUnreadBytes)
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
		if _, err := io.ReadFull(l.server, in[:g*batch*len(message)]); err != nil {
			return 0, err
		}
		n -= g
	}
	return spent, nil
}

// measureRoundTrips returns the process's CPU time for n round trips, each of two flushes and two reads.
func (l *loopback) measureRoundTrips(n, batch int, message []byte) (time.Duration, error) {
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
	go func() { answered <- turn(l.server, false) }()
	if err := turn(l.client, true); err != nil {
		return 0, err
	}
	err := <-answered
	return processCPU() - start, err
}
