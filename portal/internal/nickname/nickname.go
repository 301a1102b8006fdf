// SPDX-License-Identifier: Apache-2.0

// Package nickname stores the display names that accounts choose at a portal. They are not part of the ledger.
package nickname

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"github.com/edgebft/edgebft/internal/base/disk"
)

const (
	maxLength  = 40
	fileSuffix = ".name"
)

// ErrRevision reports a name change whose revision is not the successor of the stored revision.
var ErrRevision = errors.New("the name has changed; read it again and sign the next revision")

// Entry is an account's name. Revision counts the changes of the name, so that a signed change cannot be replayed.
type Entry struct {
	Name     string `json:"name"`
	Revision uint32 `json:"revision"`
}

// Message returns the bytes that the account signs.
func (e Entry) Message(chain uint32, account uint64) []byte {
	b := binary.BigEndian.AppendUint32([]byte("edgebft/name/v1"), chain)
	b = binary.BigEndian.AppendUint64(b, account)
	return append(binary.BigEndian.AppendUint32(b, e.Revision), e.Name...)
}

// Check rejects a name that could disturb the surrounding text, or imitate the account number that is displayed after
// the name.
func (e Entry) Check() error {
	if n := utf8.RuneCountInString(e.Name); n > maxLength {
		return fmt.Errorf("the name has %d characters; the maximum is %d", n, maxLength)
	}
	forbidden := func(r rune) bool { return !unicode.IsPrint(r) || unicode.In(r, unicode.Ps, unicode.Pe) }
	if strings.ContainsFunc(e.Name, forbidden) || strings.TrimSpace(e.Name) != e.Name {
		return fmt.Errorf("%q is not a valid name; remove brackets, control characters and outer spaces", e.Name)
	}
	return nil
}

// Store has one file per account that chose a name. Reads never wait for the disk.
type Store struct {
	dir     string
	writeMu sync.Mutex
	entries sync.Map // by account
}

// Open loads the names in a directory, which it creates if necessary. It skips corrupt files; the affected accounts can
// choose a name again.
func Open(dir string) (*Store, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	s := &Store{dir: dir}
	for _, file := range files {
		number, ok := strings.CutSuffix(file.Name(), fileSuffix)
		account, err := strconv.ParseUint(number, 10, 64)
		if !ok || err != nil {
			continue
		}
		data, err := os.ReadFile(filepath.Join(dir, file.Name()))
		if err != nil {
			return nil, err
		}
		var e Entry
		if json.Unmarshal(data, &e) == nil && e.Check() == nil {
			s.entries.Store(account, e)
		}
	}
	return s, nil
}

// Get returns the zero Entry for an account that never chose a name.
func (s *Store) Get(account uint64) Entry {
	found, _ := s.entries.Load(account)
	e, _ := found.(Entry)
	return e
}

// Name returns an account's name, or "".
func (s *Store) Name(account uint64) string { return s.Get(account).Name }

// Put stores the next revision of an account's name. The entry must have passed [Entry.Check]. Repeating the latest
// change succeeds.
func (s *Store) Put(account uint64, e Entry) error {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	switch old := s.Get(account); {
	case e == old:
		return nil
	case e.Revision != old.Revision+1:
		return ErrRevision
	}
	data, _ := json.Marshal(e) // a string and a number cannot fail
	if err := disk.Replace(filepath.Join(s.dir, strconv.FormatUint(account, 10)+fileSuffix), data); err != nil {
		return err
	}
	s.entries.Store(account, e)
	return nil
}
