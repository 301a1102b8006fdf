// SPDX-License-Identifier: Apache-2.0

package spending

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/edgebft/edgebft/portal/internal/direct"
)

// Payment is an amount that a device has charged, or a transaction fee.
type Payment struct {
	Time    time.Time `json:"time"`
	Device  string    `json:"device"`
	Channel string    `json:"channel"`
	// Route is the path of the matching entry in the device's price list. It is "fee" for a transaction fee, and "other"
	// if another program paid through the channel. Call is the request's method and path, without the query string.
	Route  string `json:"route"`
	Call   string `json:"call"`
	Amount uint64 `json:"amount,string"`
	// Total is the channel's total after the payment, or 0 for a fee.
	Total uint64 `json:"total,string"`
	// Unconfirmed reports that the call is running or was interrupted. The payer finds out whether the device charged for
	// this call when it makes the next paid call to that device.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
}

// Seller is the record that a payer keeps about one selling device. The record's file stays locked during a paid call.
type Seller struct {
	// Channel is the ID of the payment channel to the device, or zero if the payer has none.
	Channel direct.ID `json:"channel"`
	// Chain stays set after a channel has ended. While it is 0, the payer looks for a channel to adopt.
	Chain  uint32 `json:"chain"`
	Opened int64  `json:"opened"` // Unix time
	// Opening is the encoded transaction that opens Channel. It is stored until the transaction's outcome is known.
	Opening []byte `json:"opening,omitempty"`
	Deposit uint64 `json:"deposit,string"`
	// Funded is the deposit that was unspent just after the channel was last opened or refilled.
	Funded uint64 `json:"funded,string"`
	// Failed is the Unix time of the last refill that failed.
	Failed int64 `json:"failed"`
	// Total is the cumulative amount that the device has charged. Signed is the largest cumulative amount that the payer
	// has promised.
	Total  uint64 `json:"total,string"`
	Signed uint64 `json:"signed,string"`
	// Pending is the payment for a call whose outcome is still unknown. The device may or may not have charged for the
	// call.
	Pending *Payment `json:"pending,omitempty"`
	// Previous is the total of the channel that Channel has replaced.
	Previous uint64 `json:"previous,string,omitempty"`
	// Adopted reports that the payer found Channel in the ledger instead of opening it.
	Adopted bool `json:"adopted,omitempty"`
}

// Suffixes of file names. The part before the suffix is a device's ID or a date.
const (
	SellerSuffix = ".channel.json"
	logSuffix    = ".jsonl"
)

// Append adds a payment to the log. After a crash, a payment may be logged twice; [Dir.Payments] recognises the
// duplicate because both entries have the same Total.
func (d Dir) Append(p Payment) error {
	line, err := json.Marshal(p)
	if err != nil {
		return err
	}
	f, err := d.open(dayOf(p.Time)+logSuffix, os.O_WRONLY|os.O_APPEND)
	if err != nil {
		return err
	}
	n, err := f.Write(append([]byte{'\n'}, line...)) // the newline also ends a torn line
	if size, _ := f.Seek(0, io.SeekCurrent); err == nil && (size == int64(n) || size >= segmentBytes) {
		err = d.prune(f)
	}
	return errors.Join(err, f.Close())
}

// Payments passes the logged payments to the callback, followed by the unconfirmed calls. It starts at the beginning of
// the UTC day that contains the given time.
func (d Dir) Payments(since time.Time, each func(Payment)) error {
	entries, err := os.ReadDir(string(d))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	totals := make(map[string]uint64)
	once := func(p Payment) {
		if dayOf(p.Time) >= dayOf(since) && (p.Total == 0 || p.Total != totals[p.Channel]) {
			each(p)
		}
		if p.Total != 0 {
			totals[p.Channel] = p.Total
		}
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), logSuffix) && e.Name() >= dayOf(since) {
			err = errors.Join(err, readLog(d.path(e.Name()), once))
		}
	}
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), SellerSuffix) {
			continue
		}
		var r Record[Seller]
		err = errors.Join(err, r.read(d.path(e.Name())))
		if r.Value.Pending != nil {
			r.Value.Pending.Unconfirmed = true
			once(*r.Value.Pending)
		}
	}
	return err
}

func readLog(path string, each func(Payment)) error {
	f, err := os.Open(path)
	if errors.Is(err, os.ErrNotExist) { // pruned meanwhile
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	lines := bufio.NewScanner(f)
	for lines.Buffer(nil, 64<<20); lines.Scan(); {
		line := bytes.TrimRight(lines.Bytes(), "\x00")         // a power cut can leave zeros in place of later lines
		if p := (Payment{}); json.Unmarshal(line, &p) == nil { // skips empty and torn lines
			each(p)
		}
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}
