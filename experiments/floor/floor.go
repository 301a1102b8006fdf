// SPDX-License-Identifier: Apache-2.0

// Package floor measures processes that only echo messages. The measurements give a lower bound on the latency of every
// protocol on the same machine, and the cost of a message between two processes.
//
// A server is this program under another name (see [ServerName]), started by [Start]: it
// answers on loopback, over TCP or TLS 1.3, until its standard input ends.
//
//   - [Echoes] has one client send a message to n servers and wait for all answers, as a
//     client of a protocol without agreement would.
//   - [Pipelined] sends one way without waiting.
//   - [Exchange] runs a ping-pong between two servers, on one or two cores, and returns the latency and CPU time of
//     round trips. It passes messages between goroutines at the same points as a replica's process does. Package
//     netsim/profile derives costs from the result.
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

	"github.com/edgebft/edgebft/internal/base/proc"
	"github.com/edgebft/edgebft/internal/base/sockets"
)

// ServerName is the program name (argv[0]) under which main must call Serve.
const ServerName = "edgebft-echo"

// A server has one listener per transport.
const (
	listenerTCP = iota
	listenerTLS
	listenerDirect
	numListeners
)

// Modes, selected by the header at the start of a connection.
const (
	modeEcho          = 1 // echo all received bytes
	modeHandoff       = 2 // echo, with separate goroutines for reading, handling and writing
	modeSink          = 3 // discard the input, and reply with one byte once all has arrived
	modeCPU           = 4 // reply to each byte with the process's CPU time in ns
	modeDriveExchange = 5 // act as a client of the server named in the next line, and reply with the timings

	headerSize = 13 // mode (1 byte), batch size (4), number of batches (8)
	readSize   = 64 << 10
)

// Kind of connection.
type Kind int

// Kinds.
const (
	TCP Kind = iota
	TLS
	// Woken is like Direct, but reads, handles and writes in three separate goroutines.
	Woken
	// Direct is TLS with the same system calls that replicas use (package internal/base/sockets).
	Direct
)

func (k Kind) String() string {
	return [...]string{"tcp", "tls 1.3", "tls 1.3, goroutines", "tls 1.3, direct calls"}[k]
}

// Serve runs an echo server. It prints its addresses and its certificate on one line, and returns when in reaches EOF.
func Serve(in io.Reader, out io.Writer) error {
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return err
	}
	template := x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, &template, &template, key.Public(), key)
	if err != nil {
		return err
	}
	var listeners [numListeners]net.Listener
	for i := range listeners {
		if listeners[i], err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			return err
		}
		defer listeners[i].Close()
	}
	config := &tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}, DynamicRecordSizingDisabled: true}
	go acceptLoop(listeners[listenerTCP])
	go acceptLoop(tls.NewListener(listeners[listenerTLS], config))
	go acceptLoop(tls.NewListener(directListener{listeners[listenerDirect]}, config))
	if _, err := fmt.Fprintf(out, "%s %s %s %s\n", listeners[0].Addr(), listeners[1].Addr(), listeners[2].Addr(), hex.EncodeToString(der)); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, in)
	return err
}

// directListener accepts connections that use the same system calls as replicas, and so have the same cost.
type directListener struct{ net.Listener }

func (l directListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return sockets.Direct(c), nil
}

func acceptLoop(l net.Listener) {
	for {
		c, err := l.Accept()
		if err != nil {
			return // the server is shutting down
		}
		go func() {
			defer c.Close()
			_ = serveConn(c) // the client detects a failure from the closed connection
		}()
	}
}

func serveConn(c net.Conn) error {
	var h [headerSize]byte
	if _, err := io.ReadFull(c, h[:]); err != nil {
		return err
	}
	batch, count := int(binary.BigEndian.Uint32(h[1:])), int(binary.BigEndian.Uint64(h[5:]))
	if batch < 1 || batch > 1<<20 || count < 1 {
		return fmt.Errorf("invalid header: %d batches of %d bytes", count, batch)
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
	case modeHandoff:
		e := newEndpoint(c, count, batch)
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
	case modeDriveExchange:
		return driveExchange(c, batch, count)
	}
	return fmt.Errorf("unknown mode %d", h[0])
}

// endpoint is one end of a connection, structured as in a replica's process: a reader and a writer goroutine, with
// queues to and from the handler goroutine.
type endpoint struct {
	in, out chan struct{} // one item is a batch
	wg      sync.WaitGroup
	errs    [2]error
}

// newEndpoint starts an endpoint that reads the given number of batches. The endpoint also writes one batch for each
// item on its channel "out", until that channel is closed.
func newEndpoint(c net.Conn, count, batch int) *endpoint {
	e := &endpoint{in: make(chan struct{}, 1), out: make(chan struct{}, 1)}
	e.wg.Go(func() {
		defer close(e.in)
		r, b := bufio.NewReaderSize(c, readSize), make([]byte, batch)
		for range count {
			if _, err := io.ReadFull(r, b); err != nil {
				e.errs[0] = errors.Join(err, c.Close()) // closing notifies the peer
				return
			}
			e.in <- struct{}{}
		}
	})
	e.wg.Go(func() {
		b := make([]byte, batch)
		for range e.out {
			if e.errs[1] == nil {
				_, e.errs[1] = c.Write(b)
			}
		}
	})
	return e
}

func (e *endpoint) close() error {
	close(e.out)
	e.wg.Wait()
	return errors.Join(e.errs[:]...)
}

// Server is a running server.
type Server struct {
	cmd       *exec.Cmd
	stdin     io.Closer
	addrs     [numListeners]string
	certDER   []byte
	tlsConfig *tls.Config
}

// Anywhere lets a process run on all cores.
const Anywhere = -1

// Start starts the given program as a server. The program's main function must call Serve when the program is invoked
// as ServerName. Unless core is Anywhere, the server is pinned to that core where the system allows it, and runs with
// GOMAXPROCS=1, as replicas do when they outnumber the cores.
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
	if err := startOnCore(cmd, core); err != nil {
		return nil, err
	}
	s := &Server{cmd: cmd, stdin: stdin}
	line, err := bufio.NewReader(stdout).ReadString('\n')
	f := strings.Fields(line)
	var der []byte
	if err == nil && len(f) == numListeners+1 {
		der, err = hex.DecodeString(f[numListeners])
	}
	if err != nil || len(f) != numListeners+1 {
		return nil, errors.Join(fmt.Errorf("%s is not an echo server: it printed %q", program, line), err, s.Stop())
	}
	s.setIdentity([numListeners]string(f), der)
	return s, nil
}

// setIdentity stores the addresses and the certificate that a server has printed.
func (s *Server) setIdentity(addrs [numListeners]string, der []byte) {
	s.addrs, s.certDER = addrs, der
	s.tlsConfig = &tls.Config{
		MinVersion: tls.VersionTLS13, DynamicRecordSizingDisabled: true,
		// The certificate is pinned below, so its issuer does not matter.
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

// dial connects to the server and selects one of its modes, such as modeEcho.
func (s *Server) dial(k Kind, mode byte, batch, count int) (c net.Conn, err error) {
	switch k {
	case TCP:
		c, err = net.Dial("tcp", s.addrs[listenerTCP])
	case TLS:
		c, err = tls.Dial("tcp", s.addrs[listenerTLS], s.tlsConfig)
	default:
		if c, err = net.Dial("tcp", s.addrs[listenerDirect]); err == nil {
			t := tls.Client(sockets.Direct(c), s.tlsConfig)
			if err = t.Handshake(); err != nil {
				err = errors.Join(err, c.Close())
			}
			c = t
		}
	}
	if err != nil {
		return nil, err
	}
	h := [headerSize]byte{mode}
	binary.BigEndian.PutUint32(h[1:], uint32(batch))
	binary.BigEndian.PutUint64(h[5:], uint64(count))
	_, err = c.Write(h[:])
	return c, err
}

// Echoes runs the given number of rounds. In each round, it sends a message of the given size in bytes to each server,
// and waits for all replies. It returns the durations of the rounds in ascending order. A warm-up of rounds/10 further
// rounds is not counted.
func Echoes(servers []*Server, k Kind, size, rounds int) ([]time.Duration, error) {
	warm := rounds / 10
	mode := byte(modeEcho)
	if k == Woken {
		mode = modeHandoff
	}
	var ends []*endpoint
	for _, s := range servers {
		c, err := s.dial(k, mode, size, warm+rounds)
		if err != nil {
			return nil, err
		}
		defer c.Close()
		ends = append(ends, newEndpoint(c, warm+rounds, size))
	}
	took := make([]time.Duration, 0, rounds)
	for i := range warm + rounds {
		begun := time.Now()
		if err := runRoundTrips(ends, 1); err != nil {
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

// Pipelined sends the given number of messages to a server without waiting for replies, 16 messages per write. Each
// message has "size" bytes. Pipelined returns how long it took until the server had read all messages.
func Pipelined(s *Server, k Kind, size, count int) (time.Duration, error) {
	const perWrite = 16
	c, err := s.dial(k, modeSink, size*perWrite, (count+perWrite-1)/perWrite)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	b := make([]byte, size*perWrite)
	begun := time.Now()
	for range (count + perWrite - 1) / perWrite {
		if _, err := c.Write(b); err != nil {
			return 0, err
		}
	}
	_, err = io.ReadFull(c, b[:1])
	return time.Since(begun), err
}

// Exchange runs n round trips between two servers. In each round trip, the first server sends one batch on every
// connection and waits for all replies. "batch" is the size of a batch in bytes. Exchange returns the elapsed time and
// the CPU time of both servers.
func Exchange(from, to *Server, connections, batch, n int) (wall, cpu time.Duration, err error) {
	return exchange(from, to, connections, batch, n, 0)
}

// Rested returns the median time of n round trips. "batch" is the size of each message in bytes. Before each round
// trip, both servers are idle for the given pause.
func Rested(from, to *Server, batch, n int, pause time.Duration) (time.Duration, error) {
	wall, _, err := exchange(from, to, 1, batch, n, pause)
	return wall / time.Duration(n), err
}

func exchange(from, to *Server, connections, batch, n int, pause time.Duration) (wall, cpu time.Duration, err error) {
	c, err := from.dial(TCP, modeDriveExchange, batch, n)
	if err != nil {
		return 0, 0, err
	}
	defer c.Close()
	if _, err := fmt.Fprintf(c, "%d %d %s %s %s %x\n", connections, pause, to.addrs[0], to.addrs[1], to.addrs[2], to.certDER); err != nil {
		return 0, 0, err
	}
	var b [16]byte
	if _, err := io.ReadFull(c, b[:]); err != nil {
		return 0, 0, fmt.Errorf("the echo server could not exchange messages with its peer: %w", err)
	}
	return time.Duration(binary.BigEndian.Uint64(b[:])), time.Duration(binary.BigEndian.Uint64(b[8:])), nil
}

// driveExchange implements modeDriveExchange, the client side of an exchange between two servers.
func driveExchange(c net.Conn, batch, n int) error {
	var connections int
	var pause time.Duration
	var addrs [numListeners]string
	var der []byte
	if _, err := fmt.Fscanf(bufio.NewReader(c), "%d %d %s %s %s %x\n", &connections, &pause, &addrs[0], &addrs[1], &addrs[2], &der); err != nil {
		return err
	}
	if connections < 1 || connections > 1<<10 {
		return fmt.Errorf("invalid number of connections: %d", connections)
	}
	to := new(Server)
	to.setIdentity(addrs, der)
	clock, err := to.dial(TCP, modeCPU, 1, 1)
	if err != nil {
		return err
	}
	defer clock.Close()
	var ends []*endpoint
	for range connections {
		k, err := to.dial(Woken, modeHandoff, batch, n+1)
		if err != nil {
			return err
		}
		defer k.Close()
		ends = append(ends, newEndpoint(k, n+1, batch))
	}
	var b [16]byte
	cpu := func() (int64, error) {
		if _, err := clock.Write(b[:1]); err != nil {
			return 0, err
		}
		_, err := io.ReadFull(clock, b[:8])
		return int64(proc.CPUTime()) + int64(binary.BigEndian.Uint64(b[:])), err
	}
	if err := runRoundTrips(ends, 1); err != nil { // a first round trip completes the connection setup
		return err
	}
	from, err := cpu()
	if err != nil {
		return err
	}
	begun := time.Now()
	var wall time.Duration
	if pause == 0 {
		err = runRoundTrips(ends, n)
		wall = time.Since(begun)
	} else {
		wall, err = timeIdleRoundTrips(ends, n, pause)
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

// timeIdleRoundTrips makes n round trips, each after a pause, and returns n times their median duration.
func timeIdleRoundTrips(ends []*endpoint, n int, pause time.Duration) (time.Duration, error) {
	took := make([]time.Duration, 0, n)
	for range n {
		preciseSleep(pause)
		begun := time.Now()
		if err := runRoundTrips(ends, 1); err != nil {
			return 0, err
		}
		took = append(took, time.Since(begun))
	}
	slices.Sort(took)
	return took[n/2] * time.Duration(n), nil
}

// runRoundTrips makes n round trips on all endpoints in parallel.
func runRoundTrips(ends []*endpoint, n int) error {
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
