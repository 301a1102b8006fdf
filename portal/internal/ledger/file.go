// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/edgebft/edgebft/internal/contract/view"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/market"
)

// fileMagic begins the file that Save writes. It is followed by the certificate, the position of the last event, the
// receipts, the incomes, and finally a snapshot of the market state.
const fileMagic = "edgebft/portal/v2\n"

// fileMagicWithPayments replaces fileMagic in a file that has remote payments after the incomes. Files without such
// payments keep fileMagic, so that earlier releases can still read them.
const fileMagicWithPayments = "edgebft/portal/v3\n"

// numIncomeSourcesByMagic is the number of amounts per day of income in each file version. Version 1 predates tier 2.
var numIncomeSourcesByMagic = map[string]int{"edgebft/portal/v1\n": 4, fileMagic: numIncomeSources, fileMagicWithPayments: numIncomeSources}

// maxCertificateBytes bounds an encoded certificate in bytes.
const maxCertificateBytes = 1 << 20

// maxResultBytes bounds the result of one transaction. The largest result has a two-byte code for each device of a
// batch.
const maxResultBytes = 2 * market.MaxBatch

// Save writes the ledger copy in the format that Load reads. The ledger keeps executing blocks and answering queries
// during the write.
func (l *Ledger) Save(w io.Writer) error {
	var file view.Snapshot
	if err := l.captureSnapshot(&file); err != nil {
		view.Discard(file.Encode)
		return err
	}
	return file.Encode(w)
}

// captureSnapshot takes an immutable snapshot of the data that Save writes.
func (l *Ledger) captureSnapshot(file *view.Snapshot) error {
	l.mu.Lock() // exclusive, because this updates the Merkle tree
	defer l.mu.Unlock()
	if l.divergenceErr != nil {
		return l.divergenceErr
	}
	cert, err := l.view.Certificate.MarshalMsg(nil)
	if err != nil {
		return err
	}
	magic, remote := fileMagic, l.view.payments.unchangedSince(l.view.Version())
	if len(remote) > 0 {
		magic = fileMagicWithPayments
	}
	head := append([]byte(magic), binary.BigEndian.AppendUint32(nil, uint32(len(cert)))...)
	head = append(head, cert...)
	last := l.events.lastPlace()
	head = binary.BigEndian.AppendUint64(head, last.Applied)
	head = binary.BigEndian.AppendUint32(head, uint32(last.Index))
	r := &l.receipts
	head = binary.BigEndian.AppendUint32(head, uint32(len(r.list)))
	oldestFirst := slices.Concat(r.list[r.oldestIndex:], r.list[:r.oldestIndex])
	earned := &incomes{l.incomes.completeSince, *l.incomes.days.Copy()}
	return errors.Join(file.WriteView(0, func(w io.Writer) error {
		b := bufio.NewWriter(w)
		b.Write(head) // Flush returns the error
		writeReceipts(b, oldestFirst)
		b.Write(earned.appendEncoded(nil))
		if magic == fileMagicWithPayments {
			return errors.Join(writePayments(b, remote), b.Flush())
		}
		return b.Flush()
	}), l.view.Snapshot(file))
}

func writeReceipts(b *bufio.Writer, list []Receipt) {
	var buf []byte
	for i := range list {
		x := &list[i]
		buf = append(buf[:0], x.ID[:]...)
		buf = append(buf, byte(x.Type))
		buf = binary.BigEndian.AppendUint64(buf, x.Sender)
		buf = binary.BigEndian.AppendUint64(buf, x.Nonce)
		buf = binary.BigEndian.AppendUint64(buf, x.Applied)
		buf = binary.BigEndian.AppendUint16(buf, uint16(x.Code))
		buf = binary.BigEndian.AppendUint16(buf, uint16(len(x.Result)))
		b.Write(append(buf, x.Result...))
	}
}

// Load returns the ledger copy that Save wrote. That copy must have started from the genesis g.
func Load(r io.Reader, g *market.Genesis, scheme protocols.AppScheme) (*Ledger, error) {
	l, err := New(g, scheme)
	if err != nil {
		return nil, err
	}
	b := bufio.NewReader(r)
	var buf [61]byte
	_, err = io.ReadFull(b, buf[:len(fileMagic)])
	magic := string(buf[:len(fileMagic)])
	sourceCount := numIncomeSourcesByMagic[magic]
	if err != nil || sourceCount == 0 {
		return nil, fmt.Errorf("this is not a saved copy of the ledger: it does not begin with %q", fileMagic)
	}
	readUint32 := func() (uint32, error) {
		_, err := io.ReadFull(b, buf[:4])
		return binary.BigEndian.Uint32(buf[:]), err
	}
	n, err := readUint32()
	if err != nil || n > maxCertificateBytes {
		return nil, fmt.Errorf("saved copy: a certificate of %d bytes: %w", n, errOrTooLarge(err))
	}
	cert := make([]byte, n)
	if _, err := io.ReadFull(b, cert); err != nil {
		return nil, fmt.Errorf("saved copy: certificate: %w", err)
	}
	if l.view.Certificate, err = smr.DecodeCertificate(cert); err != nil {
		return nil, fmt.Errorf("saved copy: %w", err)
	}
	if _, err := io.ReadFull(b, buf[:12]); err != nil {
		return nil, fmt.Errorf("saved copy: position of the last event: %w", err)
	}
	floor := Place{Applied: binary.BigEndian.Uint64(buf[:]), Index: int(binary.BigEndian.Uint32(buf[8:]))}
	if n, err = readUint32(); err != nil || n > receiptsKept {
		return nil, fmt.Errorf("saved copy: %d receipts: %w", n, errOrTooLarge(err))
	}
	for range n {
		if _, err := io.ReadFull(b, buf[:]); err != nil {
			return nil, fmt.Errorf("saved copy: receipts: %w", err)
		}
		x := Receipt{ID: market.Hash(buf[:32]), Type: market.Type(buf[32])}
		x.Sender, x.Nonce, x.Applied = binary.BigEndian.Uint64(buf[33:]), binary.BigEndian.Uint64(buf[41:]), binary.BigEndian.Uint64(buf[49:])
		x.Code = market.Code(binary.BigEndian.Uint16(buf[57:]))
		if size := binary.BigEndian.Uint16(buf[59:]); size > 0 {
			if size > maxResultBytes {
				return nil, fmt.Errorf("saved copy: a result of %d bytes; at most %d are possible", size, maxResultBytes)
			}
			x.Result = make([]byte, size)
			if _, err := io.ReadFull(b, x.Result); err != nil {
				return nil, fmt.Errorf("saved copy: receipts: %w", err)
			}
		}
		l.receipts.add(x)
	}
	l.receipts.currentBlockTxIDs = nil
	if err := l.incomes.read(b, sourceCount); err != nil {
		return nil, fmt.Errorf("saved copy: incomes: %w", err)
	}
	var remote []Payment
	if magic == fileMagicWithPayments {
		if remote, err = readPayments(b); err != nil {
			return nil, fmt.Errorf("saved copy: remote payments: %w", err)
		}
	}
	s := l.view.State
	if err := s.Restore(b); err != nil {
		return nil, fmt.Errorf("saved copy: %w", err)
	}
	if c := &l.view.Certificate; c.Applied != s.Version() || c.Applied > 0 && c.Root != s.Root() {
		return nil, fmt.Errorf("saved copy: its certificate (height %d) does not match its state (height %d)", c.Applied, s.Version())
	}
	l.setState(s, remote)
	l.events.completeAfter = floor
	return l, nil
}

var errTooLarge = fmt.Errorf("size limit exceeded")

func errOrTooLarge(err error) error {
	if err == nil {
		return errTooLarge
	}
	return err
}
