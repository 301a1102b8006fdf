// SPDX-License-Identifier: Apache-2.0

package netsim

// Sizes of the headers and records that TLS and the network layers add to a message.
const (
	etherOverhead  = 38       // Ethernet preamble, header, frame check sequence and interframe gap
	tlsRecordBytes = 16 << 10 // payload of a TLS 1.3 record
	tlsOverhead    = 22
	tcpHeaderBytes = 52 // 20 bytes of IPv4 and 32 of TCP with timestamps; they count towards the MTU
	udpHeaderBytes = 28 // 20 bytes of IPv4 and 8 of UDP; they count towards the MTU
	defaultMTU     = 1500
	minMTU         = 256
	maxMTU         = 65536
)

// Payload returns how many bytes a packet of a link with this MTU carries: 1,448
// in a segment of TCP, 1,472 in a datagram on Ethernet.
func Payload(t Transport, mtu int64) int64 {
	if t == Datagram {
		return mtu - udpHeaderBytes
	}
	return mtu - tcpHeaderBytes
}

// WireBytes returns the bytes that a frame occupies on the link, headers included. before is the total size of the
// preceding frames in the same flush. A frame pays for the TLS records and TCP segments that it begins; datagrams share
// no headers. WireBytes requires frame >= 0 and an MTU of at least 256.
func WireBytes(t Transport, mtu, before int64, frame int) int64 {
	b := int64(frame)
	if t == Datagram {
		return b + packetCount(b, mtu-udpHeaderBytes)*(etherOverhead+udpHeaderBytes)
	}
	if before == 0 {
		return wireBytesOfFlush(b, mtu)
	}
	return wireBytesOfFlush(before+b, mtu) - wireBytesOfFlush(before, mtu)
}

// tlsBytes returns the size of one write in TLS records.
func tlsBytes(b int64) int64 { return b + (b+tlsRecordBytes-1)/tlsRecordBytes*tlsOverhead }

// wireBytesOfFlush returns the size on the link of a flush of b bytes.
func wireBytesOfFlush(b, mtu int64) int64 {
	b = tlsBytes(b)
	return b + packetCount(b, mtu-tcpHeaderBytes)*(etherOverhead+tcpHeaderBytes)
}

// packetCount returns the number of packets for b bytes, at payload bytes per packet.
func packetCount(b, payload int64) int64 {
	if payload == defaultMTU-tcpHeaderBytes { // the common case; division by a constant is faster
		return (b + defaultMTU - tcpHeaderBytes - 1) / (defaultMTU - tcpHeaderBytes)
	}
	return (b + payload - 1) / payload
}
