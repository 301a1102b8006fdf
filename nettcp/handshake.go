// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"net"
	"time"

	"github.com/edgebft/edgebft/internal/system/sockets"
	"github.com/edgebft/edgebft/protocols"
)

// Versions is a range of wire protocol versions. A version defines the frames, the message types and their meaning.
// Each release supports a range, and two processes use the newest version that both support. A message type never
// changes; adding one requires a new version.
type Versions struct{ Oldest, Newest uint16 }

// Speaks is the range of versions that this release supports.
var Speaks = Versions{1, 3}

// maxVersions bounds a range.
const maxVersions = 16

func (v Versions) String() string {
	if v.Oldest == v.Newest {
		return fmt.Sprintf("version %d", v.Oldest)
	}
	return fmt.Sprintf("versions %d to %d", v.Oldest, v.Newest)
}

// common returns the newest version of both, 0 if there is none.
func (v Versions) common(w Versions) uint16 {
	if n := min(v.Newest, w.Newest); n >= max(v.Oldest, w.Oldest) {
		return n
	}
	return 0
}

// Greetings. After TLS the side that dials says hello, and gets an answer: magic, size u16, then as
// many bytes. What a later release adds stands at the end, and is passed over by this one.
const (
	helloMagic = "EBF3"
	// formerMagic began the greeting of releases before there were versions: helloMagic's place,
	// and then formerSize bytes in all. They expect an answer of a status byte and a short text.
	formerMagic = "EBF2"
	formerSize  = 45
	maxHello    = 4096
)

// hello is what both sides say of themselves.
type hello struct {
	versions Versions
	// epoch is the number of the epoch of members, and member the number of the speaker, which it keeps
	// for ever. So far there is one epoch, in which that is the first node of the process.
	epoch, member uint64
	cluster       uint64
	genesis       protocols.Digest
	class         byte
	first         protocols.NodeID
	count         uint32
	life          int64
	nonce         uint64
	// remembers is what the speaker remembers of the log of the other side.
	remembers mark
	// schemas are hashes of the message types, one for each version.
	schemas []uint64
	// refusal is why the answer is no, "" if it is yes.
	refusal string
	// knowsLast says that the speaker understands the last word (wordLast), follows that the connection takes the place of an open one.
	// knowsBundles says that it understands bundles (wordBundle).
	knowsLast, follows, knowsBundles bool
}

// Bits of the byte after the refusal; a release that does not send it has none.
const (
	flagLast = 1 << iota
	flagFollows
	flagBundles
)

func (x *hello) append(dst []byte) []byte {
	b := binary.BigEndian.AppendUint16(nil, x.versions.Oldest)
	b = binary.BigEndian.AppendUint16(b, x.versions.Newest)
	b = binary.BigEndian.AppendUint64(b, x.epoch)
	b = binary.BigEndian.AppendUint64(b, x.member)
	b = binary.BigEndian.AppendUint64(b, x.cluster)
	b = append(b, x.genesis[:]...)
	b = append(b, x.class)
	b = binary.BigEndian.AppendUint32(b, uint32(x.first))
	b = binary.BigEndian.AppendUint32(b, x.count)
	b = binary.BigEndian.AppendUint64(b, uint64(x.life))
	b = binary.BigEndian.AppendUint64(b, x.nonce)
	b = x.remembers.append(b)
	b = append(b, byte(len(x.schemas)))
	for _, s := range x.schemas {
		b = binary.BigEndian.AppendUint64(b, s)
	}
	refusal := x.refusal[:min(len(x.refusal), 1024)]
	b = binary.BigEndian.AppendUint16(b, uint16(len(refusal)))
	b = append(b, refusal...)
	flags := byte(0)
	if x.knowsLast {
		flags |= flagLast
	}
	if x.follows {
		flags |= flagFollows
	}
	if x.knowsBundles {
		flags |= flagBundles
	}
	b = append(b, flags)
	dst = append(dst, helloMagic...)
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(b)))
	return append(dst, b...)
}

// fixedHello is the size of a hello up to the number of schemas, without magic and size.
const fixedHello = 2 + 2 + 8 + 8 + 8 + protocols.DigestSize + 1 + 4 + 4 + 8 + 8 + markSize + 1

var errHello = errors.New("truncated handshake")

func parseHello(b []byte) (x hello, err error) {
	if len(b) < fixedHello {
		return x, errHello
	}
	u16, u32, u64 := binary.BigEndian.Uint16, binary.BigEndian.Uint32, binary.BigEndian.Uint64
	x.versions = Versions{u16(b), u16(b[2:])}
	x.epoch, x.member, x.cluster = u64(b[4:]), u64(b[12:]), u64(b[20:])
	b = b[28:]
	x.genesis = protocols.Digest(b)
	b = b[protocols.DigestSize:]
	x.class, x.first, x.count = b[0], protocols.NodeID(u32(b[1:])), u32(b[5:])
	x.life, x.nonce = int64(u64(b[9:])), u64(b[17:])
	b = b[25:]
	x.remembers = parseMark(b)
	n := int(b[markSize])
	b = b[markSize+1:]
	if x.versions.Oldest > x.versions.Newest || n != int(x.versions.Newest)-int(x.versions.Oldest)+1 || n > maxVersions || len(b) < 8*n+2 {
		return x, errHello
	}
	for ; n > 0; n-- {
		x.schemas = append(x.schemas, u64(b))
		b = b[8:]
	}
	if n = int(u16(b)); len(b) < 2+n {
		return x, errHello
	}
	x.refusal = string(b[2 : 2+n])
	if b = b[2+n:]; len(b) > 0 {
		x.knowsLast, x.follows, x.knowsBundles = b[0]&flagLast != 0, b[0]&flagFollows != 0, b[0]&flagBundles != 0
	}
	return x, nil
}

// schemaOf is a hash of all message types of a version, which both ends of a connection must share. The encoding
// of an empty message says how many fields it has, and of what kind.
func schemaOf(t *protocols.MessageTable, version uint16) uint64 {
	f := fnv.New64a()
	for _, mt := range t.Types() {
		if mt.Record || mt.Since > version {
			continue
		}
		empty, err := mt.New().MarshalMsg(nil)
		fmt.Fprintf(f, "%04x %s %d %d %x %v\n", uint16(mt.Tag), mt.Name, mt.Class, mt.Seal, empty, err)
	}
	return f.Sum64()
}

// hello returns what this process says to a member.
func (h *Host) hello(to *peer, class byte) hello {
	x := hello{
		versions: h.speaks, member: uint64(h.self.First), cluster: h.cfg.Directory.Cluster, class: class,
		first: h.self.First, count: uint32(h.self.Count), life: h.born.UnixNano(), nonce: h.nonce, schemas: h.schemas,
		knowsLast: !h.cfg.former, knowsBundles: !h.cfg.former,
	}
	if st := h.cfg.Storage; st != nil {
		x.genesis = st.Genesis
	}
	if to != nil {
		x.remembers = h.marks.of(to.member.First)
	}
	return x
}

// check says why a hello of a proven member is refused, or "".
func (h *Host) check(x *hello, m *Member) string {
	if x.cluster != h.cfg.Directory.Cluster {
		return fmt.Sprintf("it belongs to cluster %d, this is cluster %d", x.cluster, h.cfg.Directory.Cluster)
	}
	version := h.speaks.common(x.versions)
	switch {
	case version == 0:
		return fmt.Sprintf("it supports %v, this process supports %v: upgrade to an intermediate release first", x.versions, h.speaks)
	case x.first != m.First || int64(x.count) != int64(m.Count):
		return fmt.Sprintf("it claims to be node %d and %d more, but its key belongs to %s", x.first, int64(x.count)-1, m)
	case x.schemas[version-x.versions.Oldest] != h.schemas[version-h.speaks.Oldest]:
		return "its message types or its signature verification rule differ: it runs another protocol or has a different cluster file"
	}
	if own := h.hello(nil, 0).genesis; x.genesis != own && x.genesis != (protocols.Digest{}) && own != (protocols.Digest{}) {
		return fmt.Sprintf("its ledger has genesis %s, this process has %s: their scenarios or genesis files differ", hex.EncodeToString(x.genesis[:8]), hex.EncodeToString(own[:8]))
	}
	if m.First == h.self.First {
		return "it has the same identity as this process"
	}
	return ""
}

// checkClass says why a connection for a class is refused, or "".
func (h *Host) checkClass(class byte, m *Member) string {
	switch {
	case class == classStream:
		if h.nativeStreams() == nil || !m.First.IsReplica() {
			return "it requests a stream, which only replicas of native protocols may do"
		}
	case protocols.Class(class) >= protocols.NumClasses || !h.carries(m, protocols.Class(class)):
		return fmt.Sprintf("it requests traffic class %d, which this protocol does not use", class)
	}
	return ""
}

// upgradeAdvice says how to upgrade between releases that cannot speak to each other.
const upgradeAdvice = "stop all replicas and clients of the cluster, then start them on the same release"

// readHello reads what the other side says. former says that it is of a release without versions,
// which waits for an answer in its own form.
func readHello(r io.Reader) (x hello, former bool, err error) {
	var head [6]byte
	if _, err := io.ReadFull(r, head[:4]); err != nil {
		return x, false, err
	}
	switch string(head[:4]) {
	case helloMagic:
	case formerMagic:
		if _, err := io.CopyN(io.Discard, r, formerSize-4); err != nil {
			return x, false, err
		}
		return x, true, nil
	default:
		return x, false, fmt.Errorf("unknown wire protocol: the handshake begins with %q", head[:4])
	}
	if _, err := io.ReadFull(r, head[4:]); err != nil {
		return x, false, err
	}
	n := binary.BigEndian.Uint16(head[4:])
	if n > maxHello {
		return x, false, fmt.Errorf("its handshake has %d bytes; at most %d are allowed", n, maxHello)
	}
	b := make([]byte, n)
	if _, err := io.ReadFull(r, b); err != nil {
		return x, false, err
	}
	x, err = parseHello(b)
	return x, false, err
}

var errRefused = errors.New("refuses this process")

// greet proves the identity of this process to a peer, and asks for a traffic class or a stream. follows says that the connection
// takes the place of an open one. It returns what the peer answered.
func (h *Host) greet(ctx context.Context, raw net.Conn, p *peer, class byte, follows bool) (net.Conn, *hello, error) {
	var proven *Member
	t := tls.Client(sockets.Direct(raw), h.tlsConfig(func(m *Member) { proven = m }))
	fail := func(err error) (net.Conn, *hello, error) {
		return nil, nil, errors.Join(err, raw.Close())
	}
	if err := t.HandshakeContext(ctx); err != nil {
		return fail(err)
	}
	if proven.First != p.member.First || h.isGuest(proven) {
		p.standing.CompareAndSwap(hasLeft, forgotten) // its successor has its address
		return fail(fmt.Errorf("%s answers at the address of %s", proven, p.member))
	}
	deadline, _ := ctx.Deadline()
	if err := t.SetDeadline(deadline); err != nil {
		return fail(err)
	}
	own := h.hello(p, class)
	own.follows = follows
	if _, err := t.Write(own.append(nil)); err != nil {
		return fail(err)
	}
	x, former, err := readHello(t)
	switch {
	case errors.Is(err, io.EOF) || former:
		return fail(fmt.Errorf("%s closed the connection during the handshake: it is shutting down, or it runs a release without version negotiation; in that case, %s", p.member, upgradeAdvice))
	case err != nil:
		return fail(err)
	case x.refusal != "":
		return fail(fmt.Errorf("%s %w: %s", p.member, errRefused, x.refusal))
	}
	if why := h.check(&x, p.member); why != "" {
		return fail(fmt.Errorf("this process refuses %s: %s", p.member, why))
	}
	if err := t.SetDeadline(time.Time{}); err != nil {
		return fail(err)
	}
	if err := h.hear(p.member, x.remembers); err != nil {
		return fail(err)
	}
	return t, &x, nil
}

// letIn takes the greeting of a connection. It returns why the connection is refused, or "". It returns no
// connection after an exchange of epochs.
func (h *Host) letIn(raw net.Conn) (*conn, *peer, string) {
	ctx, cancel := context.WithTimeout(h.ctx, h.limits.Handshake)
	defer cancel()
	var m *Member
	cfg := h.tlsConfig(func(x *Member) { m = x })
	if h.cfg.Epochs != nil {
		cfg.NextProtos = []string{epochsProtocol}
	}
	t := tls.Server(sockets.Direct(raw), cfg)
	if err := t.HandshakeContext(ctx); err != nil {
		return nil, nil, err.Error()
	}
	if t.ConnectionState().NegotiatedProtocol == epochsProtocol {
		h.acceptEpochs(t)
		return nil, nil, ""
	}
	deadline, _ := ctx.Deadline()
	if err := t.SetDeadline(deadline); err != nil {
		return nil, nil, err.Error()
	}
	x, former, err := readHello(t)
	if err != nil {
		return nil, nil, fmt.Sprintf("%s sent an invalid handshake: %v", m, err)
	}
	if former {
		why := "this replica runs a later release: " + upgradeAdvice
		_, _ = t.Write(append([]byte{1, byte(len(why))}, why...)) // it is refused in any case
		return nil, nil, fmt.Sprintf("%s runs a release without version negotiation: %s", m, upgradeAdvice)
	}
	why := h.check(&x, m)
	if why == "" {
		why = h.checkClass(x.class, m)
	}
	var p *peer
	if why == "" {
		p, why = h.enter(m, &x)
	}
	answer := h.hello(p, x.class)
	answer.refusal = why
	if _, err := t.Write(answer.append(nil)); err != nil && why == "" {
		why = err.Error()
		h.leave(p, nil)
	}
	if why != "" {
		return nil, nil, why
	}
	if err := errors.Join(t.SetDeadline(time.Time{}), h.hear(m, x.remembers)); err != nil {
		h.leave(p, nil)
		return nil, nil, err.Error()
	}
	if x.class == classStream {
		return &conn{net: t, class: classStream}, p, ""
	}
	c, err := h.newConn(t, p, protocols.Class(x.class))
	if err != nil {
		h.leave(p, nil)
		return nil, nil, err.Error()
	}
	c.nonce, c.accepted, c.knowsLast, c.follows, c.knowsBundles = x.nonce, true, x.knowsLast, x.follows, x.knowsBundles
	c.version = h.speaks.common(x.versions)
	return c, p, ""
}
