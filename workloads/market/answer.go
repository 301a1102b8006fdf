// SPDX-License-Identifier: Apache-2.0

package market

import "fmt"

// NewQuery builds a query from a kind and its arguments: ids, hashes, integers of the widths that the kind requires, or
// a *DeviceFilter.
func NewQuery(kind QueryKind, args ...any) []byte {
	c := codec{isEncoding: true}
	c.b = append(c.b, byte(kind))
	for _, a := range args {
		switch v := a.(type) {
		case ID:
			c.id(&v)
		case Hash:
			c.hash(&v)
		case Key:
			c.key(&v)
		case uint64:
			c.u64(&v)
		case uint32:
			c.u32(&v)
		case *DeviceFilter:
			v.encodeOrDecode(&c)
		default:
			panic(fmt.Sprintf("market: query argument of type %T", a))
		}
	}
	return c.b
}

// Answer is the answer to a query. Its header is decoded, and its body is still encoded.
type Answer struct {
	Found   bool
	Applied uint64
	Body    []byte
}

// DecodeAnswer decodes the header of an answer. It fails if the query was malformed.
func DecodeAnswer(b []byte) (Answer, error) {
	c := codec{b: b}
	var h answerHeader
	h.encodeOrDecode(&c)
	if c.failed {
		return Answer{}, fmt.Errorf("answer of %d bytes, at least 9 expected", len(b))
	}
	if h.status == queryMalformed {
		return Answer{}, fmt.Errorf("the query was malformed")
	}
	return Answer{Found: h.status == queryFound, Applied: h.version, Body: b[c.off:]}, nil
}

// Record is a row of the state, as returned by a query.
type Record interface{ encodeOrDecode(c *codec) }

// DecodeRecord reads the body of an answer into a record, whose type must match the kind of the query: *Account,
// *Device, *Auction, *Service, *Judgement, *Channel, *Topic, *Grant, *Anchor, *Bid, *Model, *Offer, *Clock, *Readings,
// *Ownership, *Totals, or a row of tier 2.
func DecodeRecord(body []byte, into Record) error {
	c := codec{b: body}
	into.encodeOrDecode(&c)
	if !c.isFullyDecoded() {
		return fmt.Errorf("%T: %d bytes are not a valid encoding", into, len(body))
	}
	return nil
}

// DecodeAccountOf reads the body of an answer to QueryAccountOf.
func DecodeAccountOf(body []byte) (handle uint64, a Account, err error) {
	c := codec{b: body}
	c.u64(&handle)
	a.encodeOrDecode(&c)
	if !c.isFullyDecoded() {
		return 0, Account{}, fmt.Errorf("%d bytes are not a valid handle and account", len(body))
	}
	return handle, a, nil
}

// DecodeDevices reads the body of an answer to QueryDevices; see DevicesByFilter.
func DecodeDevices(body []byte) (matching []ID, next ID, err error) {
	c := codec{b: body}
	c.id(&next)
	list(&c, &matching, 1<<16-1, 16, func(c *codec, v *ID) { c.id(v) })
	if !c.isFullyDecoded() {
		return nil, ID{}, fmt.Errorf("%d bytes are not a valid list of devices", len(body))
	}
	return matching, next, nil
}

// Proven is an answer that includes a Merkle proof. A query requests the proof with the flag QueryProof.
type Proven struct {
	Answer
	Root  Hash
	Proof Proof
	query []byte
}

// tableByQueryKind maps each kind of single-record query to the number of the table that the query reads.
var tableByQueryKind = [...]byte{
	QueryAccount: 0x01, QueryDevice: 0x03, QueryAuction: 0x05, QueryService: 0x09, QueryVerdict: 0x0B, QueryChannel: 0x0D,
	QueryTopic: 0x08, QueryGrant: 0x07, QueryAnchor: 0x0E, QueryBid: 0x06,
	QueryModel: 0x02, QueryOffer: 0x0A, QueryClock: 0x19, QueryReadings: 0x1A,
	QueryAnnounced: 0x1C, QueryInstalled: 0x1D, QueryFeature: 0x1D, QueryParcel: 0x0F, QueryParcelEvent: 0x0F, QueryShipment: 0x10,
	QueryTariff: 0x11, QuerySession: 0x12, QuerySlot: 0x13, QueryOrder: 0x14, QueryCover: 0x1E,
}

// table returns the table that this kind of query reads, or 0 if the query does not read a single record.
func (k QueryKind) table() byte {
	if int(k) >= len(tableByQueryKind) {
		return 0
	}
	return tableByQueryKind[k]
}

// key returns the record's key in its table. The query's arguments are the canonical encoding of the key, except for
// the clock, which is a single row.
func (k QueryKind) key(args []byte) []byte {
	if k == QueryClock {
		return []byte{0}
	}
	return args
}

// DecodeProven decodes the answer to a query that requested a proof. The caller must verify the result against a
// trusted root.
func DecodeProven(query, answer []byte) (Proven, error) {
	a, err := DecodeAnswer(answer)
	if err != nil {
		return Proven{}, err
	}
	if len(query) == 0 || query[0]&byte(QueryProof) == 0 || QueryKind(query[0]&^byte(QueryProof)).table() == 0 {
		return Proven{}, fmt.Errorf("query of %d bytes does not request a proof", len(query))
	}
	p := Proven{Answer: a, query: query}
	c := codec{b: a.Body}
	c.hash(&p.Root)
	p.Proof.encodeOrDecode(&c)
	if c.failed {
		return Proven{}, fmt.Errorf("answer of %d bytes holds no proof", len(answer))
	}
	p.Body = a.Body[c.off:]
	return p, nil
}

// Leaf returns the record's table, key and value in the state tree. value is nil if the record is absent.
func (p *Proven) Leaf() (table byte, key, value []byte) {
	if p.Found {
		value = p.Body
	}
	kind := QueryKind(p.query[0]) &^ QueryProof
	return kind.table(), kind.key(p.query[1:]), value
}

// LeafOf returns the table and key, in the state tree, of the record that a single-record query reads.
func LeafOf(query []byte) (table byte, key []byte) {
	kind := QueryKind(query[0]) &^ QueryProof
	return kind.table(), kind.key(query[1:])
}

// Verify checks the answer, a record or its absence, against a certified root.
func (p *Proven) Verify(root Hash) error {
	value := p.Body
	if !p.Found {
		value = nil
	} else if value == nil {
		value = []byte{}
	}
	kind := QueryKind(p.query[0]) &^ QueryProof
	return p.Proof.Verify(root, kind.table(), kind.key(p.query[1:]), value)
}
