// SPDX-License-Identifier: Apache-2.0

package smr_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/kvstore"
	"github.com/edgebft/edgebft/internal/contract/device"
	"github.com/edgebft/edgebft/internal/contract/opbatch"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/smr"
)

func TestRecordedPanicSkipsOnlyItsPartOfABatch(t *testing.T) {
	journal, r := smr.NewPanicJournal(), smr.NewRequest(0, 1)
	r.Op = opbatch.Encode([][]byte{{'A'}, {'b'}, {'C'}, {'d'}})
	var replies []string
	for _, fixed := range []bool{false, true} {
		app := kvstore.App("appender", func(tx *kvstore.Tx, op []byte) []byte {
			if tx.Put("", append(tx.Get(""), op...)); !fixed && op[0] < 'a' {
				panic("bug")
			}
			return op
		}, nil, nil).NewApplication(nil, nil, protocols.Options{})
		app.(interface{ SetAuthority(*device.Authority) }).SetAuthority(new(device.Authority))
		x := smr.NewExecutorOver(t, app, journal)
		replies = append(replies, string(x.Apply(r, nil).Reply))
		require.Equal(t, "bd", string(app.Query(nil)))
		require.Len(t, journal.Panics(1), 2)
	}
	require.Equal(t, replies[0], replies[1])
}

// syncCountingJournal counts the calls that would sync a file.
type syncCountingJournal struct {
	protocols.Journal
	syncs, records int
}

func (*syncCountingJournal) Panics(uint64) []protocols.Digest { return nil }

func (j *syncCountingJournal) RecordPanic(index uint64, d protocols.Digest) {
	j.RecordPanics(index, []protocols.Digest{d})
}

func (j *syncCountingJournal) RecordPanics(_ uint64, all []protocols.Digest) {
	j.syncs, j.records = j.syncs+1, j.records+len(all)
}

// newWriteOnceExecutor returns an executor over a store that panics from its second operation on. The key is enrolled.
func newWriteOnceExecutor(t *testing.T, key device.Key) (*smr.Executor, *syncCountingJournal) {
	app := kvstore.App("once", func(tx *kvstore.Tx, op []byte) []byte {
		if tx.Get("") != nil {
			panic("bug")
		}
		tx.Put("", op)
		return op
	}, nil, nil).NewApplication(nil, nil, protocols.Options{})
	authority := &device.Authority{Administrators: make([]protocols.Digest, 1)}
	app.(interface{ SetAuthority(*device.Authority) }).SetAuthority(authority)
	enrolment := device.Change{Approvals: make([]device.Approval, 1), Entries: []device.Entry{{Key: key, Name: "a"}}}
	app.Apply(enrolment.Encode(), func(protocols.SigCheck) bool { return true })
	journal := new(syncCountingJournal)
	return smr.NewExecutorOver(t, app, journal), journal
}

func TestPanicsOfABatchShareOneSync(t *testing.T) {
	x, journal := newWriteOnceExecutor(t, device.Key{})
	r := smr.NewRequest(0, 1)
	r.Op = opbatch.Encode(make([][]byte, 10))
	x.Apply(r, nil)
	require.Equal(t, &syncCountingJournal{syncs: 1, records: 9}, journal)
}

func TestReplayRecordsNoPanicThatAForgedPartCauses(t *testing.T) {
	forged, r := device.Request{Sequence: 1, Key: auth.RealApp().Public([32]byte{1})}, smr.NewRequest(0, 1)
	r.Op = opbatch.Encode([][]byte{forged.Encode(), {'x'}})
	current, _ := newWriteOnceExecutor(t, forged.Key)
	current.Apply(r, nil)
	want, _ := current.Digest()
	lagging, journal := newWriteOnceExecutor(t, forged.Key)
	require.NoError(t, smr.ReplayOn(lagging, []protocols.Request{*r}, want))
	require.Zero(t, journal.records, "every later execution would skip the valid part")
}
