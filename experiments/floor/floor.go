// SPDX-License-Identifier: Apache-2.0

// Package floor measures processes that only echo messages: the lower bound for the latency of every
// protocol on the same machine, and the cost of a message between two processes.
//
// A server is this program under another name (see [ServerName]), started by [Start]: it
// answers on loopback, over TCP or TLS 1.3, until its standard input ends.
//
//   - [Echoes] has one client send a message to n servers and wait for all answers, as a
//     client of a protocol without agreement would.
//   - [Pipelined] sends one way without waiting.
//   - [Exchange] runs a ping-pong between two servers, on one or two cores, and returns the latency and CPU time of
//     round trips. It hands off between goroutines where the real host does. Package netsim/profile derives costs from
//     the result.
//
// Package experiments/deploy measures protocols.
package floor

import (
	"bufio"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/system/proc"
	"github.com/edgebft/edgebft/internal/system/sockets"
)

// ServerName is the name under which a program is a server, if its main says so.
const ServerName = "edgebft-echo"

// A server has an address for each way to make a connection.
const (
	doorTCP = iota
	doorTLS
	doorDirect
	numDoors
)

// What the first bytes of a connection say.
const (
	modeEcho  = 1 // what is there is written back
	modeWoken = 2 // so it is, but by other goroutines than the one that reads
	modeSink  = 3 // what is there is counted; one byte goes back when all is
	modeCPU   = 4 // the CPU time of the process, in ns, goes back for each byte
	modeDrive = 5 // the server is a client of another one, as a line says, and tells how long it took

	header   = 13 // mode, bytes of a batch, batches
	readSize = 64 << 10
)

// Kind of connection.
type Kind int

// Kinds.
const (
	TCP Kind = iota
	TLS
	// Woken is TLS with one goroutine that reads, one that handles and one that writes, and with the system
	// calls of replicas (package internal/system/sockets).
	Woken
	// Direct is TLS with the system calls of replicas.
	Direct
)

func (k Kind) String() string {
	return [...]string{"tcp", "tls 1.3", "tls 1.3, goroutines", "tls 1.3, direct calls"}[k]
}

// Serve is the server. It prints its addresses and its key on a line, and returns when in
// ends.
func Serve(in io.Reader, out io.Writer) error {
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return err
	}
	sheet := x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, &sheet, &sheet, key.Public(), key)
	if err != nil {
		return err
	}
	var listeners [numDoors]net.Listener
	for i := range listeners {
		if listeners[i], err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			return err
		}
		defer listeners[i].Close()
	}
	config := &tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}, DynamicRecordSizingDisabled: true}
	go accept(listeners[doorTCP])
	go accept(tls.NewListener(listeners[doorTLS], config))
	go accept(tls.NewListener(directly{listeners[doorDirect]}, config))
	if _, err := fmt.Fprintf(out, "%s %s %s %s\n", listeners[0].Addr(), listeners[1].Addr(), listeners[2].Addr(), hex.EncodeToString(der)); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, in)
	return err
}

// directly is a listener whose connections cost what those of replicas do.
type directly struct{ net.Listener }

func (l directly) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return sockets.Direct(c), nil
}

func accept(l net.Listener) {
	for {
		c, err := l.Accept()
		if err != nil {
			return // the server ends
		}
		go func() {
			defer c.Close()
			_ = serve(c) // the client knows
		}()
	}
}

func serve(c net.Conn) error {
	var h [header]byte
	if _, err := io.ReadFull(c, h[:]); err != nil {
		return err
	}
	batch, count := int(binary.BigEndian.Uint32(h[1:])), int(binary.BigEndian.Uint64(h[5:]))
	if batch < 1 || batch > 1<<20 || count < 1 {
		return fmt.Errorf("%d batches of %d bytes", count, batch)
	}
	switch h[0] {
	case modeEcho:
		b := make([]byte, readSize)
		for {
			n, err := c.Read(b)
			if err != nil {
				return err
			}
			if _, err := c.Write(b[:n]); err != nil {
				return err
			}
		}
	case modeWoken:
		e := newEnd(c, count, batch)
		for range e.in {
			e.out <- struct{}{}
		}
		return e.close()
	case modeSink:
		b, left := make([]byte, readSize), batch*count
		for left > 0 {
			n, err := c.Read(b)
			if err != nil {
				return err
			}
			left -= n
		}
		_, err := c.Write(b[:1])
		return err
	case modeCPU:
		var b [8]byte
		for {
			if _, err := io.ReadFull(c, b[:1]); err != nil {
				return err
			}
			binary.BigEndian.PutUint64(b[:], uint64(proc.CPUTime()))
			if _, err := c.Write(b[:]); err != nil {
				return err
			}
		}
	case modeDrive:
		return drive(c, batch, count)
	}
	return fmt.Errorf("mode %d", h[0])
}

// end is one end of a connection as the real host has it: a goroutine that reads and one that
// writes, with queues to and from the one that handles what comes.
type end struct {
	in, out chan struct{} // one item is a batch
	over    sync.WaitGroup
	failed  [2]error
}

// newEnd reads count batches, and writes as many as are put into out until that is closed.
func newEnd(c net.Conn, count, batch int) *end {
	e := &end{in: make(chan struct{}, 1), out: make(chan struct{}, 1)}
	e.over.Go(func() {
		defer close(e.in)
		r, b := bufio.NewReaderSize(c, readSize), make([]byte, batch)
		for range count {
			if _, err := io.ReadFull(r, b); err != nil {
				e.failed[0] = errors.Join(err, c.Close()) // then the other end learns of it
				return
			}
			e.in <- struct{}{}
		}
	})
	e.over.Go(func() {
		b := make([]byte, batch)
		for range e.out {
			if e.failed[1] == nil {
				_, e.failed[1] = c.Write(b)
			}
		}
	})
	return e
}

func (e *end) close() error {
	close(e.out)
	e.over.Wait()
	return errors.Join(e.failed[:]...)
}

// Server is a running server.
type Server struct {
	cmd    *exec.Cmd
	stdin  io.Closer
	doors  [numDoors]string
	der    []byte
	config *tls.Config
}

// Anywhere lets a process run on all cores.
const Anywhere = -1

// Start starts a server: program is one whose main calls Serve when its name is ServerName.
// Unless core is Anywhere the server keeps to that core, on systems where that is possible,
// and has one thread, as replicas have that outnumber the cores.
func Start(program string, core int) (*Server, error) {
	cmd := exec.Command(program)
	cmd.Args[0] = ServerName
	cmd.Stderr = os.Stderr
	if core != Anywhere {
		cmd.Env = append(os.Environ(), "GOMAXPROCS=1")
	}
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := startOn(cmd, core); err != nil {
		return nil, err
	}
	s := &Server{cmd: cmd, stdin: stdin}
	line, err := bufio.NewReader(stdout).ReadString('\n')
	f := strings.Fields(line)
	var der []byte
	if err == nil && len(f) == numDoors+1 {
		der, err = hex.DecodeString(f[numDoors])
	}
	if err != nil || len(f) != numDoors+1 {
		return nil, errors.Join(fmt.Errorf("%s is not an echo server: it printed %q", program, line), err, s.Stop())
	}
	s.know([numDoors]string(f), der)
	return s, nil
}

// know sets what a server said of itself.
func (s *Server) know(doors [numDoors]string, der []byte) {
	s.doors, s.der = doors, der
	s.config = &tls.Config{
		MinVersion: tls.VersionTLS13, DynamicRecordSizingDisabled: true,
		// It is the key that counts, not who signed it.
		InsecureSkipVerify: true,
		VerifyConnection: func(cs tls.ConnectionState) error {
			if len(cs.PeerCertificates) != 1 || !slices.Equal(cs.PeerCertificates[0].Raw, der) {
				return errors.New("this is not the server that was started")
			}
			return nil
		},
	}
}

// Stop ends the server.
func (s *Server) Stop() error { return errors.Join(s.stdin.Close(), s.cmd.Wait()) }

// dial opens a connection in a mode.
func (s *Server) dial(k Kind, mode byte, batch, count int) (c net.Conn, err error) {
	switch k {
	case TCP:
		c, err = net.Dial("tcp", s.doors[doorTCP])
	case TLS:
		c, err = tls.Dial("tcp", s.doors[doorTLS], s.config)
	default:
		if c, err = net.Dial("tcp", s.doors[doorDirect]); err == nil {
			t := tls.Client(sockets.Direct(c), s.config)
			if err = t.Handshake(); err != nil {
				err = errors.Join(err, c.Close())
			}
			c = t
		}
	}
	if err != nil {
		return nil, err
	}
	h := [header]byte{mode}
	binary.BigEndian.PutUint32(h[1:], uint32(batch))
	binary.BigEndian.PutUint64(h[5:], uint64(count))
	_, err = c.Write(h[:])
	return c, err
}

// Echoes sends size bytes to each server and waits for all answers, rounds times, and returns
// how long each took, ascending. A tenth as many come before and are not counted.
func Echoes(servers []*Server, k Kind, size, rounds int) ([]time.Duration, error) {
	warm := rounds / 10
	mode := byte(modeEcho)
	if k == Woken {
		mode = modeWoken
	}
	var ends []*end
	for _, s := range servers {
		c, err := s.dial(k, mode, size, warm+rounds)
		if err != nil {
			return nil, err
		}
		defer c.Close()
		ends = append(ends, newEnd(c, warm+rounds, size))
	}
	took := make([]time.Duration, 0, rounds)
	for i := range warm + rounds {
		begun := time.Now()
		if err := trips(ends, 1); err != nil {
			return nil, err
		}
		if i >= warm {
			took = append(took, time.Since(begun))
		}
	}
	for _, e := range ends {
		if err := e.close(); err != nil {
			return nil, err
		}
	}
	slices.Sort(took)
	return took, nil
}

// Pipelined sends count messages of size bytes to a server without waiting, 16 of them in each
// write, and returns how long it took until all had been read.
func Pipelined(s *Server, k Kind, size, count int) (time.Duration, error) {
	const together = 16
	c, err := s.dial(k, modeSink, size*together, (count+together-1)/together)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	b := make([]byte, size*together)
	begun := time.Now()
	for range (count + together - 1) / together {
		if _, err := c.Write(b); err != nil {
			return 0, err
		}
	}
	_, err = io.ReadFull(c, b[:1])
	return time.Since(begun), err
}

// Exchange has a server send batch bytes to another one on each of so many connections and
// wait for all answers, n times. It returns how long that took, and the CPU time that both had.
func Exchange(from, to *Server, connections, batch, n int) (wall, cpu time.Duration, err error) {
	return exchange(from, to, connections, batch, n, 0)
}

// Rested returns the median time of n round trips of batch bytes, each after a pause in which both
// servers have nothing to do.
func Rested(from, to *Server, batch, n int, pause time.Duration) (time.Duration, error) {
	wall, _, err := exchange(from, to, 1, batch, n, pause)
	return wall / time.Duration(n), err
}

func exchange(from, to *Server, connections, batch, n int, pause time.Duration) (wall, cpu time.Duration, err error) {
	c, err := from.dial(TCP, modeDrive, batch, n)
	if err != nil {
		return 0, 0, err
	}
	defer c.Close()
	if _, err := fmt.Fprintf(c, "%d %d %s %s %s %x\n", connections, pause, to.doors[0], to.doors[1], to.doors[2], to.der); err != nil {
		return 0, 0, err
	}
	var b [16]byte
	if _, err := io.ReadFull(c, b[:]); err != nil {
		return 0, 0, fmt.Errorf("the echo server could not exchange messages with its peer: %w", err)
	}
	return time.Duration(binary.BigEndian.Uint64(b[:])), time.Duration(binary.BigEndian.Uint64(b[8:])), nil
}

// drive is the part of the server that begins.
func drive(c net.Conn, batch, n int) error {
	var connections int
	var pause time.Duration
	var doors [numDoors]string
	var der []byte
	if _, err := fmt.Fscanf(bufio.NewReader(c), "%d %d %s %s %s %x\n", &connections, &pause, &doors[0], &doors[1], &doors[2], &der); err != nil {
		return err
	}
	if connections < 1 || connections > 1<<10 {
		return fmt.Errorf("%d connections", connections)
	}
	to := new(Server)
	to.know(doors, der)
	clock, err := to.dial(TCP, modeCPU, 1, 1)
	if err != nil {
		return err
	}
	defer clock.Close()
	var ends []*end
	for range connections {
		k, err := to.dial(Woken, modeWoken, batch, n+1)
		if err != nil {
			return err
		}
		defer k.Close()
		ends = append(ends, newEnd(k, n+1, batch))
	}
	var b [16]byte
	cpu := func() (int64, error) {
		if _, err := clock.Write(b[:1]); err != nil {
			return 0, err
		}
		_, err := io.ReadFull(clock, b[:8])
		return int64(proc.CPUTime()) + int64(binary.BigEndian.Uint64(b[:])), err
	}
	if err := trips(ends, 1); err != nil { // all is set up then
		return err
	}
	from, err := cpu()
	if err != nil {
		return err
	}
	begun := time.Now()
	var wall time.Duration
	if pause == 0 {
		err = trips(ends, n)
		wall = time.Since(begun)
	} else {
		wall, err = restedTrips(ends, n, pause)
	}
	if err != nil {
		return err
	}
	until, err := cpu()
	for _, e := range ends {
		err = errors.Join(err, e.close())
	}
	if err != nil {
		return err
	}
	binary.BigEndian.PutUint64(b[:], uint64(wall))
	binary.BigEndian.PutUint64(b[8:], uint64(until-from))
	_, err = c.Write(b[:])
	return err
}

// restedTrips makes n round trips after pauses and returns what they would take if all took as long as the median.
func restedTrips(ends []*end, n int, pause time.Duration) (time.Duration, error) {
	took := make([]time.Duration, 0, n)
	for range n {
		rest(pause)
		begun := time.Now()
		if err := trips(ends, 1); err != nil {
			return 0, err
		}
		took = append(took, time.Since(begun))
	}
	slices.Sort(took)
	return took[n/2] * time.Duration(n), nil
}

// trips makes n round trips with all ends.
func trips(ends []*end, n int) error {
	for range n {
		for _, e := range ends {
			e.out <- struct{}{}
		}
		for _, e := range ends {
			if _, ok := <-e.in; !ok {
				return errors.Join(errors.New("a server ended"), e.close())
			}
		}
	}
	return nil
}
