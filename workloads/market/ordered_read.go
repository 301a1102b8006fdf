// SPDX-License-Identifier: Apache-2.0

package market

import (
	"fmt"
	"time"
)

// Question is a read that is ordered like a transaction (see NewRead): whoever goes on where others
// have left a ledger asks it first how far things are.
type Question struct {
	// Op is the operation. It changes nothing.
	Op []byte
	// Answer takes its result. After *Behind the question is to be asked again.
	Answer func(result []byte) error
}

// Behind says that the ledger has not come to what was due so long ago.
type Behind struct{ By time.Duration }

func (b *Behind) Error() string { return fmt.Sprintf("the ledger is %v behind", b.By) }

// Ask returns the question for a record, whose key has the parts that NewQuery takes. The answer
// goes to heard, whose error is that of the answer; that there is no such record is one, too.
func Ask[R any, PR interface {
	*R
	Record
}](kind QueryKind, heard func(PR) error, key ...any) Question {
	return Question{Op: NewRead(NewQuery(kind, key...)), Answer: func(result []byte) error {
		a, err := DecodeAnswer(result)
		if err != nil {
			return err
		}
		if !a.Found {
			return fmt.Errorf("the ledger has no %T %v", *new(R), key)
		}
		r := PR(new(R))
		if err := DecodeRecord(a.Body, r); err != nil {
			return err
		}
		return heard(r)
	}}
}
