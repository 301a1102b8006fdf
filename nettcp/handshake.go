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

	"github.com/edgebft/edgebft/internal/base/sockets"
	"github.com/edgebft/edgebft/protocols"
)

// Versions is a range of wire protocol versions. A version defines the frames, the message types and their meaning.
// Each release supports a range, and two processes use the newest version that both support. A message type never
// changes; adding one requires a new version.
type Versions struct{ Oldest, Newest uint16 }

// Speaks is the range of versions that this release supports.
var Speaks = Versions{1, 4}

// maxVersions is the maximum number of versions in a range.
const maxVersions = 16

func (v Versions) String() string {
	if v.Oldest == v.Newest {
		return fmt.Sprintf("version %d", v.Oldest)
	}
	return fmt.Sprintf("versions %d to %d", v.Oldest, v.Newest)
}

// newestCommonVersion returns the newest version in both ranges, or 0 if they do not overlap.
func (v Versions) newestCommonVersion(w Versions) uint16 {
	if n := min(v.Newest, w.Newest); n >= max(v.Oldest, w.Oldest) {
		return n
	}
	return 0
}

// After the TLS handshake, the dialling side sends a hello and receives one in reply. A hello consists of the magic,
// the body size (u16) and the body. Later releases may append fields to the body, which this release ignores.
const (
	helloMagic = "EBF3"
	// legacyMagic replaces helloMagic in releases without version negotiation. Those releases send a hello of
	// legacyHelloSize bytes in total, and expect a status byte and a short text in reply.
	legacyMagic     = "EBF2"
	legacyHelloSize = 45
	maxHelloSize    = 4096
)

// hello is the handshake message in which each side describes itself.
type hello struct {
	versions Versions
	// epoch is the membership epoch, and memberNumber is the sender's permanent number. Currently the epoch is always 0,
	// and memberNumber is the id of the process's first node.
	epoch, memberNumber uint64
	clusterID           uint64
	genesis             protocols.Digest
	class               byte
	firstNode           protocols.NodeID
	nodeCount           uint32
	startUnixNano       int64
	nonce               uint64
	// receiverWatermark is the latest position of the receiver's log that the sender has stored.
	receiverWatermark watermark
	// schemaHashes holds a hash of the message types for each supported version.
	schemaHashes []uint64
	// refusal is the reason for refusing the connection, or "" if it is accepted.
	refusal string
	// supportsFinalFrame and supportsBundles are true if the sender understands controlFinal and controlBundle,
	// respectively. isReplacement is true if this connection replaces a connection that is still open.
	supportsFinalFrame, isReplacement, supportsBundles bool
	// receiverIncarnation is the highest incarnation among the executed requests of the receiver's clients. It follows
	// the flag byte, and is omitted if it is 0.
	receiverIncarnation uint32
}

// Bits of the flag byte in a hello. Older releases omit that byte, which means that all flags are false.
const (
	flagSupportsFinalFrame = 1 << iota
	flagIsReplacement
	flagSupportsBundles
)

func (x *hello) append(dst []byte) []byte {
	b := binary.BigEndian.AppendUint16(nil, x.versions.Oldest)
	b = binary.BigEndian.AppendUint16(b, x.versions.Newest)
	b = binary.BigEndian.AppendUint64(b, x.epoch)
	b = binary.BigEndian.AppendUint64(b, x.memberNumber)
	b = binary.BigEndian.AppendUint64(b, x.clusterID)
	b = append(b, x.genesis[:]...)
	b = append(b, x.class)
	b = binary.BigEndian.AppendUint32(b, uint32(x.firstNode))
	b = binary.BigEndian.AppendUint32(b, x.nodeCount)
	b = binary.BigEndian.AppendUint64(b, uint64(x.startUnixNano))
	b = binary.BigEndian.AppendUint64(b, x.nonce)
	b = x.receiverWatermark.append(b)
	b = append(b, byte(len(x.schemaHashes)))
	for _, s := range x.schemaHashes {
		b = binary.BigEndian.AppendUint64(b, s)
	}
	refusal := x.refusal[:min(len(x.refusal), 1024)]
	b = binary.BigEndian.AppendUint16(b, uint16(len(refusal)))
	b = append(b, refusal...)
	flags := byte(0)
	if x.supportsFinalFrame {
		flags |= flagSupportsFinalFrame
	}
	if x.isReplacement {
		flags |= flagIsReplacement
	}
	if x.supportsBundles {
		flags |= flagSupportsBundles
	}
	b = append(b, flags)
	if x.receiverIncarnation != 0 {
		b = binary.BigEndian.AppendUint32(b, x.receiverIncarnation)
	}
	dst = append(dst, helloMagic...)
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(b)))
	return append(dst, b...)
}

// helloFixedSize is the size in bytes of the fixed fields of a hello's body, up to and including the field that holds
// the number of schema hashes.
const helloFixedSize = 2 + 2 + 8 + 8 + 8 + protocols.DigestSize + 1 + 4 + 4 + 8 + 8 + watermarkSize + 1

var errTruncatedHello = errors.New("truncated handshake")

func parseHello(b []byte) (x hello, err error) {
	if len(b) < helloFixedSize {
		return x, errTruncatedHello
	}
	u16, u32, u64 := binary.BigEndian.Uint16, binary.BigEndian.Uint32, binary.BigEndian.Uint64
	x.versions = Versions{u16(b), u16(b[2:])}
	x.epoch, x.memberNumber, x.clusterID = u64(b[4:]), u64(b[12:]), u64(b[20:])
	b = b[28:]
	x.genesis = protocols.Digest(b)
	b = b[protocols.DigestSize:]
	x.class, x.firstNode, x.nodeCount = b[0], protocols.NodeID(u32(b[1:])), u32(b[5:])
	x.startUnixNano, x.nonce = int64(u64(b[9:])), u64(b[17:])
	b = b[25:]
	x.receiverWatermark = parseWatermark(b)
	n := int(b[watermarkSize])
	b = b[watermarkSize+1:]
	if x.versions.Oldest > x.versions.Newest || n != int(x.versions.Newest)-int(x.versions.Oldest)+1 || n > maxVersions || len(b) < 8*n+2 {
		return x, errTruncatedHello
	}
	for ; n > 0; n-- {
		x.schemaHashes = append(x.schemaHashes, u64(b))
		b = b[8:]
	}
	if n = int(u16(b)); len(b) < 2+n {
		return x, errTruncatedHello
	}
	x.refusal = string(b[2 : 2+n])
	if b = b[2+n:]; len(b) > 0 {
		x.supportsFinalFrame, x.isReplacement, x.supportsBundles = b[0]&flagSupportsFinalFrame != 0, b[0]&flagIsReplacement != 0, b[0]&flagSupportsBundles != 0
	}
	if len(b) >= 1+4 {
		x.receiverIncarnation = u32(b[1:])
	}
	return x, nil
}

// schemaHash returns a hash of all message types of a version, which must match at both ends of a connection. For each
// type, it hashes the encoding of an empty message, which captures the number and types of the fields.
func schemaHash(t *protocols.MessageTable, version uint16) uint64 {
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

// helloFor returns this process's hello for a peer.
func (h *Host) helloFor(to *peer, class byte) hello {
	x := hello{
		versions: h.versions, memberNumber: uint64(h.self.First), clusterID: h.cfg.Directory.Cluster, class: class,
		firstNode: h.self.First, nodeCount: uint32(h.self.Count), startUnixNano: h.createdAt.UnixNano(), nonce: h.nonce, schemaHashes: h.schemaHashes,
		supportsFinalFrame: !h.cfg.legacyHello, supportsBundles: !h.cfg.legacyHello,
	}
	if st := h.cfg.Storage; st != nil {
		x.genesis = st.Genesis
	}
	if to != nil {
		x.receiverWatermark = h.watermarks.watermarkOf(to.member.First)
	}
	return x
}

// checkHello returns the reason for refusing an authenticated member's hello, or "" if the hello is acceptable.
func (h *Host) checkHello(x *hello, m *Member) string {
	if x.clusterID != h.cfg.Directory.Cluster {
		return fmt.Sprintf("it belongs to cluster %d, this is cluster %d", x.clusterID, h.cfg.Directory.Cluster)
	}
	version := h.versions.newestCommonVersion(x.versions)
	switch {
	case version == 0:
		return fmt.Sprintf("it supports %v, this process supports %v: upgrade to an intermediate release first", x.versions, h.versions)
	case x.firstNode != m.First || int64(x.nodeCount) != int64(m.Count):
		return fmt.Sprintf("it claims to be node %d and %d more, but its key belongs to %s",
			x.firstNode, int64(x.nodeCount)-1, m)
	case x.schemaHashes[version-x.versions.Oldest] != h.schemaHashes[version-h.versions.Oldest]:
		return "its message types or its signature verification rule differ: it runs another protocol or has a different cluster file"
	}
	if own := h.helloFor(nil, 0).genesis; x.genesis != own && x.genesis != (protocols.Digest{}) && own != (protocols.Digest{}) {
		return fmt.Sprintf("its ledger has genesis %s, this process has %s: their scenarios or genesis files differ", hex.EncodeToString(x.genesis[:8]), hex.EncodeToString(own[:8]))
	}
	if m.First == h.self.First {
		return "it has the same identity as this process"
	}
	return ""
}

// checkClass returns the reason for refusing a connection in a traffic class, or "" if the class is allowed.
func (h *Host) checkClass(class byte, m *Member) string {
	switch {
	case class == classStream:
		if h.nativeStreams() == nil || !m.First.IsReplica() {
			return "it requests a stream, which only replicas of native protocols may do"
		}
	case protocols.Class(class) >= protocols.NumClasses || !h.usesClassWith(m, protocols.Class(class)):
		return fmt.Sprintf("it requests traffic class %d, which this protocol does not use", class)
	}
	return ""
}

// upgradeAdvice explains how to upgrade between incompatible releases.
const upgradeAdvice = "stop all replicas and clients of the cluster, then start them on the same release"

// readHello reads the peer's hello. legacy is true if the peer runs a release without version negotiation, which
// expects a reply in the old format.
func readHello(r io.Reader) (x hello, legacy bool, err error) {
	var head [6]byte
	if _, err := io.ReadFull(r, head[:4]); err != nil {
		return x, false, err
	}
	switch string(head[:4]) {
	case helloMagic:
	case legacyMagic:
		if _, err := io.CopyN(io.Discard, r, legacyHelloSize-4); err != nil {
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
	if n > maxHelloSize {
		return x, false, fmt.Errorf("its handshake has %d bytes; at most %d are allowed", n, maxHelloSize)
	}
	b := make([]byte, n)
	if _, err := io.ReadFull(r, b); err != nil {
		return x, false, err
	}
	x, err = parseHello(b)
	return x, false, err
}

var errRefused = errors.New("refuses this process")

// dialHandshake performs the dialling side of the handshake and requests a traffic class or a stream. It returns the
// TLS connection and the peer's hello. The last parameter is true if the new connection will replace a connection that
// is still open.
func (h *Host) dialHandshake(ctx context.Context, raw net.Conn, p *peer, class byte, replaces bool) (net.Conn, *hello, error) {
	var proven *Member
	t := tls.Client(sockets.Direct(raw), h.tlsConfig(func(m *Member) { proven = m }))
	fail := func(err error) (net.Conn, *hello, error) {
		return nil, nil, errors.Join(err, raw.Close())
	}
	if err := t.HandshakeContext(ctx); err != nil {
		return fail(err)
	}
	if proven.First != p.member.First || h.isGuest(proven) {
		p.membership.CompareAndSwap(peerDeparted, peerRemoved) // if p has left, stop dialling: its address was reused
		return fail(fmt.Errorf("%s answers at the address of %s", proven, p.member))
	}
	deadline, _ := ctx.Deadline()
	if err := t.SetDeadline(deadline); err != nil {
		return fail(err)
	}
	own := h.helloFor(p, class)
	own.isReplacement = replaces
	if _, err := t.Write(own.append(nil)); err != nil {
		return fail(err)
	}
	x, legacy, err := readHello(t)
	switch {
	case errors.Is(err, io.EOF) || legacy:
		return fail(fmt.Errorf("%s closed the connection during the handshake: it is shutting down, or it runs a release without version negotiation; in that case, %s", p.member, upgradeAdvice))
	case err != nil:
		return fail(err)
	case x.refusal != "":
		return fail(fmt.Errorf("%s %w: %s", p.member, errRefused, x.refusal))
	}
	if why := h.checkHello(&x, p.member); why != "" {
		return fail(fmt.Errorf("this process refuses %s: %s", p.member, why))
	}
	if err := t.SetDeadline(time.Time{}); err != nil {
		return fail(err)
	}
	if err := h.onWatermarkReport(p.member, x.receiverWatermark); err != nil {
		return fail(err)
	}
	h.onIncarnationReport(p, x.receiverIncarnation)
	return t, &x, nil
}

// acceptHandshake performs the accepting side of the handshake. It returns the reason for refusing the connection, or
// "". The conn is nil if the connection was used only for an epoch exchange.
func (h *Host) acceptHandshake(raw net.Conn) (*conn, *peer, string) {
	ctx, cancel := context.WithTimeout(h.ctx, h.limits.Handshake)
	defer cancel()
	var m *Member
	cfg := h.tlsConfig(func(x *Member) { m = x })
	if h.cfg.Epochs != nil {
		cfg.NextProtos = []string{epochExchangeProtocol}
	}
	t := tls.Server(sockets.Direct(raw), cfg)
	if err := t.HandshakeContext(ctx); err != nil {
		return nil, nil, err.Error()
	}
	if t.ConnectionState().NegotiatedProtocol == epochExchangeProtocol {
		h.acceptEpochExchange(t)
		return nil, nil, ""
	}
	deadline, _ := ctx.Deadline()
	if err := t.SetDeadline(deadline); err != nil {
		return nil, nil, err.Error()
	}
	x, legacy, err := readHello(t)
	if err != nil {
		return nil, nil, fmt.Sprintf("%s sent an invalid handshake: %v", m, err)
	}
	if legacy {
		why := "this replica runs a later release: " + upgradeAdvice
		_, _ = t.Write(append([]byte{1, byte(len(why))}, why...)) // the peer is refused even if this fails
		return nil, nil, fmt.Sprintf("%s runs a release without version negotiation: %s", m, upgradeAdvice)
	}
	why := h.checkHello(&x, m)
	if why == "" {
		why = h.checkClass(x.class, m)
	}
	var incarnation uint32
	if why == "" {
		incarnation, why = h.lastIncarnationOf(ctx, m)
	}
	var p *peer
	if why == "" {
		p, why = h.registerConn(m, &x)
	}
	answer := h.helloFor(p, x.class)
	answer.refusal, answer.receiverIncarnation = why, incarnation
	if _, err := t.Write(answer.append(nil)); err != nil && why == "" {
		why = err.Error()
		h.unregisterConn(p, nil)
	}
	if why != "" {
		return nil, nil, why
	}
	if err := errors.Join(t.SetDeadline(time.Time{}), h.onWatermarkReport(m, x.receiverWatermark)); err != nil {
		h.unregisterConn(p, nil)
		return nil, nil, err.Error()
	}
	if x.class == classStream {
		return &conn{net: t, class: classStream}, p, ""
	}
	c, err := h.newConn(t, p, protocols.Class(x.class))
	if err != nil {
		h.unregisterConn(p, nil)
		return nil, nil, err.Error()
	}
	c.peerNonce, c.inbound, c.supportsFinalFrame, c.isReplacement, c.supportsBundles = x.nonce, true, x.supportsFinalFrame, x.isReplacement, x.supportsBundles
	c.version = h.versions.newestCommonVersion(x.versions)
	return c, p, ""
}
