// SPDX-License-Identifier: Apache-2.0

package market

import (
	"fmt"
	"time"
)

// Question is a read that is ordered like a transaction (see NewRead). A client that resumes work on an existing ledger
// first sends Questions to read the current state.
type Question struct {
	// Op is the operation. It changes nothing.
	Op []byte
	// Answer handles the result of Op. If it returns *Behind, the caller must retry the question.
	Answer func(result []byte) error
}

// Behind is the error for a ledger that lags behind its expected progress. The field By holds the lag.
type Behind struct{ By time.Duration }

func (b *Behind) Error() string { return fmt.Sprintf("the ledger is %v behind", b.By) }

// Ask returns a Question that reads one record; key holds the arguments for NewQuery. The Question's Answer function
// passes the record to onRecord and returns that function's error. A missing record is an error too.
func Ask[R any, PR interface {
	*R
	Record
}](kind QueryKind, onRecord func(PR) error, key ...any) Question {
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
		return onRecord(r)
	}}
}
