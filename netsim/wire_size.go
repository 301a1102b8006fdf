// SPDX-License-Identifier: Apache-2.0

package netsim

// Sizes that the wire adds to frames.
const (
	etherOverhead = 38       // preamble, header, check sequence, gap
	tlsRecord     = 16 << 10 // payload of a TLS 1.3 record
	tlsOverhead   = 22
	tcpHeaders    = 52 // in the MTU: IPv4 20, TCP with timestamps 32
	udpHeaders    = 28 // in the MTU: IPv4 20, UDP 8
	defaultMTU    = 1500
	minMTU        = 256
	maxMTU        = 65536
)

// Payload returns how many bytes a packet of a link with this MTU carries: 1,448
// in a segment of TCP, 1,472 in a datagram on Ethernet.
func Payload(t Transport, mtu int64) int64 {
	if t == Datagram {
		return mtu - udpHeaders
	}
	return mtu - tcpHeaders
}

// WireBytes returns the bytes that a frame occupies on the link, headers included. before is the total size of the
// preceding frames in the same flush. A frame pays for the TLS records and TCP segments that it begins; datagrams share
// no headers. WireBytes requires frame >= 0 and an MTU of at least 256.
func WireBytes(t Transport, mtu, before int64, frame int) int64 {
	b := int64(frame)
	if t == Datagram {
		return b + packetCount(b, mtu-udpHeaders)*(etherOverhead+udpHeaders)
	}
	if before == 0 {
		return streamBytes(b, mtu)
	}
	return streamBytes(before+b, mtu) - streamBytes(before, mtu)
}

// tlsBytes returns the size of one write in TLS records.
func tlsBytes(b int64) int64 { return b + (b+tlsRecord-1)/tlsRecord*tlsOverhead }

// streamBytes returns the size on the link of a flush of b bytes.
func streamBytes(b, mtu int64) int64 {
	b = tlsBytes(b)
	return b + packetCount(b, mtu-tcpHeaders)*(etherOverhead+tcpHeaders)
}

// packetCount returns the number of packets for b bytes, at payload bytes per packet.
func packetCount(b, payload int64) int64 {
	if payload == defaultMTU-tcpHeaders { // the common case; division by a constant is faster
		return (b + defaultMTU - tcpHeaders - 1) / (defaultMTU - tcpHeaders)
	}
	return (b + payload - 1) / payload
}
